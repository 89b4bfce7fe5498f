/** Reads, writes and verifies a backup that is stored as a single file. */
import {
  createReadStream,
  existsSync,
  fstatSync,
  fsyncSync,
  lstatSync,
  realpathSync,
  statSync,
  write,
} from "node:fs";
import { type FileHandle, open, rename, rm, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { KQueueyError } from "@kqueuey/contract";
import { type CheckedBackup, checkBackup, isDamaged } from "@kqueuey/server";
import { syncBackupFolder } from "./folder-store.ts";
import type { TransferProgress } from "./transfer-progress.ts";

/** The location that stands for standard output or standard input. */
export const STANDARD_STREAM = "-";
const STDOUT_FD = 1;
/** The pause before the next write to a full non-blocking pipe. */
const PIPE_RETRY_MS = 2;

/** A backup that has been written to a file. */
interface SavedBackup extends CheckedBackup {
  /** The new name of the undamaged backup that this damaged one would have replaced. */
  readonly keptUndamaged?: string;
}

/** Opens a backup file as a byte stream. `-` is standard input, unless a file has that name. */
export function openBackupFile(path: string): AsyncIterable<Uint8Array> {
  if (existsSync(path)) return createReadStream(path);
  if (path === STANDARD_STREAM) return process.stdin;
  throw new KQueueyError("INVALID_ARGUMENT", `${path} does not exist`);
}

/**
 * Returns the file that a backup to `path` creates or replaces, which is the target if `path` is a symbolic link.
 * Throws for a pipe, a device or a broken link, because the backup would replace it instead of writing to it.
 */
export function resolveBackupFile(path: string): string {
  if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return path;
  if (statSync(path, { throwIfNoEntry: false })?.isFile() === true) return realpathSync(path);
  const text = `${path} is not a regular file or a link to one: name a file, or use - for standard output`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

/**
 * Writes a backup to standard output and verifies it. It bypasses the command's usual output stream, which takes a
 * closed pipe for success.
 */
export async function streamBackupToOutput(
  source: AsyncIterable<Uint8Array>,
  progress: TransferProgress,
): Promise<CheckedBackup> {
  const head = await verifyBackupStream(teeTo(source, { write: writeToOutput }), progress);
  if (fstatSync(STDOUT_FD).isFile()) fsyncSync(STDOUT_FD);
  return head;
}

async function writeToOutput(
  bytes: Uint8Array,
  from: number,
): Promise<{ readonly bytesWritten: number }> {
  try {
    return await promisify(write)(STDOUT_FD, bytes, from, bytes.length - from);
  } catch (error) {
    if (!(error instanceof Error && "code" in error && error.code === "EAGAIN")) throw error;
    await sleep(PIPE_RETRY_MS);
    return { bytesWritten: 0 };
  }
}

/**
 * Writes and verifies a backup. An existing file is replaced only after the new backup is complete. If only the new
 * backup is damaged, the existing one is kept as `FILE.undamaged`.
 */
export async function saveBackupFile(
  source: AsyncIterable<Uint8Array>,
  file: string,
  progress: TransferProgress,
): Promise<SavedBackup> {
  const temporaryPath = `${file}.part`;
  // Remove the temporary file that a killed backup may have left. If another backup is still writing to that file, it
  // notices the removal when it finishes, and fails.
  await rm(temporaryPath, { force: true });
  const target = await open(temporaryPath, "wx", 0o600);
  try {
    const head = await verifyBackupStream(teeTo(source, target), progress);
    await target.sync();
    const mustKeep = isDamaged(head.damage) && (await isUndamagedBackup(file));
    if (!(await isSameFile(target, temporaryPath))) {
      const text = `another backup to ${file} was started concurrently: use a separate file for each backup`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    await target.close();
    const keptUndamaged = `${file}.undamaged`;
    if (mustKeep) await rename(file, keptUndamaged);
    await rename(temporaryPath, file);
    await syncBackupFolder(dirname(file));
    return mustKeep ? { ...head, keptUndamaged } : head;
  } catch (error) {
    const isOwn = await isSameFile(target, temporaryPath).catch(() => false);
    await target.close().catch(() => undefined);
    if (isOwn) await rm(temporaryPath, { force: true });
    throw error;
  }
}

async function isUndamagedBackup(file: string): Promise<boolean> {
  if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true) return false;
  const source = createReadStream(file);
  try {
    return !isDamaged((await checkBackup(source)).damage);
  } catch (error) {
    if (KQueueyError.is(error) && error.code === "MALFORMED_REQUEST") return false;
    throw error;
  } finally {
    source.destroy();
  }
}

/** Whether `name` still refers to the open file. */
async function isSameFile(file: FileHandle, name: string): Promise<boolean> {
  const [own, there] = await Promise.all([file.stat(), stat(name).catch(() => undefined)]);
  return own.ino === there?.ino;
}

/** Passes a stream through and writes every byte to `target`. */
export async function* teeTo(
  source: AsyncIterable<Uint8Array>,
  target: {
    write(bytes: Uint8Array, from: number): Promise<{ readonly bytesWritten: number }>;
  },
): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of source) {
    // A disk that is filling up accepts a partial write and fails only the next one.
    for (let at = 0; at < chunk.length;) at += (await target.write(chunk, at)).bytesWritten;
    yield chunk;
  }
}

/** Reads a backup to its end, which verifies its checksums, and returns its header and its damage. */
export function verifyBackupStream(
  source: AsyncIterable<Uint8Array>,
  progress: TransferProgress,
): Promise<CheckedBackup> {
  return checkBackup(source, (bytes, all) => progress.show(bytes, all));
}

/** Passes a stream through and throws CANCELLED once `signal` is aborted. */
export async function* abortable(
  source: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of source) {
    if (signal.aborted) throw new KQueueyError("CANCELLED", "interrupted");
    yield chunk;
  }
}
