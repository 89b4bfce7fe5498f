/** Calculates the checksum files of a release. */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** Returns the checksums of `files`, which are relative to `folder`, in the format of `sha256sum`. */
export function checksumsOf(folder: string, files: readonly string[]): string {
  const lines = files.map((file) => {
    const hash = createHash("sha256").update(readFileSync(join(folder, file)));
    return `${hash.digest("hex")}  ${file}\n`;
  });
  return lines.join("");
}

/** Returns the lines of the folder's SHA256SUMS whose files still exist and are not among the `rebuilt` ones. */
export function earlierChecksums(folder: string, rebuilt: readonly string[]): string {
  const path = join(folder, "SHA256SUMS");
  const text = existsSync(path) ? readFileSync(path, "utf8") : "";
  return [...text.matchAll(/^[0-9a-f]{64} {2}(.+)\n/gm)]
    .filter(([, file = ""]) => !rebuilt.includes(file) && existsSync(join(folder, file)))
    .map(([line]) => line)
    .join("");
}
