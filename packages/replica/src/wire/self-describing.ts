/**
 * A self-describing encoding of plain data. It carries the names of the fields, so a decoder needs no schema and a new
 * field needs no change here. Unlike JSON, it has byte arrays, escapes no text and writes each name only once. A reply
 * with thousands of rows is therefore about as large as in a positional format, and still fits into a frame.
 *
 *     value  = u8 type · [varint | text | blob | varint count · value... | varint count · (name · value)...]
 *     name   = varint index among the names so far · [text, if the index is the number of those names]
 */
import type { ByteReader, ByteWriter } from "@kqueuey/base";

/** Is `T` if the encoding preserves it. A value with a `Map`, a typed array or a function is not assignable to it. */
export type PlainData<T> = T extends undefined | boolean | number | string | Uint8Array
  ? T
  : T extends null | bigint | symbol | ((...parameters: never[]) => unknown)
    ? never
    : { readonly [Name in keyof T]: PlainData<T[Name]> };

const TYPE = {
  undefined: 0,
  false: 1,
  true: 2,
  unsigned: 3,
  /** Any other number, as text. */
  decimal: 4,
  text: 5,
  bytes: 6,
  list: 7,
  record: 8,
} as const;

/** A value that is nested more deeply is malformed. The limit bounds the recursion of the decoder. */
const DEPTH_MAX = 16;

/** Encodes a value with all its enumerable properties. */
export function writePlainData<T>(writer: ByteWriter, value: T & PlainData<T>): void {
  writeValue(writer, value, new Map());
}

/** Decodes a value, which shares no memory with the input. It is valid only if `reader.ok` is still true. */
export function readPlainData(reader: ByteReader): unknown {
  return readValue(reader, [], 0);
}

function writeValue(writer: ByteWriter, value: unknown, names: Map<string, number>): void {
  if (typeof value === "number") {
    const isUnsigned = Number.isSafeInteger(value) && value >= 0;
    writer.u8(isUnsigned ? TYPE.unsigned : TYPE.decimal);
    if (isUnsigned) writer.varint(value);
    else writer.text(String(value));
  } else if (typeof value === "string") {
    writer.u8(TYPE.text);
    writer.text(value);
  } else if (typeof value === "boolean") writer.u8(value ? TYPE.true : TYPE.false);
  else if (value instanceof Uint8Array) {
    writer.u8(TYPE.bytes);
    writer.blob(value);
  } else if (Array.isArray(value)) {
    writer.u8(TYPE.list);
    writer.varint(value.length);
    for (const item of value) writeValue(writer, item, names);
  } else if (typeof value === "object" && value !== null) writeRecord(writer, value, names);
  else writer.u8(TYPE.undefined);
}

function writeRecord(writer: ByteWriter, record: object, names: Map<string, number>): void {
  const fields = Object.entries(record);
  writer.u8(TYPE.record);
  writer.varint(fields.length);
  for (const [name, value] of fields) {
    const index = names.get(name);
    writer.varint(index ?? names.size);
    if (index === undefined) {
      names.set(name, names.size);
      writer.text(name);
    }
    writeValue(writer, value, names);
  }
}

function readValue(reader: ByteReader, names: string[], depth: number): unknown {
  if (depth > DEPTH_MAX) reader.fail();
  switch (reader.u8()) {
    case TYPE.undefined:
      return undefined;
    case TYPE.false:
      return false;
    case TYPE.true:
      return true;
    case TYPE.unsigned:
      return reader.varint();
    case TYPE.decimal:
      // The addition turns -0 into 0, as the encoder does.
      return Number(reader.text()) + 0;
    case TYPE.text:
      return reader.text();
    case TYPE.bytes:
      return new Uint8Array(reader.blob());
    case TYPE.list: {
      const items: unknown[] = [];
      for (let left = reader.varint(); left > 0 && reader.ok; left--)
        items.push(readValue(reader, names, depth + 1));
      return items;
    }
    case TYPE.record:
      return readRecord(reader, names, depth + 1);
    default:
      reader.fail();
      return undefined;
  }
}

function readRecord(reader: ByteReader, names: string[], depth: number): object {
  const record: Record<string, unknown> = {};
  for (let left = reader.varint(); left > 0 && reader.ok; left--) {
    const index = reader.varint();
    if (index === names.length) names.push(reader.text());
    const name = names[index];
    // An assignment to `__proto__` would replace the record's prototype.
    if (name === undefined || name === "__proto__") reader.fail();
    else record[name] = readValue(reader, names, depth);
  }
  return record;
}
