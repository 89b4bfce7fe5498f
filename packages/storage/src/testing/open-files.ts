/** Tracks open files on a `MemoryDisk`, so that tests can detect leaked handles. */
import type { FileHandle } from "../io/disk.ts";
import type { MemoryDisk } from "./memory-disk.ts";

/** Returns a function that lists the paths opened from now on and not yet closed, in the order of opening. */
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
