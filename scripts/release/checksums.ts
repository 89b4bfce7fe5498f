/** Calculates the checksum files of a release. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";

/** Returns the checksums of `files`, which are relative to `folder`, in the format of `sha256sum`. */
export function checksumsOf(folder: string, files: readonly string[]): string {
  const lines = files.map((file) => {
    const hash = createHash("sha256").update(readFileSync(join(folder, file)));
    return `${hash.digest("hex")}  ${file}\n`;
  });
  return lines.join("");
}
