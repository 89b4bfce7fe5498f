/**
 * A file as the target of a move. A batch counts as stored only if it is on disk, can be read back, and is in the file
 * that the path still names. Each batch is one appending write, so several moves can share a file without a lock.
 */
import { existsSync } from "node:fs";
import { access, constants, realpath, truncate } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { RELAXED_LIMITS } from "@kqueuey/contract";
import { syncFolder } from "@kqueuey/server/host";
import { parseJsonObject } from "../args/input/json-message.ts";
import { UsageError } from "../args/usage-error.ts";
import { formatLine, LINE_BYTES_MAX, LINE_FEED, LINE_START } from "./file-format.ts";
import type { MovedMessage } from "./message.ts";
import {
  EMPTY_TAIL,
  hasTail,
  type MessageFile,
  openMessageFile,
  pathStateOf,
  readAt,
  refuseUtf16,
} from "./message-file.ts";
import type { SideDeps, Target } from "./sides.ts";

/** A partial line that has not grown for this long belongs to no running write. */
const PARTIAL_LINE_WAIT_MS = 500;
/** How much of the last batch is compared to notice that the file was truncated or rewritten. */
const TAIL_BYTES = 4_096;

/** Opens the file if it exists. A new file is created only once the move is accepted, so a refusal leaves none. */
export async function openFileTarget(path: string, deps: SideDeps): Promise<Target> {
  const absolute = join(await realpath(dirname(path)), basename(path));
  const file = existsSync(path) ? await openDurably(path) : undefined;
  // A missing or read-only folder must be reported before the source is paused.
  if (file === undefined) await access(dirname(path), constants.W_OK);
  return new FileTarget(path, absolute, file, deps);
}

class FileTarget implements Target {
  readonly identity: string;
  readonly stableIdentity: string;
  readonly traits: undefined;
  readonly batchMax = RELAXED_LIMITS.batchEntries.max;
  readonly #path: string;
  readonly #deps: SideDeps;
  #file: MessageFile | undefined;
  /** The end of the last batch in the open file. */
  #tail = EMPTY_TAIL;

  constructor(path: string, absolute: string, file: MessageFile | undefined, deps: SideDeps) {
    this.identity = file?.identity ?? absolute;
    this.stableIdentity = absolute;
    this.#path = path;
    this.#file = file;
    this.#deps = deps;
    deps.onClose(() => this.#file?.handle.close());
  }

  async start(): Promise<void> {
    if (this.#file === undefined) return;
    await refuseUtf16(this.#file);
    await endLastLine(this.#file);
  }

  async create(): Promise<void> {
    await this.#currentFile();
  }

  async write(messages: readonly MovedMessage[]): Promise<number> {
    if (messages.length === 0) return 0;
    const bytes = Buffer.from(messages.map(formatLine).join(""));
    // If the file is rotated during the write, it may be compressed without the batch, so the new file gets it too.
    for (let isStored = false; !isStored;) {
      const file = await this.#currentFile();
      const end = await append(file, bytes);
      if (end === undefined || !(await hasTail(file, this.#tail)))
        throw this.#changedError("truncated or edited");
      this.#tail = { end, bytes: bytes.subarray(-TAIL_BYTES) };
      isStored = (await pathStateOf(file)) === "same";
    }
    return 0;
  }

  async finish(): Promise<void> {
    await this.#currentFile();
  }

  /** Returns the file that the path names. Throws if lines of this move may have been lost. */
  async #currentFile(): Promise<MessageFile> {
    const file = this.#file;
    if (file !== undefined) {
      if (!(await hasTail(file, this.#tail))) throw this.#changedError("truncated or edited");
      const state = await pathStateOf(file);
      if (state === "same") return file;
      // A file with content may be an editor's copy, which lacks the lines that were written during the editing.
      if (state === "replaced") throw this.#changedError("replaced");
      if (!this.#deps.follows) throw this.#changedError("renamed or deleted");
      this.#deps.notify(
        `${this.#path} was renamed or deleted, so later messages go to a new file of that name`,
      );
      await file.handle.close();
    }
    this.#tail = EMPTY_TAIL;
    this.#file = await openDurably(this.#path);
    return this.#file;
  }

  #changedError(change: string): UsageError {
    return new UsageError(
      `${this.#path} was ${change} during the move, so it may lack messages that were moved earlier. The other messages are still in the source. To rotate the file, use --follow and rename it`,
    );
  }
}

/** Opens or creates the file, and makes its directory entry durable. */
async function openDurably(path: string): Promise<MessageFile> {
  const file = await openMessageFile(path, "a+");
  try {
    await promisify(syncFolder)(dirname(path));
    return file;
  } catch (error) {
    await file.handle.close();
    throw error;
  }
}

/** Appends lines durably. Returns the offset of their end, or undefined if they cannot be read back. */
async function append(file: MessageFile, bytes: Buffer): Promise<number | undefined> {
  const { handle } = file;
  const start = await endLastLine(file);
  // `appendFile` writes in chunks, between which another move could append. A short write means that the disk is full.
  for (let written = 0; written < bytes.length;)
    written += (await handle.write(bytes, written)).bytesWritten;
  await handle.datasync();
  const end = start + bytes.length;
  if (await hasTail(file, { end, bytes })) return end;
  // Another writer may have appended first.
  const added = await readAt(file, start, Math.max(0, (await handle.stat()).size - start));
  const at = added.indexOf(bytes);
  return at > 0 && added[at - 1] === LINE_FEED ? end + at : undefined;
}

/** Removes the partial line of an interrupted write, whose message is still in its source. Returns the file's size. */
async function endLastLine(file: MessageFile): Promise<number> {
  for (let previousSize = -1; ;) {
    const { size } = await file.handle.stat();
    if (size === 0 || (await readAt(file, size - 1, 1))[0] === LINE_FEED) return size;
    if (size === previousSize) await repairLastLine(file, size);
    else await sleep(PARTIAL_LINE_WAIT_MS);
    previousSize = size;
  }
}

async function repairLastLine(file: MessageFile, size: number): Promise<void> {
  const length = Math.min(size, LINE_BYTES_MAX);
  const tail = await readAt(file, size - length, length);
  const line = tail.subarray(tail.lastIndexOf(LINE_FEED) + 1);
  if (isComplete(line)) return file.handle.appendFile("\n");
  // Such a file would otherwise be taken for one partial line, and be removed.
  if (line.includes("\r"))
    throw new UsageError(
      `the lines of ${file.path} end with CR, but a move appends lines that end with LF: choose another file`,
    );
  if (!LINE_START.startsWith(line.toString("utf8", 0, LINE_START.length)))
    throw new UsageError(`the last line of ${file.path} is not a message: choose another file`);
  // Another move may have repaired the file in the meantime.
  if ((await file.handle.stat()).size !== size) return;
  // Windows cannot truncate a file through a handle that was opened for appending.
  const usesPath = process.platform === "win32" && (await pathStateOf(file)) === "same";
  const end = size - line.length;
  await (usesPath ? truncate(file.path, end) : file.handle.truncate(end));
}

function isComplete(line: Uint8Array): boolean {
  try {
    parseJsonObject(line);
    return true;
  } catch {
    return false;
  }
}
