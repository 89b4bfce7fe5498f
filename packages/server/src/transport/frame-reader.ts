/** Length-prefixed framing for peer connections. */
import { assert } from "@kqueuey/base";

/** From this size on, an uninitialised buffer is cheaper than a zero-filled one. */
const UNINITIALIZED_MIN = 1_024;
/** A frame may share the memory of a chunk that is at most this much larger than the frame. */
const SHARED_SURPLUS_MAX = 128;

/**
 * Splits a byte stream into frames, each preceded by its length as a little-endian u32. A frame that nearly fills
 * its chunk is a view of it, so the caller must not reuse chunks. Any other frame is copied into a buffer of its own,
 * so that it does not retain a much larger chunk.
 */
export class FrameReader {
  readonly #frameBytesMax: number;
  #length = 0;
  #lengthFilled = 0;
  #frame: Uint8Array | undefined;
  #filled = 0;

  /** A frame longer than `frameBytesMax` makes `push` fail, and the stream cannot be used after that. */
  constructor(frameBytesMax: number) {
    assert(frameBytesMax > 0, "frame limit must be positive");
    this.#frameBytesMax = frameBytesMax;
  }

  /** Consumes a chunk and calls `onFrame` for each completed frame. Returns false if a frame length is invalid. */
  push(chunk: Uint8Array, onFrame: (frame: Uint8Array) => void): boolean {
    let at = 0;
    while (at < chunk.length) {
      if (this.#frame === undefined) {
        this.#length |= (chunk[at++] ?? 0) << (8 * this.#lengthFilled++);
        if (this.#lengthFilled < 4) continue;
        const length = this.#length >>> 0;
        this.#length = 0;
        this.#lengthFilled = 0;
        if (length === 0 || length > this.#frameBytesMax) return false;
        if (at + length <= chunk.length && chunk.buffer.byteLength - length <= SHARED_SURPLUS_MAX) {
          onFrame(new Uint8Array(chunk.buffer, chunk.byteOffset + at, length));
          at += length;
          continue;
        }
        this.#frame = uninitialized(length);
        this.#filled = 0;
      } else {
        const take = Math.min(chunk.length - at, this.#frame.length - this.#filled);
        this.#frame.set(chunk.subarray(at, at + take), this.#filled);
        this.#filled += take;
        at += take;
        if (this.#filled === this.#frame.length) {
          const frame = this.#frame;
          this.#frame = undefined;
          onFrame(frame);
        }
      }
    }
    return true;
  }
}

/**
 * Allocates a buffer that the caller must fill completely before reading it. Small buffers are cheaper on V8's own
 * heap, even zero-filled.
 */
function uninitialized(length: number): Uint8Array {
  if (length < UNINITIALIZED_MIN) return new Uint8Array(length);
  return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
}
