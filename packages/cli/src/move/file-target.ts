/** A file as the target of a move. Messages are appended, and are on disk before the source loses them. */
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import { RELAXED_LIMITS } from "@kqueuey/contract";
import { parseJsonObject } from "../args/input/json-message.ts";
import { UsageError } from "../args/usage-error.ts";
import { formatLine, LINE_BYTES_MAX, LINE_FEED, LINE_START } from "./file-format.ts";
import { type MessageFile, openMessageFile, readAt } from "./message-file.ts";
import type { SideDeps, Target } from "./sides.ts";

/** Opens or creates the file. */
export async function openFileTarget(path: string, deps: SideDeps): Promise<Target> {
  const file = await openMessageFile(path, "a+", deps);
  // Windows cannot sync a folder.
  if (process.platform !== "win32") {
    const folder = await open(dirname(path), "r");
    await folder.sync().finally(() => folder.close());
  }
  return {
    identity: file.identity,
    traits: undefined,
    batchMax: RELAXED_LIMITS.batchEntries.max,
    start: () => endLastLine(file),
    async write(messages) {
      await file.handle.appendFile(messages.map(formatLine).join(""));
      await file.handle.datasync();
      return 0;
    },
  };
}

/** Removes the partial line of an interrupted write, whose message is still in its source. */
async function endLastLine(file: MessageFile): Promise<void> {
  const { size } = await file.handle.stat();
  const length = Math.min(size, LINE_BYTES_MAX);
  const tail = await readAt(file, size - length, length);
  const line = tail.subarray(tail.lastIndexOf(LINE_FEED) + 1);
  if (line.length === 0) return;
  if (isComplete(line)) await file.handle.appendFile("\n");
  else if (LINE_START.startsWith(line.toString("utf8", 0, LINE_START.length)))
    await file.handle.truncate(size - line.length);
  else throw new UsageError(`the last line of ${file.path} is not a message: choose another file`);
}

function isComplete(line: Uint8Array): boolean {
  try {
    parseJsonObject(line);
    return true;
  } catch {
    return false;
  }
}
