/** Writes the files of `kqueuey init`. Only their owner can read them, and no existing file is ever replaced. */
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { UsageError } from "../args/usage-error.ts";

/** The content of the `.gitignore` that keeps a folder with private keys out of a repository. */
export const PRIVATE_KEYS_GITIGNORE = "# This folder contains private keys.\n*";

/** Throws a UsageError unless the directory is missing or empty. */
export function requireEmptyDirectory(directory: string): void {
  if (!existsSync(directory) || readdirSync(directory).length === 0) return;
  throw new UsageError(
    `${directory} is not empty, and kqueuey init never overwrites a file: choose another directory with --out`,
  );
}

/** Creates the files and then calls `commit`. If either step throws, it removes what it has created. */
export function createFiles(
  directory: string,
  files: ReadonlyMap<string, string>,
  commit: () => void,
): void {
  const created: string[] = [];
  try {
    for (const [name, text] of files) {
      const path = join(directory, name);
      const folder = mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
      if (folder !== undefined) created.push(folder);
      const mode = name.endsWith(".sh") ? 0o700 : 0o600;
      writeFileSync(path, `${text.trimEnd()}\n`, { flag: "wx", mode });
      created.push(path);
    }
    commit();
  } catch (error) {
    for (const path of created) rmSync(path, { recursive: true, force: true });
    throw error;
  }
}
