/**
 * The metadata column of packed sends and receives. It has one item per message, with the message's trace header and
 * attributes. The item of a message that has neither is empty. Any other item is encoded as in a stored message, so a
 * node copies it without converting it:
 *
 *     u8 flags: bit 0, trace header
 *     [blob trace header] · u8 attribute count · for each attribute (blob name, blob type, blob value)
 *
 * A blob is its length, as a varint of the shortest form, followed by its bytes.
 */
import { type HotAttribute, type HotAttributeInput, isBinaryType } from "./attributes.ts";
import { decodeUtf8, malformed } from "./reader.ts";
import type { WireWriter } from "./writer.ts";

/** The first protocol version with the metadata column. An earlier node would ignore the column of a send. */
export const METADATA_PROTOCOL_VERSION = 17;

const TRACE = 1;
/** The format's limit, which is above the number of attributes that a send accepts. */
const ATTRIBUTES_MAX = 64;

/** Concatenated values of varying length. `lengths` add up to the length of `bytes`. */
export interface PackedColumn {
  readonly bytes: Uint8Array;
  readonly lengths: Uint32Array;
}

/** The metadata of a message to encode. */
export interface MetadataInput {
  readonly attributes?: readonly HotAttributeInput[] | undefined;
  readonly traceHeader?: string | undefined;
}

/** Writes the item of one message, which must have at most 64 attributes. */
export function encodeMetadata(writer: WireWriter, message: MetadataInput): void {
  const { attributes, traceHeader } = message;
  const count = attributes?.length ?? 0;
  if (count === 0 && traceHeader === undefined) return;
  writer.u8(traceHeader === undefined ? 0 : TRACE);
  if (traceHeader !== undefined) writer.blob(traceHeader);
  writer.u8(count);
  if (attributes === undefined) return;
  for (const { name, type, value } of attributes) {
    writer.blob(name);
    writer.blob(type === "" ? "String" : type);
    writer.blob(value);
  }
}

/**
 * Locates the fields of consecutive items without allocating. Its public fields are offsets into `bytes`. Every method
 * throws MALFORMED_REQUEST for invalid input.
 */
export class MetadataReader {
  readonly bytes: Uint8Array;
  /** Both are 0 if the current item has no trace header. */
  traceStart = 0;
  traceEnd = 0;
  /** The fields of the current attribute. */
  nameStart = 0;
  nameEnd = 0;
  typeStart = 0;
  typeEnd = 0;
  valueStart = 0;
  valueEnd = 0;
  #at = 0;
  #end: number;
  #attributesLeft = 0;

  /** `start` is the offset of the first item to read. */
  constructor(bytes: Uint8Array, start = 0) {
    this.bytes = bytes;
    this.#end = start;
  }

  /** Moves to the next item, which has `length` bytes, and returns its number of attributes. */
  nextItem(length: number): number {
    this.#at = this.#end;
    this.#end += length;
    const flags = length === 0 ? 0 : this.#byte();
    if (flags > TRACE) throw malformed("a metadata item has unknown flags");
    this.traceStart = flags === TRACE ? this.#skipBlob() : 0;
    this.traceEnd = flags === TRACE ? this.#at : 0;
    this.#attributesLeft = length === 0 ? 0 : this.#byte();
    if (this.#attributesLeft > ATTRIBUTES_MAX)
      throw malformed(`a metadata item has more than ${ATTRIBUTES_MAX} attributes`);
    return this.#attributesLeft;
  }

  /** Moves to the next attribute of the current item. Returns false after the last one. */
  nextAttribute(): boolean {
    if (this.#attributesLeft === 0) {
      if (this.#at < this.#end) throw malformed("a metadata item has bytes after its attributes");
      return false;
    }
    this.#attributesLeft -= 1;
    this.nameStart = this.#skipBlob();
    this.nameEnd = this.#at;
    this.typeStart = this.#skipBlob();
    this.typeEnd = this.#at;
    this.valueStart = this.#skipBlob();
    this.valueEnd = this.#at;
    return true;
  }

  /** Decodes the trace header of the current item. */
  traceHeader(): string | undefined {
    return this.traceEnd === 0 ? undefined : decodeUtf8(this.bytes, this.traceStart, this.traceEnd);
  }

  /** Decodes the remaining attributes of the current item. Their values share the column's memory. */
  attributes(): HotAttribute[] {
    const { bytes } = this;
    const attributes: HotAttribute[] = [];
    while (this.nextAttribute()) {
      attributes.push({
        name: decodeUtf8(bytes, this.nameStart, this.nameEnd),
        type: decodeUtf8(bytes, this.typeStart, this.typeEnd),
        value: bytes.subarray(this.valueStart, this.valueEnd),
      });
    }
    return attributes;
  }

  /** Decodes the next item of a send, in which every value that is not binary must be UTF-8. */
  decodeItem(length: number): { attributes: HotAttribute[]; traceHeader?: string } {
    this.nextItem(length);
    const traceHeader = this.traceHeader();
    const attributes = this.attributes();
    for (const { type, value } of attributes)
      if (!isBinaryType(type)) decodeUtf8(value, 0, value.length);
    return traceHeader === undefined ? { attributes } : { attributes, traceHeader };
  }

  /** Skips a blob and returns the offset of its content. */
  #skipBlob(): number {
    const first = this.#byte();
    const length = first < 0x80 ? first : this.#longLength(first);
    const start = this.#at;
    if (length > this.#end - start) throw malformed("a metadata item ends inside a field");
    this.#at = start + length;
    return start;
  }

  #longLength(first: number): number {
    let length = first & 0x7f;
    for (let shift = 7; shift < 28; shift += 7) {
      const byte = this.#byte();
      if (byte === 0) break;
      length |= (byte & 0x7f) << shift;
      if (byte < 0x80) return length;
    }
    throw malformed("a length in a metadata item is too large or is not in its shortest form");
  }

  #byte(): number {
    if (this.#at >= this.#end) throw malformed("a metadata item ends inside a field");
    return this.bytes[this.#at++] ?? 0;
  }
}
