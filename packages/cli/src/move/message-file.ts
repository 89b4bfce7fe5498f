/** What the source and the target share if they are files. */
import { type FileHandle, open, stat } from "node:fs/promises";
import { encodingOf, hasUnsupportedEncoding } from "@kqueuey/contract";
import { UsageError } from "../args/usage-error.ts";

/** An open file. */
export interface MessageFile {
  readonly path: string;
  readonly handle: FileHandle;
  readonly identity: string;
}

/** The last bytes before an offset. If the file no longer has them, it was truncated or rewritten. */
export interface Tail {
  readonly end: number;
  readonly bytes: Buffer;
}

/** The tail at the start of a file, which every file has. */
export const EMPTY_TAIL: Tail = { end: 0, bytes: Buffer.alloc(0) };

/** Opens a regular file for the caller to close. Only its owner can read a new file. */
export async function openMessageFile(path: string, flags: "r" | "a+"): Promise<MessageFile> {
  const existing = await stat(path).catch(() => undefined);
  if (existing?.isFile() === false)
    throw new UsageError(
      `${path} must be a regular file, so that an interrupted move can continue`,
    );
  const handle = await open(path, flags, 0o600);
  const { dev, ino } = await handle.stat({ bigint: true });
  return { path, handle, identity: `${dev}:${ino}` };
}

/** Returns what the path of an open file names now: the same file, nothing or an empty file, or other content. */
export async function pathStateOf({
  path,
  identity,
}: MessageFile): Promise<"same" | "vacant" | "replaced"> {
  const found = await stat(path, { bigint: true }).catch(() => undefined);
  if (found === undefined) return "vacant";
  if (`${found.dev}:${found.ino}` === identity) return "same";
  return found.size === 0n ? "vacant" : "replaced";
}

/** Whether the file still has a tail at its place. */
export async function hasTail(file: MessageFile, { end, bytes }: Tail): Promise<boolean> {
  return bytes.equals(await readAt(file, end - bytes.length, bytes.length));
}

/** Throws if the file is UTF-16 or UTF-32. A move splits and appends lines as bytes, which works only for UTF-8. */
export async function refuseUtf16(file: MessageFile): Promise<void> {
  const start = await readAt(file, 0, 4);
  if (encodingOf(start) !== "utf-8" || hasUnsupportedEncoding(start))
    throw new UsageError(
      `${file.path} is UTF-16 or UTF-32, but a move needs UTF-8: save it as UTF-8`,
    );
}

/** Reads `length` bytes, or fewer at the end of the file. */
export async function readAt(
  { handle }: MessageFile,
  offset: number,
  length: number,
): Promise<Buffer> {
  const buffer = Buffer.allocUnsafe(length);
  let filled = 0;
  while (filled < length) {
    const { bytesRead } = await handle.read(buffer, filled, length - filled, offset + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return buffer.subarray(0, filled);
}
