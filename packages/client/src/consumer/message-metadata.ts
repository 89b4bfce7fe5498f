/** Decodes the attributes and the trace header of a received message to the form that the application sees. */
import { type HotAttribute, isBinaryType, MetadataReader } from "@kqueuey/contract";

/** Attribute values by name. */
export type AttributeRecord = Record<string, string | Uint8Array>;

/** The decoded metadata of a message whose attributes are all text. */
export interface TextMetadata {
  readonly attributes: Record<string, string>;
  readonly traceHeader: string | undefined;
}

const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });
/** A slice of a string keeps the whole string alive, so only short items are decoded as one string. */
const TEXT_ITEM_BYTES_MAX = 512;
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

/**
 * Decodes an item of a metadata column with one call into native code, instead of one for each field. Returns undefined
 * unless the item is short and has only ASCII text.
 */
export function decodeTextMetadata(
  column: Uint8Array,
  start: number,
  length: number,
): TextMetadata | undefined {
  if (length > TEXT_ITEM_BYTES_MAX || !Buffer.isBuffer(column)) return undefined;
  const text = column.toString(undefined, start, start + length);
  // If each byte has become one character, the offsets of the fields also apply to the text.
  if (text.length !== length) return undefined;
  const reader = new MetadataReader(column, start);
  reader.nextItem(length);
  const attributes: Record<string, string> = {};
  for (let position = 0; reader.nextAttribute(); position++) {
    let name = recentNames[position];
    if (name === undefined || !hasName(reader, name)) {
      name = text.slice(reader.nameStart - start, reader.nameEnd - start);
      if (name in Object.prototype) return undefined;
      recentNames[position] = name;
    }
    if (column[reader.typeStart] === BINARY_INITIAL) return undefined;
    attributes[name] = text.slice(reader.valueStart - start, reader.valueEnd - start);
  }
  const { traceStart, traceEnd } = reader;
  const traceHeader = traceEnd === 0 ? undefined : text.slice(traceStart - start, traceEnd - start);
  return { attributes, traceHeader };
}

function hasName({ bytes, nameStart, nameEnd }: MetadataReader, name: string): boolean {
  if (nameEnd - nameStart !== name.length) return false;
  for (let i = 0; i < name.length; i++)
    if (bytes[nameStart + i] !== name.charCodeAt(i)) return false;
  return true;
}
