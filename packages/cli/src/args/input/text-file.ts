/** Reads text files as editors save them: UTF-8 or UTF-16, with a byte-order mark, with any line endings. */
import { readFileSync } from "node:fs";
import { decodeText } from "@kqueuey/contract";

/** Reads a text file and normalises its line endings to LF. Throws if it cannot be read or decoded. */
export function readText(path: string): string {
  return decodeText(readFileSync(path));
}
