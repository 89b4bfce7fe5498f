/** Reads the end of a node's log file, to show why the node exited. */
import { closeSync, fstatSync, openSync, readSync } from "node:fs";

/** How many lines of a node's log are shown when it fails. */
export const LOG_LINES_SHOWN = 12;

const TAIL_BYTES = 16_384;

/** Returns the last `lines` lines, indented, or a note if the log is empty. */
export function logTail(path: string, lines: number): string {
  const text = readEnd(path);
  const last = text.split("\n").filter((line) => line !== "");
  if (last.length === 0) return "    (the log is empty)\n";
  return last
    .slice(-lines)
    .map((line) => `    ${line}\n`)
    .join("");
}

/** Returns the last error that the process printed, without the `kqueuey: ` prefix, or else its last log line. */
export function lastErrorLine(path: string): string {
  const lines = readEnd(path)
    .split("\n")
    .filter((line) => line !== "");
  const errorLine = lines.filter((line) => line.startsWith(ERROR_PREFIX)).at(-1);
  return errorLine?.slice(ERROR_PREFIX.length) ?? lines.at(-1) ?? "";
}

/** Returns the last of the recent lines that contains the text, if any does. */
export function lastLineWith(path: string, text: string): string | undefined {
  return readEnd(path)
    .split("\n")
    .filter((line) => line.includes(text))
    .at(-1);
}

const ERROR_PREFIX = "kqueuey: ";

function readEnd(path: string): string {
  let file: number;
  try {
    file = openSync(path, "r");
  } catch {
    return "";
  }
  try {
    const { size } = fstatSync(file);
    const bytes = Buffer.alloc(Math.min(size, TAIL_BYTES));
    const read = readSync(file, bytes, 0, bytes.length, size - bytes.length);
    return bytes.toString("utf8", 0, read);
  } finally {
    closeSync(file);
  }
}
