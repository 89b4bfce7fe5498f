/** Writes the length-prefixed frames that `FrameReader` reads. */

import { Buffer } from "node:buffer";
import type { BufferPool } from "@kqueuey/base";

const PREFIX_BYTES = 4;
/** Node allocates buffers below this size from a pool. */
const JOINED_BYTES_MAX = 4_096;

/**
 * Writes a frame of `length` bytes. Its leading small chunks are joined with the prefix, because copying them is cheaper
 * than passing each through the stream, where V8 would also have to move it off the heap. Large chunks are not copied.
 * A pooled chunk is retained until the stream has written it.
 */
export function writeFrame(
  stream: { write(bytes: Uint8Array, done?: (error?: Error | null) => void): void },
  chunks: readonly Uint8Array[],
  length: number,
  buffers?: BufferPool,
): void {
  let joinedBytes = PREFIX_BYTES;
  for (const chunk of chunks) {
    if (joinedBytes + chunk.length >= JOINED_BYTES_MAX) break;
    joinedBytes += chunk.length;
  }
  const joined = Buffer.allocUnsafe(joinedBytes);
  let at = joined.writeUInt32LE(length);
  let count = 0;
  for (const chunk of chunks) {
    if (at === joinedBytes) break;
    joined.set(chunk, at);
    at += chunk.length;
    count += 1;
  }
  stream.write(joined);
  for (const chunk of chunks.slice(count)) {
    if (buffers?.retain(chunk) !== true) stream.write(chunk);
    else {
      stream.write(chunk, (error) => {
        if (error === undefined || error === null) buffers.release(chunk);
      });
    }
  }
}
