/** A file as the target of a move. Messages are appended, and are on disk before the source loses them. */
import { existsSync } from "node:fs";
import { access, constants, open } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { RELAXED_LIMITS } from "@kqueuey/contract";
import { parseJsonObject } from "../args/input/json-message.ts";
import { UsageError } from "../args/usage-error.ts";
import { formatLine, LINE_BYTES_MAX, LINE_FEED, LINE_START } from "./file-format.ts";
import { type MessageFile, openMessageFile, readAt, refuseUtf16 } from "./message-file.ts";
import type { SideDeps, Target } from "./sides.ts";

/** Opens the file if it exists. A new file is created only once the move is accepted, so a refusal leaves none. */
export async function openFileTarget(path: string, deps: SideDeps): Promise<Target> {
  let file = existsSync(path) ? await openDurably(path, deps) : undefined;
  // A missing or read-only folder must be reported before the source is paused.
  if (file === undefined) await access(dirname(path), constants.W_OK);
  const ensureFile = async (): Promise<MessageFile> => {
    file ??= await openDurably(path, deps);
    return file;
  };
  return {
    identity: file?.identity ?? resolve(path),
    traits: undefined,
    batchMax: RELAXED_LIMITS.batchEntries.max,
    async start() {
      if (file === undefined) return;
      await refuseUtf16(file);
      await endLastLine(file);
    },
    async create() {
      await ensureFile();
    },
    async write(messages) {
      const { handle } = await ensureFile();
      await handle.appendFile(messages.map(formatLine).join(""));
      await handle.datasync();
      return 0;
    },
  };
}

/** Opens or creates the file, and makes its directory entry durable. */
async function openDurably(path: string, deps: SideDeps): Promise<MessageFile> {
  const file = await openMessageFile(path, "a+", deps);
  // Windows cannot sync a folder.
  if (process.platform !== "win32") {
    const folder = await open(dirname(path), "r");
    await folder.sync().finally(() => folder.close());
  }
  return file;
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
