/** Length-prefixed framing for peer connections. */
import { assert } from "@kqueuey/base";

/** From this size on, an uninitialised buffer is cheaper than a zero-filled one. */
const UNINITIALIZED_MIN = 1_024;

/**
 * Splits a byte stream into frames, each preceded by its length as a little-endian u32. Every frame is copied into a
 * buffer of exactly its size, so no frame retains a socket's chunk.
 */
export class FrameReader {
  readonly #frameBytesMax: number;
  readonly #length = new Uint8Array(4);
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
        const byte = chunk[at++] ?? 0;
        this.#length[this.#lengthFilled++] = byte;
        if (this.#lengthFilled < 4) continue;
        const [a = 0, b = 0, c = 0, d = 0] = this.#length;
        const length = a + b * 0x100 + c * 0x1_0000 + d * 0x100_0000;
        this.#lengthFilled = 0;
        if (length === 0 || length > this.#frameBytesMax) return false;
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
