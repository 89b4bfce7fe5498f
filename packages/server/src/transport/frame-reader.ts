/** Length-prefixed framing for peer connections. */
import { assert, type BufferPool } from "@kqueuey/base";
import { allocateUninitialized } from "../host/buffers.ts";

/** The size of the buffer into which a socket reads small frames and the start of large ones. */
const SCRATCH_BYTES = 32 * 1_024;

/**
 * Splits a byte stream into frames, each preceded by its length as a little-endian u32. Every frame has its own buffer.
 * The caller either passes chunks to `push`, or reads into `nextBuffer` and then calls `advance`, which avoids copying
 * most of a large frame.
 */
export class FrameReader {
  readonly #frameBytesMax: number;
  readonly #length = new Uint8Array(4);
  readonly #buffers: BufferPool | undefined;
  #scratch: Uint8Array | undefined;
  #lengthFilled = 0;
  #frame: Uint8Array | undefined;
  #filled = 0;

  /** A frame longer than `frameBytesMax` makes `push` fail, and the stream cannot be used after that. */
  constructor(frameBytesMax: number, buffers?: BufferPool) {
    assert(frameBytesMax > 0, "frame limit must be positive");
    this.#frameBytesMax = frameBytesMax;
    this.#buffers = buffers;
  }

  /** Returns the memory into which the next bytes of the stream are to be read. */
  nextBuffer(): Uint8Array {
    this.#scratch ??= allocateUninitialized(SCRATCH_BYTES);
    return this.#frame?.subarray(this.#filled) ?? this.#scratch;
  }

  /** Like `push`, for `count` bytes that were read into `nextBuffer`. */
  advance(count: number, onFrame: (frame: Uint8Array) => void): boolean {
    if (this.#frame === undefined) return this.push(this.nextBuffer().subarray(0, count), onFrame);
    this.#addFilled(this.#frame, count, onFrame);
    return true;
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
        this.#frame = this.#buffers?.allocate(length) ?? allocateUninitialized(length);
        this.#filled = 0;
      } else {
        const take = Math.min(chunk.length - at, this.#frame.length - this.#filled);
        this.#frame.set(chunk.subarray(at, at + take), this.#filled);
        at += take;
        this.#addFilled(this.#frame, take, onFrame);
      }
    }
    return true;
  }

  #addFilled(frame: Uint8Array, count: number, onFrame: (frame: Uint8Array) => void): void {
    this.#filled += count;
    if (this.#filled < frame.length) return;
    this.#frame = undefined;
    onFrame(frame);
  }
}
