/**
 * Reading and writing of little-endian binary records. The 48-bit and 53-bit integers cover indexes and times, so hot
 * paths need no BigInt. Untrusted bytes are read with `ByteReader`, which records an overrun instead of throwing, so a
 * decoder checks for errors only once, at the end.
 */
import { assert } from "./assert.ts";
import { decodeUtf8, encodeUtf8Transiently } from "./utf8.ts";

/** Strings up to this length have a one-byte length prefix and use a fast path if they are ASCII. */
const SHORT_TEXT = 64;

/**
 * Appends values to a growing buffer. The bytes are exposed only through `take()` and `view()`. The ranges of integers
 * of up to 32 bits are asserted only in tests and simulations (see writer-ranges.ts).
 */
export class ByteWriter {
  #bytes: Uint8Array;
  #length = 0;

  constructor(initialBytes = 256) {
    this.#bytes = new Uint8Array(initialBytes);
  }

  /** Bytes written so far. */
  get length(): number {
    return this.#length;
  }

  /** Bytes that fit before the buffer grows. */
  get capacity(): number {
    return this.#bytes.length;
  }

  /** Ensures capacity for `more` additional bytes. The buffer doubles, so appending takes amortised linear time. */
  reserve(more: number): void {
    if (this.#length + more > this.#bytes.length) this.#grow(this.#length + more);
  }

  #grow(needed: number): void {
    let capacity = Math.max(64, this.#bytes.length * 2);
    while (capacity < needed) capacity *= 2;
    const grown = new Uint8Array(capacity);
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = grown;
  }

  u8(value: number): void {
    this.reserve(1);
    this.#bytes[this.#length] = value;
    this.#length += 1;
  }

  u16(value: number): void {
    this.reserve(2);
    putU16(this.#bytes, this.#length, value);
    this.#length += 2;
  }

  u32(value: number): void {
    this.reserve(4);
    putU32(this.#bytes, this.#length, value);
    this.#length += 4;
  }

  /** 6 bytes: 0 … 2^48 - 1. Times in ms and most counters. */
  u48(value: number): void {
    assert(value >= 0 && value < 0x1_0000_0000_0000, "u48 out of range");
    this.reserve(6);
    // `putU32` already truncates to the low 32 bits, which is several times faster than a modulo.
    putU32(this.#bytes, this.#length, value);
    putU16(this.#bytes, this.#length + 4, Math.floor(value / 0x1_0000_0000));
    this.#length += 6;
  }

  /** 8 bytes: 0 … 2^53 - 1. Log indexes, sequences, tokens. */
  u53(value: number): void {
    assert(Number.isSafeInteger(value) && value >= 0, "u53 out of range");
    this.reserve(8);
    putU32(this.#bytes, this.#length, value);
    putU32(this.#bytes, this.#length + 4, Math.floor(value / 0x1_0000_0000));
    this.#length += 8;
  }

  /** LEB128, 1 to 8 bytes, 0 … 2^53 - 1. */
  varint(value: number): void {
    assert(Number.isSafeInteger(value) && value >= 0, "varint out of range");
    this.reserve(8);
    let rest = value;
    while (rest >= 0x80) {
      this.#bytes[this.#length++] = (rest % 0x80) | 0x80;
      rest = Math.floor(rest / 0x80);
    }
    this.#bytes[this.#length++] = rest;
  }

  /** Writes the bytes without a length prefix. */
  raw(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.#bytes.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  /** A varint length, then the bytes. */
  blob(bytes: Uint8Array): void {
    this.varint(bytes.length);
    this.raw(bytes);
  }

  /** A varint length in bytes, then the text in UTF-8. */
  text(value: string): void {
    if (value.length > SHORT_TEXT || !this.#shortAscii(value))
      this.blob(encodeUtf8Transiently(value));
  }

  /**
   * Fast path for short ASCII strings, several times faster than `TextEncoder`. Returns false if `value` is not ASCII.
   */
  #shortAscii(value: string): boolean {
    const length = value.length;
    this.reserve(1 + length);
    const at = this.#length + 1;
    for (let i = 0; i < length; i++) {
      const code = value.charCodeAt(i);
      if (code > 0x7f) return false;
      this.#bytes[at + i] = code;
    }
    this.#bytes[at - 1] = length;
    this.#length = at + length;
    return true;
  }

  /** Overwrites 4 bytes already written at `position`. Used for lengths that are only known later. */
  setU32(position: number, value: number): void {
    assert(position + 4 <= this.#length, "setU32 past the end");
    putU32(this.#bytes, position, value);
  }

  /** Overwrites 2 bytes at `position`, which must have been written. */
  setU16(position: number, value: number): void {
    assert(position + 2 <= this.#length, "setU16 past the end");
    putU16(this.#bytes, position, value);
  }

  /** Discards everything after the first `length` bytes. */
  truncate(length: number): void {
    assert(length <= this.#length, "truncate past the end");
    this.#length = length;
  }

  /** Returns a view of the bytes written from `start` on. It shares memory and is valid until the next write. */
  view(start = 0): Uint8Array {
    return this.#bytes.subarray(start, this.#length);
  }

  /** Returns a copy of the written bytes and resets the writer, which keeps its buffer. */
  take(): Uint8Array {
    const taken = this.#bytes.slice(0, this.#length);
    this.#length = 0;
    return taken;
  }
}

/** Reads untrusted bytes. After an overrun, every read returns 0 and `ok` is false. */
export class ByteReader {
  readonly bytes: Uint8Array;
  readonly #end: number;
  #position: number;
  #ok = true;

  /** Reads `bytes` from `start` to `end` (exclusive). */
  constructor(bytes: Uint8Array, start = 0, end: number = bytes.length) {
    assert(start >= 0 && start <= end && end <= bytes.length, "reader range");
    this.bytes = bytes;
    this.#position = start;
    this.#end = end;
  }

  /** False once anything was read past the end, or a varint was too long. */
  get ok(): boolean {
    return this.#ok;
  }

  get position(): number {
    return this.#position;
  }

  get remaining(): number {
    return this.#end - this.#position;
  }

  /** Marks the input as malformed. Decoders call this when they find an invalid value. */
  fail(): void {
    this.#ok = false;
    this.#position = this.#end;
  }

  #advance(count: number): number {
    const at = this.#position;
    if (!this.#ok || count < 0 || at + count > this.#end) {
      this.fail();
      return -1;
    }
    this.#position = at + count;
    return at;
  }

  u8(): number {
    const at = this.#advance(1);
    return at < 0 ? 0 : byteAt(this.bytes, at);
  }

  /** Returns the next byte without consuming it, or 0 at the end of the input. */
  peek(): number {
    return this.#position < this.#end ? byteAt(this.bytes, this.#position) : 0;
  }

  u16(): number {
    const at = this.#advance(2);
    return at < 0 ? 0 : u16At(this.bytes, at);
  }

  u32(): number {
    const at = this.#advance(4);
    return at < 0 ? 0 : u32At(this.bytes, at);
  }

  /** Reads `count` 32-bit words into `words` at `start`. Leaves `words` unchanged if the input is too short. */
  u32s(words: Uint32Array, start: number, count: number): void {
    const at = this.#advance(4 * count);
    if (at < 0) return;
    for (let word = 0; word < count; word++) words[start + word] = u32At(this.bytes, at + 4 * word);
  }

  u48(): number {
    const at = this.#advance(6);
    if (at < 0) return 0;
    return u32At(this.bytes, at) + u16At(this.bytes, at + 4) * 0x1_0000_0000;
  }

  u53(): number {
    const at = this.#advance(8);
    if (at < 0) return 0;
    const high = u32At(this.bytes, at + 4);
    if (high >= 0x20_0000) {
      this.fail();
      return 0;
    }
    return u32At(this.bytes, at) + high * 0x1_0000_0000;
  }

  varint(): number {
    let value = 0;
    let scale = 1;
    for (let count = 0; count < 8; count++) {
      const byte = this.u8();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) this.fail();
        return this.#ok ? value : 0;
      }
      scale *= 0x80;
    }
    this.fail();
    return 0;
  }

  /** `length` bytes, sharing memory with the input. */
  raw(length: number): Uint8Array {
    const at = this.#advance(length);
    return at < 0 || length === 0 ? EMPTY : this.bytes.subarray(at, at + length);
  }

  /** Skips `length` bytes. */
  skip(length: number): void {
    this.#advance(length);
  }

  /** A varint length and that many bytes, sharing memory with the input. */
  blob(): Uint8Array {
    return this.raw(this.varint());
  }

  /** A varint length and that many bytes as UTF-8; bytes that are not UTF-8 fail the reader. */
  text(): string {
    const length = this.varint();
    if (length === 0) return "";
    const value = decodeUtf8(this.raw(length));
    if (value === undefined) {
      this.fail();
      return "";
    }
    return value;
  }
}

const EMPTY: Uint8Array = new Uint8Array(0);

// Reads byte by byte, because creating a `DataView` for each small record costs more than it saves.

function byteAt(bytes: Uint8Array, at: number): number {
  return bytes[at] ?? 0;
}

/** Writes byte by byte, because a `DataView` would add an allocation per writer. */
function putU16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
}

// The next three functions call no helpers, so that they use little of their callers' inlining budget.

function putU32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
  bytes[at + 2] = value >>> 16;
  bytes[at + 3] = value >>> 24;
}

function u16At(bytes: Uint8Array, at: number): number {
  return (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
}

function u32At(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
  return (low | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24)) >>> 0;
}

/** From this length on, comparing four bytes at a time outweighs the cost of creating two `DataView`s. */
const LONG_BYTES = 64;

/** True when both hold the same bytes. */
export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  let at = 0;
  if (a.length >= LONG_BYTES) {
    const one = new DataView(a.buffer, a.byteOffset, a.byteLength);
    const other = new DataView(b.buffer, b.byteOffset, b.byteLength);
    for (; at + 4 <= a.length; at += 4) if (one.getInt32(at) !== other.getInt32(at)) return false;
  }
  for (; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}

/** Formats bytes as lower-case hex, two digits per byte. */
export function toHex(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += byte.toString(16).padStart(2, "0");
  return text;
}
