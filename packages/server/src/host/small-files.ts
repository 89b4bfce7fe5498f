/** Small files of a node's directory beside the engine's: written whole or not at all. */
import fs from "node:fs";
import { dirname } from "node:path";

/** Undefined when there is none. */
export function readSmallFile(path: string): string | undefined {
  return fs.existsSync(path) ? fs.readFileSync(path, "utf8") : undefined;
}

/** Makes its directory, too. It is on the disk when this returns. */
export function writeSmallFile(path: string, text: string): void {
  fs.mkdirSync(dirname(path), { recursive: true });
  const draft = `${path}.tmp`;
  fs.writeFileSync(draft, text, { flush: true });
  fs.renameSync(draft, path);
  syncFolder(dirname(path));
}

/** It does not come back after a loss of power. */
export function removeSmallFile(path: string): void {
  fs.rmSync(path, { force: true });
  syncFolder(dirname(path));
}

/** Names in a folder survive a loss of power. Windows does so by itself, and has no way to ask for it. */
export function syncFolder(folder: string): void {
  if (process.platform === "win32") return;
  const file = fs.openSync(folder, "r");
  try {
    fs.fsyncSync(file);
  } finally {
    fs.closeSync(file);
  }
}
