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

const TRACE = 1;
/** The format's limit, which is above the number of attributes that a send accepts. */
const ATTRIBUTES_MAX = 64;
/** The flags of an item as text. */
const UNTRACED = String.fromCharCode(0);
const TRACED = String.fromCharCode(TRACE);
/** The number of items that are encoded as one string. It bounds the work that is wasted if they are not ASCII. */
const TEXT_ITEMS_MAX = 32;
const RECENT_KEYS_MAX = 256;
/** The results of `keyAsText` by attribute name. Most applications use only a few names. */
const recentKeys = new Map<string, { readonly type: string; readonly text: string }>();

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

/** Writes the item of each message, which must have at most 64 attributes. Returns the items' lengths. */
export function encodeMetadataItems(
  writer: WireWriter,
  messages: readonly MetadataInput[],
): Uint32Array {
  const lengths = new Uint32Array(messages.length);
  let done = 0;
  // Native code copies one long string much faster than a loop copies its parts.
  for (; done < messages.length; done += TEXT_ITEMS_MAX) {
    const text = itemsAsText(messages, done, lengths);
    if (text === undefined || !writer.tryAscii(text)) break;
  }
  for (; done < messages.length; done++) {
    const start = writer.length;
    encodeItem(writer, messages[done] ?? {});
    lengths[done] = writer.length - start;
  }
  return lengths;
}

/**
 * Returns up to `TEXT_ITEMS_MAX` items, starting at `from`, with one character for each byte, and stores their lengths.
 * Both are correct only if the text is ASCII. Returns undefined if a value is binary or long.
 */
function itemsAsText(
  messages: readonly MetadataInput[],
  from: number,
  lengths: Uint32Array,
): string | undefined {
  const end = Math.min(messages.length, from + TEXT_ITEMS_MAX);
  let text = "";
  for (let at = from; at < end; at++) {
    const { attributes = [], traceHeader } = messages[at] ?? {};
    if (attributes.length === 0 && traceHeader === undefined) continue;
    const start = text.length;
    text =
      traceHeader === undefined
        ? text + UNTRACED
        : text + TRACED + lengthAsText(traceHeader) + traceHeader;
    text += String.fromCharCode(attributes.length);
    for (const { name, type, value } of attributes) {
      if (typeof value !== "string" || value.length >= 0x80) return undefined;
      text = text + keyAsText(name, type) + lengthAsText(value) + value;
    }
    lengths[at] = text.length - start;
  }
  return text;
}

/** Returns the blobs of an attribute's name and type as text. */
function keyAsText(name: string, type: string): string {
  const recent = recentKeys.get(name);
  if (recent?.type === type) return recent.text;
  const storedType = type === "" ? "String" : type;
  // Unlike concatenation, `join` creates a flat string, which is copied in one step.
  const text = [lengthAsText(name), name, lengthAsText(storedType), storedType].join("");
  if (recentKeys.size >= RECENT_KEYS_MAX) recentKeys.clear();
  recentKeys.set(name, { type, text });
  return text;
}

/** A length that needs more than one byte becomes a character that is not ASCII. */
function lengthAsText(field: string): string {
  return String.fromCharCode(Math.min(field.length, 0x80));
}

function encodeItem(writer: WireWriter, message: MetadataInput): void {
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
