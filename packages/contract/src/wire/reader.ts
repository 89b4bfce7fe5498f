/**
 * Reads protobuf fields from untrusted bytes. Invalid input throws MALFORMED_REQUEST and never any other error. Unknown
 * fields are skipped, as protobuf requires. Numbers above 2^53 - 1 are rejected, because JavaScript cannot represent
 * them exactly. A reader for a request also counts its fields, and throws BATCH_TOO_LARGE before a decoder has built
 * more objects than a valid request needs.
 */
import { KQueueyError } from "../errors.ts";
import { RELAXED_LIMITS } from "../limits.ts";

declare const TextDecoder: new (
  label: string,
  options: { fatal: boolean; ignoreBOM: boolean },
) => { decode(bytes: Uint8Array): string };

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** Up to this length, a loop is faster than calling `TextDecoder`, and V8 keeps the concatenated string flat. */
const ASCII_LOOP_MAX = 12;
/** Groups (wire types 3 and 4) nest at most this deep in an unknown field. */
const GROUP_DEPTH_MAX = 32;
/**
 * The maximum number of fields in a request, including nested fields and the values of packed lists. The largest valid
 * request, a send of 1,000 messages with ten attributes and all job options each, has about 58,000.
 */
const REQUEST_FIELDS_MAX = 65_536;
/** More fields than any frame can hold. Unlike `Infinity`, it keeps the counter a small integer. */
const UNLIMITED_FIELDS = 0x3fff_ffff;

/** Iterates over the fields of one message. `enter` and `leave` narrow the range to a nested message. */
export class WireReader {
  readonly #bytes: Uint8Array;
  #at: number;
  #end: number;
  #fieldsLeft = UNLIMITED_FIELDS;
  /** Field number of the tag read last. */
  field = 0;
  /** Wire type of the tag read last. */
  wireType = 0;

  constructor(bytes: Uint8Array, start = 0, end: number = bytes.length) {
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
  }

  /** Creates a reader for a client's request, which may have at most `REQUEST_FIELDS_MAX` fields. */
  static forRequest(bytes: Uint8Array, start: number): WireReader {
    const reader = new WireReader(bytes, start);
    reader.#fieldsLeft = REQUEST_FIELDS_MAX;
    return reader;
  }

  /** Reads the next tag into `field` and `wireType`; false at the end of the message. */
  next(): boolean {
    if (this.#at >= this.#end) return false;
    const tag = this.#tag();
    this.field = tag >>> 3;
    this.wireType = tag & 7;
    return true;
  }

  /** Enters a nested message. Pass the return value to `leave`. */
  enter(): number {
    const length = this.#length();
    const outer = this.#end;
    this.#end = this.#at + length;
    return outer;
  }

  /** Ends a nested message after its last field was read. */
  leave(outer: number): void {
    this.#at = this.#end;
    this.#end = outer;
  }

  /** A uint32; as in protobuf, higher bits of a longer varint are dropped. */
  uint32(): number {
    this.#expect(0);
    return this.#varint32();
  }

  /** A uint64 that must be at most 2^53 - 1. */
  uint53(): number {
    this.#expect(0);
    let value = 0;
    let scale = 1;
    for (let count = 0; count < 10; count++) {
      const byte = this.#byte();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) throw malformed("a number is above 2^53 - 1");
        return value;
      }
      scale *= 0x80;
    }
    throw malformed("a varint is longer than 10 bytes");
  }

  /** True for a varint with any bit set. */
  bool(): boolean {
    this.#expect(0);
    let bits = 0;
    for (let count = 0; count < 10; count++) {
      const byte = this.#byte();
      bits |= byte & 0x7f;
      if (byte < 0x80) return bits !== 0;
    }
    throw malformed("a varint is longer than 10 bytes");
  }

