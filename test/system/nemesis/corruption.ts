/** Corrupts, copies and deletes the files of a stopped node. */
import {
  closeSync,
  cpSync,
  existsSync,
  fstatSync,
  openSync,
  readdirSync,
  readSync,
  rmSync,
  statSync,
  truncateSync,
  writeSync,
} from "node:fs";
import { join, relative } from "node:path";
import type { CorruptionKind, FileKind } from "./fault.ts";

/** Matches the paths of each kind of file, relative to the data directory. */
const PATH_PATTERNS: Readonly<Record<FileKind, RegExp>> = {
  identity: /^node\.meta$/,
  log: /^wal\/\d+\.seg$/,
  current: /^groups\/\d+\/current$/,
  // This excludes `manifest.tmp`, which belongs to an unfinished checkpoint and is never read.
  manifest: /manifest$/,
  pages: /pages-\d+/,
  bodies: /bodies-\d+/,
};

/**
 * Lists the files of one kind that belong to `group` or to the whole node. They are sorted by name, so that the newest
 * is last.
 */
export function filesOf(directory: string, kind: FileKind, group: number): string[] {
  if (!existsSync(directory)) return [];
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => {
      const name = relative(directory, path);
      const owner = /^groups\/(\d+)\//.exec(name)?.[1] ?? group;
      return PATH_PATTERNS[kind].test(name) && Number(owner) === group;
    })
    .sort();
}

/** Corrupts one file of the given kind and describes the change. Returns undefined if there is no such file yet. */
export function corruptFile(
  directory: string,
  corruption: {
    readonly group: number;
    readonly file: FileKind;
    readonly method: CorruptionKind;
    readonly position: number;
  },
): string | undefined {
  const files = filesOf(directory, corruption.file, corruption.group);
  // WAL segments are preallocated, so only the first is certain to contain data.
  const path = corruption.file === "log" ? files[0] : files.at(-1);
  if (path === undefined) return undefined;
  const name = relative(directory, path);
  const { size } = statSync(path);
  switch (corruption.method) {
    case "remove":
      rmSync(path);
      return `removed ${name}`;
    case "truncate":
      truncateSync(path, Math.floor(size * corruption.position));
      return `truncated ${name} from ${size} to ${Math.floor(size * corruption.position)} bytes`;
    case "flip":
      return `flipped a bit of ${name} at ${flipBit(path, corruption.position)}`;
  }
}

/** Flips one bit at the fraction `position` of the file's used length, and returns the byte offset. */
export function flipBit(path: string, position: number): number {
  const file = openSync(path, "r+");
  try {
    const bytes = Buffer.alloc(fstatSync(file).size);
    readSync(file, bytes, 0, bytes.length, 0);
    // The zeroes after a segment's data are never read, so corrupting them would test nothing.
    let used = bytes.length;
    while (used > 1 && bytes[used - 1] === 0) used -= 1;
    const at = Math.min(Math.floor(used * position), used - 1);
    writeSync(file, Buffer.from([(bytes[at] ?? 0) ^ 0x10]), 0, 1, at);
    return at;
  } finally {
    closeSync(file);
  }
}

/** Replaces `to` with a copy of the data directory `from`. The node must be stopped. */
export function copyDirectory(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  cpSync(from, to, { recursive: true, preserveTimestamps: true });
}

/** Deletes a data directory. */
export function removeDirectory(directory: string): void {
  rmSync(directory, { recursive: true, force: true });
}
