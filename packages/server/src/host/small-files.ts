/** Atomic, durable reads and writes of the small metadata files that the server keeps next to the engine's files. */
import fs from "node:fs";
import { dirname, join } from "node:path";
import { syncFolderBlocking } from "./folder-sync.ts";

/** Returns the file's content, or undefined if it does not exist. */
export function readSmallFile(path: string): string | undefined {
  return fs.existsSync(path) ? fs.readFileSync(path, "utf8") : undefined;
}

/** Like `readSmallFile`, for a file that is not text. */
export function readSmallBinaryFile(path: string): Uint8Array | undefined {
  return fs.existsSync(path) ? fs.readFileSync(path) : undefined;
}

/** Returns true if the file exists, even if this user cannot read it. */
export function hasFile(path: string): boolean {
  return fs.existsSync(path);
}

/** Replaces the file atomically, creating its directory if needed. The file is durable when this returns. */
export function writeSmallFile(path: string, text: string): void {
  fs.mkdirSync(dirname(path), { recursive: true });
  const draft = `${path}.tmp`;
  fs.writeFileSync(draft, text, { flush: true });
  fs.renameSync(draft, path);
  syncFolderBlocking(dirname(path));
}

/** Removes the file durably, so that it does not reappear after a power loss. */
export function removeSmallFile(path: string): void {
  fs.rmSync(path, { force: true });
  syncFolderBlocking(dirname(path));
}

/** Durably removes every file and folder in `folder` whose name is not in `kept`. */
export function removeAllExcept(folder: string, kept: readonly string[]): void {
  for (const name of fs.readdirSync(folder)) {
    if (!kept.includes(name)) fs.rmSync(join(folder, name), { recursive: true });
  }
  syncFolderBlocking(folder);
}