  /** Reads values of a repeated uint32 field, packed or not, and returns them appended to `before`. */
  uint32s(before: Uint32Array): Uint32Array {
    if (this.wireType !== 2) return appended(before, Uint32Array.of(this.uint32()));
    const end = this.#length() + this.#at;
    const outer = this.#end;
    this.#end = end;
    // Every value ends with a byte below 0x80.
    let count = 0;
    for (let at = this.#at; at < end; at++) if ((this.#bytes[at] ?? 0) < 0x80) count += 1;
    this.#countFields(count);
    const values = new Uint32Array(count);
    for (let i = 0; this.#at < end; i++) values[i] = this.#varint32();
    this.#end = outer;
    return before.length === 0 ? values : appended(before, values);
  }

  /** The bytes of a bytes field, sharing memory with the input. */
  data(): Uint8Array {
    const length = this.#length();
    const from = this.#at;
    this.#at += length;
    return this.#bytes.subarray(from, this.#at);
  }

  /** Reads a string. Invalid UTF-8 is rejected. */
  text(): string {
    const length = this.#length();
    const from = this.#at;
    this.#at += length;
    return decodeUtf8(this.#bytes, from, this.#at);
  }

  /** Returns the raw bytes of a string field, after validating that they are UTF-8. */
  textAsData(): Uint8Array {
    const bytes = this.data();
    decodeUtf8(bytes, 0, bytes.length);
    return bytes;
  }

  /** Skips the field whose tag was just read. */
  skip(): void {
    this.#skip(this.wireType, this.field, 0);
  }

  /** Skips the field whose tag was just read, which must have the given wire type. */
  skipAs(wireType: number): void {
    this.#expect(wireType);
    this.skip();
  }

  /** Skips a packed list whose values have the given wire type. Each value counts as a field. */
  skipPacked(wireType: number): void {
    const outer = this.enter();
    while (this.#at < this.#end) {
      this.#countFields(1);
      this.#skip(wireType, this.field, 0);
    }
    this.leave(outer);
  }

  #skip(wireType: number, field: number, depth: number): void {
    switch (wireType) {
      case 0:
        for (let count = 0; this.#byte() >= 0x80; count++) {
          if (count === 9) throw malformed("a varint is longer than 10 bytes");
        }
        return;
      case 1:
        this.#advance(8);
        return;
      case 2: {
        this.#advance(this.#varint32());
        return;
      }
      case 3:
        this.#skipGroup(field, depth);
        return;
      case 5:
        this.#advance(4);
        return;
      default:
        throw malformed(`wire type ${wireType} is not valid here`);
    }
  }

  #skipGroup(field: number, depth: number): void {
    if (depth === GROUP_DEPTH_MAX) throw malformed("groups are nested too deep");
    while (this.#at < this.#end) {
      const tag = this.#tag();
      if ((tag & 7) === 4) {
        if (tag >>> 3 !== field)
          throw malformed("an end-group tag does not match its start-group tag");
        return;
      }
      this.#skip(tag & 7, tag >>> 3, depth + 1);
    }
    throw malformed("a group has no end tag");
  }

  #countFields(count: number): void {
    this.#fieldsLeft -= count;
    if (this.#fieldsLeft < 0) throw requestTooComplex(`${REQUEST_FIELDS_MAX} fields`);
  }

  #expect(wireType: number): void {
    if (this.wireType !== wireType) {
      throw malformed(`field ${this.field} has wire type ${this.wireType} instead of ${wireType}`);
    }
  }

  #length(): number {
    this.#expect(2);
    const length = this.#varint32();
    if (length > this.#end - this.#at) throw malformed("a field is longer than its message");
    return length;
  }

  #advance(length: number): void {
    if (length > this.#end - this.#at) throw malformed("a field is longer than its message");
    this.#at += length;
  }

  #byte(): number {
    if (this.#at >= this.#end) throw malformed("the message ends inside a field");
    return this.#bytes[this.#at++] ?? 0;
  }

  /** Reads a tag. Unlike other 32-bit varints, an oversized tag is rejected instead of truncated. */
  #tag(): number {
    this.#countFields(1);
    let byte = this.#byte();
    let tag = byte & 0x7f;
    for (let shift = 7; byte >= 0x80; shift += 7) {
      byte = this.#byte();
      if (shift === 28 && byte > 0x0f) throw malformed("a tag is larger than 32 bits");
      tag |= (byte & 0x7f) << shift;
    }
    if (tag >>> 3 === 0) throw malformed("a field has the number 0");
    return tag >>> 0;
  }

  #varint32(): number {
    let byte = this.#byte();
    if (byte < 0x80) return byte;
    let value = byte & 0x7f;
    for (let shift = 7; shift < 35; shift += 7) {
      byte = this.#byte();
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value >>> 0;
    }
    for (let count = 5; count < 10; count++) {
      if (this.#byte() < 0x80) return value >>> 0;
    }
    throw malformed("a varint is longer than 10 bytes");
  }
}

/**
 * Appends `values`, doubling the capacity. A peer may send each value separately, and copying every time would be
 * quadratic.
 */
function appended(before: Uint32Array, values: Uint32Array): Uint32Array {
  const length = before.length + values.length;
  const bytes = length * Uint32Array.BYTES_PER_ELEMENT;
  const hasCapacity = before.buffer.byteLength >= bytes;
  const all = new Uint32Array(hasCapacity ? before.buffer : new ArrayBuffer(2 * bytes), 0, length);
  if (!hasCapacity) all.set(before);
  all.set(values, before.length);
  return all;
}

/** Creates the MALFORMED_REQUEST error that all decoders throw. */
export function malformed(reason: string): KQueueyError {
  return new KQueueyError("MALFORMED_REQUEST", `malformed protobuf message: ${reason}`);
}

/** Creates the error for a request that exceeds `limit`, such as "65536 fields", and is therefore not decoded. */
export function requestTooComplex(limit: string): KQueueyError {
  const entriesMax = RELAXED_LIMITS.batchEntries.max;
  return new KQueueyError(
    "BATCH_TOO_LARGE",
    `the request has more than ${limit}. Split it into batches of at most ${entriesMax} entries`,
    { details: { entriesMax } },
  );
}

/** Decodes a range of `bytes`. Throws MALFORMED_REQUEST unless it is UTF-8. */
export function decodeUtf8(bytes: Uint8Array, start: number, end: number): string {
  if (end - start <= ASCII_LOOP_MAX) {
    let text = "";
    let at = start;
    for (; at < end && (bytes[at] ?? 0) < 0x80; at++) text += String.fromCharCode(bytes[at] ?? 0);
    if (at === end) return text;
  }
  try {
    return decoder.decode(bytes.subarray(start, end));
  } catch {
    throw malformed("a string is not UTF-8");
  }
}
