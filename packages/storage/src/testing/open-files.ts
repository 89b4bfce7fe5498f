import type { FileHandle } from "../io/disk.ts";
import type { MemoryDisk } from "./memory-disk.ts";

/** Paths of the files that are opened from now on and not closed yet, in the order in which that was asked for. */
export function openFilesOf(disk: MemoryDisk): () => readonly string[] {
  const files = new Map<FileHandle, string>();
  const open = disk.open.bind(disk);
  const close = disk.close.bind(disk);
  disk.open = (path, options, done) =>
    open(path, options, (opened) => {
      if (opened.ok) files.set(opened.value, path);
      done(opened);
    });
  disk.close = (file, done) => {
    files.delete(file);
    close(file, done);
  };
  return () => [...files.values()];
}
