/** Decodes the attributes and the trace header of a received message to the form that the application sees. */
import { Buffer } from "node:buffer";
import { type HotAttribute, isBinaryType, MetadataReader } from "@kqueuey/contract";

/** Attribute values by name. */
export type AttributeRecord = Record<string, string | Uint8Array>;

/** The decoded metadata of a message whose attributes are all text. */
export interface TextMetadata {
  readonly attributes: Record<string, string>;
  readonly traceHeader: string | undefined;
}

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });
/** The most bytes that are decoded as one string. A slice that the application retains keeps that string alive. */
const TEXT_BYTES_MAX = 512;
/** No other attribute type starts with the first letter of "Binary". */
const BINARY_INITIAL = 0x42;
/** The latest attribute name at each position. V8 must look up every new string that is used as a property name. */
const recentNames: string[] = [];

/** Decodes attributes of any type. Binary values pass through `isolate`. */
export function attributeRecordOf(
  attributes: readonly HotAttribute[],
  isolate: (value: Uint8Array) => Uint8Array,
): AttributeRecord {
  // `Object.fromEntries` is safe for an attribute named `__proto__`, unlike assignment.
  return Object.fromEntries(
    attributes.map(({ name, type, value }) => [
      name,
      isBinaryType(type) ? isolate(value) : utf8.decode(value),
    ]),
  );
}

/** Decodes the items of one metadata column, with one call into native code for several items instead of each field. */
export class TextMetadataDecoder {
  readonly #column: Buffer;
  /** A part of the column with one character for each byte, so that the offsets of the fields also apply to it. */
  #text = "";
  #textStart = 0;
  /** False once the column is known to have text that is not ASCII. */
  #readsAhead = true;

  constructor({ buffer, byteOffset, length }: Uint8Array) {
    this.#column = Buffer.from(buffer, byteOffset, length);
  }

  /** Returns undefined unless the item at `start` is short and has only ASCII text. */
  decode(start: number, length: number): TextMetadata | undefined {
    if (length > TEXT_BYTES_MAX || !this.#cover(start, start + length)) return undefined;
    const text = this.#text;
    const base = this.#textStart;
    const reader = new MetadataReader(this.#column, start);
    reader.nextItem(length);
    const attributes: Record<string, string> = {};
    for (let position = 0; reader.nextAttribute(); position++) {
      let name = recentNames[position];
      if (name === undefined || !hasName(reader, name)) {
        name = text.slice(reader.nameStart - base, reader.nameEnd - base);
        if (name in Object.prototype) return undefined;
        recentNames[position] = name;
      }
      if (this.#column[reader.typeStart] === BINARY_INITIAL) return undefined;
      attributes[name] = text.slice(reader.valueStart - base, reader.valueEnd - base);
    }
    const { traceStart, traceEnd } = reader;
    const traceHeader = traceEnd === 0 ? undefined : text.slice(traceStart - base, traceEnd - base);
    return { attributes, traceHeader };
  }

  /** Makes `#text` include the given range. Returns false if a character in the range has several bytes. */
  #cover(start: number, end: number): boolean {
    if (start >= this.#textStart && end <= this.#textStart + this.#text.length) return true;
    this.#readsAhead &&= this.#read(start, Math.min(start + TEXT_BYTES_MAX, this.#column.length));
    return this.#readsAhead || this.#read(start, end);
  }

  #read(start: number, end: number): boolean {
    const text = this.#column.toString(undefined, start, end);
    if (text.length !== end - start) return false;
    this.#text = text;
    this.#textStart = start;
    return true;
  }
}

function hasName({ bytes, nameStart, nameEnd }: MetadataReader, name: string): boolean {
  if (nameEnd - nameStart !== name.length) return false;
  for (let i = 0; i < name.length; i++)
    if (bytes[nameStart + i] !== name.charCodeAt(i)) return false;
  return true;
}
