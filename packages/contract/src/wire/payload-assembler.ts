/**
 * Reads the payload of a large WebSocket frame directly into one buffer. Otherwise Node allocates a buffer
 * for every 64 KiB, and the WebSocket library copies those into yet another buffer.
 *
 * The library still receives every byte in order, and validates every frame. This file reads only the lengths in frame
 * headers (RFC 6455, section 5.2), to choose where a chunk ends. The memory of an emitted chunk is never reused.
 */
import { FRAME_BYTES_MAX } from "../stream.ts";

/** A shorter payload is not worth a read of its own. */
const LARGE_PAYLOAD_BYTES = 32_768;
const HEADER_BYTES_MAX = 14;
/** All sockets share this buffer, because the bytes of a read are copied out of it before the next read. */
const scratch = new Uint8Array(65_536);

/** The collaborators of `PayloadAssembler`. */
export interface PayloadAssemblerDeps {
  /** Returns a new buffer, which need not be initialised. */
  allocate(bytes: number): Uint8Array;
  /** Returns whether a payload of this size may be allocated before it has arrived. */
  mayReserve(bytes: number): boolean;
  /** Passes the next chunk to the WebSocket library. */
  emit(chunk: Uint8Array): void;
}

/** The target of one socket's reads. */
export class PayloadAssembler {
  readonly #deps: PayloadAssemblerDeps;
  readonly #header = new Uint8Array(HEADER_BYTES_MAX);
  #headerBytes = 0;
  /** The number of bytes before the next frame header. It is infinite during the HTTP handshake. */
  #remaining = Number.POSITIVE_INFINITY;
  #payload: Uint8Array | undefined;

  constructor(deps: PayloadAssemblerDeps) {
    this.#deps = deps;
  }

  /** The size of the incomplete payload, or 0 if there is none. */
  get reservedBytes(): number {
    return this.#payload?.length ?? 0;
  }

  /** States that the next read starts with a frame header. Until then, each read is emitted as it is. */
  beginFrames(): void {
    this.#remaining = 0;
  }

  /** Returns the memory for the next read. */
  nextBuffer(): Uint8Array {
    return this.#payload?.subarray(-this.#remaining) ?? scratch;
  }

  /** Handles a read of `count` bytes into that memory. */
  onRead(count: number): void {
    const payload = this.#payload;
    if (payload === undefined) {
      const end = this.#scan(count);
      const chunk = this.#deps.allocate(end);
      chunk.set(scratch.subarray(0, end));
      this.#deps.emit(chunk);
      return;
    }
    this.#remaining -= count;
    if (this.#remaining > 0) return;
    this.#payload = undefined;
    this.#deps.emit(payload);
  }

  /** Follows the frames of a read, and returns how many of its bytes precede a payload that is now being assembled. */
  #scan(count: number): number {
    let at = this.#remaining;
    while (at < count) {
      const length = this.#addHeaderByte(scratch[at++] ?? 0);
      const isLarge = length >= LARGE_PAYLOAD_BYTES && length <= FRAME_BYTES_MAX;
      if (isLarge && at + length > count && this.#deps.mayReserve(length)) {
        this.#payload = this.#deps.allocate(length);
        this.#payload.set(scratch.subarray(at, count));
        this.#remaining = at + length - count;
        return at;
      }
      at += length;
    }
    this.#remaining = at - count;
    return count;
  }

  /** Returns the length of the payload if this byte completes a header, and otherwise 0. */
  #addHeaderByte(byte: number): number {
    const header = this.#header;
    header[this.#headerBytes++] = byte;
    if (this.#headerBytes < 2) return 0;
    const second = header[1] ?? 0;
    const shortLength = second & 0x7f;
    const lengthEnd = shortLength < 126 ? 2 : shortLength === 126 ? 4 : 10;
    const maskBytes = second < 0x80 ? 0 : 4;
    if (this.#headerBytes < lengthEnd + maskBytes) return 0;
    this.#headerBytes = 0;
    let length = shortLength < 126 ? shortLength : 0;
    for (let at = 2; at < lengthEnd; at++) length = length * 256 + (header[at] ?? 0);
    return length;
  }
}
