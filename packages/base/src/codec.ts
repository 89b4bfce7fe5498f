/**
 * Combinators that declare a binary format once and derive its encoder and its decoder. Fields are encoded in the order
 * in which they are declared, so reordering them changes the format.
 *
 * A declared codec is several times slower than direct calls to `ByteReader` and `ByteWriter`. Use it for infrequent
 * messages and records, and not for Raft messages, frames, sends, receives, acknowledgements or index pages.
 */
import { assert } from "./assert.ts";
import { ByteReader, ByteWriter } from "./bytes.ts";

/** The encoder and the decoder of a value. */
export interface Codec<T> {
  readonly write: (writer: ByteWriter, value: T) => void;
  /** Never throws. Malformed input fails the reader, and the result is valid only if `reader.ok` is still true. */
  readonly read: (reader: ByteReader) => T | undefined;
}

/** A codec for every property of `T`, in the order of encoding. */
export type FieldCodecs<T> = { readonly [Name in keyof Required<T>]: Codec<T[Name]> };

/** The tag byte and the fields of every member of a discriminated union. */
export type Variants<T extends { readonly kind: string }> = {
  readonly [Kind in T["kind"]]: readonly [
    tag: number,
    fields: FieldCodecs<Omit<MemberOf<T, Kind>, "kind">>,
  ];
};

/** Unlike `Extract`, this also finds a member that has several kinds. */
type MemberOf<T, Kind> = T extends { readonly kind: infer Kinds }
  ? Kind extends Kinds
    ? T
    : never
  : never;

/** The result with which the decoding function of `mapped` rejects a value. */
export const MALFORMED: unique symbol = Symbol("malformed");

/** Encodes `value` into a new buffer. */
export function encodeWith<T>(codec: Codec<T>, value: T): Uint8Array {
  const writer = new ByteWriter();
  codec.write(writer, value);
  return writer.take();
}

/** Decodes one value. Returns undefined if the bytes are malformed or if any are left over. */
export function decodeWith<T>(codec: Codec<T>, bytes: Uint8Array): T | undefined {
  const reader = new ByteReader(bytes);
  const value = codec.read(reader);
  return reader.ok && reader.remaining === 0 ? value : undefined;
}

/** An unsigned integer in 1 byte. */
export const u8: Codec<number> = {
  write: (writer, value) => writer.u8(value),
  read: (reader) => reader.u8(),
};

/** An unsigned integer in 2 bytes. */
export const u16: Codec<number> = {
  write: (writer, value) => writer.u16(value),
  read: (reader) => reader.u16(),
};

/** An unsigned integer in 4 bytes. */
export const u32: Codec<number> = {
  write: (writer, value) => writer.u32(value),
  read: (reader) => reader.u32(),
};

/** An unsigned integer in 6 bytes. */
export const u48: Codec<number> = {
  write: (writer, value) => writer.u48(value),
  read: (reader) => reader.u48(),
};

/** An unsigned safe integer in 8 bytes. */
export const u53: Codec<number> = {
  write: (writer, value) => writer.u53(value),
  read: (reader) => reader.u53(),
};

/** A varint length and that many bytes of UTF-8. */
export const text: Codec<string> = {
  write: (writer, value) => writer.text(value),
  read: (reader) => reader.text(),
};

/** A varint length and that many bytes, which share memory with the input. */
export const blob: Codec<Uint8Array> = {
  write: (writer, value) => writer.blob(value),
  read: (reader) => reader.blob(),
};

/** A byte that is 1 for true. Every other value decodes as false. */
export const bool: Codec<boolean> = {
  write: (writer, value) => writer.u8(value ? 1 : 0),
  read: (reader) => reader.u8() === 1,
};

/** `length` bytes, or by default all remaining bytes. They share memory with the input. */
export function raw(length?: number): Codec<Uint8Array> {
  return {
    write: (writer, value) => writer.raw(value),
    read: (reader) => reader.raw(length ?? reader.remaining),
  };
}

/** Copies the decoded bytes, so that a long-lived value does not retain the input's buffer. */
export function copied(bytes: Codec<Uint8Array>): Codec<Uint8Array> {
  return mapped(
    bytes,
    (shared): Uint8Array => new Uint8Array(shared),
    (value) => value,
  );
}

/** A value that is stored as another type. `decode` is called only with values that were read successfully. */
export function mapped<Stored, T>(
  stored: Codec<Stored>,
  decode: (stored: Stored) => T | typeof MALFORMED,
  encode: (value: T) => NoInfer<Stored>,
): Codec<T> {
  return {
    write: (writer, value) => stored.write(writer, encode(value)),
    read: (reader) => {
      const input = stored.read(reader);
      const value = wasRead(reader, input) ? decode(input) : MALFORMED;
      return value === MALFORMED ? reject(reader) : value;
    },
  };
}

/** An identifier for which 0 is malformed. `brand` must accept every other value of `integer`. */
export function nonZero<T extends number>(
  integer: Codec<number>,
  brand: (value: number) => T,
): Codec<T> {
  return mapped<number, T>(integer, (value) => (value === 0 ? MALFORMED : brand(value)), Number);
}

/** A positive number, or 0 in place of the value `absent`. */
export function zeroAs<Absent extends 0 | undefined, T extends number>(
  absent: Absent,
  integer: Codec<number>,
  brand: (value: number) => T,
): Codec<T | Absent> {
  return mapped<number, T | Absent>(
    integer,
    (value) => (value === 0 ? absent : brand(value)),
    (value) => value ?? 0,
  );
}

/** One of `values`, as a byte that holds its position counted from `first`. */
export function oneOf<const T>(values: readonly T[], first = 0): Codec<T> {
  return {
    write: (writer, value) => writer.u8(first + values.indexOf(value)),
    read: (reader) => {
      const at = reader.u8() - first;
      return at >= 0 && at < values.length ? values[at] : reject(reader);
    },
  };
}

/** A byte that is 0 if the value is absent, and otherwise is followed by the value. */
export function optional<T>(present: Codec<T>): Codec<T | undefined> {
  return {
    write: (writer, value) => {
      writer.u8(value === undefined ? 0 : 1);
      if (value !== undefined) present.write(writer, value);
    },
    read: (reader) => (reader.u8() === 0 ? undefined : present.read(reader)),
  };
}

/** A count and that many items, each of at least one byte. The decoder rejects a count above `countMax`. */
export function list<T>(
  count: Codec<number>,
  item: Codec<T>,
  countMax: number = Number.POSITIVE_INFINITY,
): Codec<readonly T[]> {
  return {
    write: (writer, values) => {
      count.write(writer, values.length);
      for (const value of values) item.write(writer, value);
    },
    read: (reader) => {
      const length = count.read(reader) ?? 0;
      if (length > countMax) return reject(reader);
      return readItems(reader, item, (done) => done < length);
    },
  };
}

/** Items of at least one byte each, without a count, up to the end of the input. */
export function repeated<T>(item: Codec<T>): Codec<readonly T[]> {
  return {
    write: (writer, values) => {
      for (const value of values) item.write(writer, value);
    },
    read: (reader) => readItems(reader, item, () => reader.remaining > 0),
  };
}

/** The properties of an object, one after another. */
export function struct<T>(fields: FieldCodecs<T>): Codec<T> {
  return objectCodec(fields, undefined);
}

/** A tag byte that selects a member of a discriminated union, followed by that member's fields. */
export function union<T extends { readonly kind: string }>(variants: Variants<T>): Codec<T> {
  const byKind = new Map<string, { readonly tag: number; readonly codec: Codec<T> }>();
  const byTag = new Map<number, Codec<T>>();
  for (const [kind, [tag, fields]] of Object.entries<readonly [number, object]>(variants)) {
    assert(tag === (tag & 0xff) && !byTag.has(tag), "the tags of a union must be distinct bytes");
    const codec = objectCodec<T>(fields, kind);
    byKind.set(kind, { tag, codec });
    byTag.set(tag, codec);
  }
  return {
    write: (writer, value) => {
      const variant = byKind.get(value.kind);
      assert(variant !== undefined, "the union has no variant of this kind");
      writer.u8(variant.tag);
      variant.codec.write(writer, value);
    },
    read: (reader) => byTag.get(reader.u8())?.read(reader) ?? reject(reader),
  };
}

/** Adapts a hand-written encoder and a decoder that returns undefined for malformed input. */
export function custom<T>(write: Codec<T>["write"], read: Codec<T>["read"]): Codec<T> {
  return { write, read: (reader) => read(reader) ?? reject(reader) };
}

function wasRead<T>(reader: ByteReader, _value: T | undefined): _value is T {
  return reader.ok;
}

function reject(reader: ByteReader): undefined {
  reader.fail();
  return undefined;
}

/** Stops at the first malformed item, so the size of the input bounds the work even if a count is corrupt. */
function readItems<T>(
  reader: ByteReader,
  item: Codec<T>,
  hasMore: (done: number) => boolean,
): T[] | undefined {
  const values: T[] = [];
  while (hasMore(values.length)) {
    const value = item.read(reader);
    if (!wasRead(reader, value)) return undefined;
    values.push(value);
  }
  return values;
}

/** The parameter types of `struct` and `union` ensure that `fields` and `kind` cover every property of `T`. */
function objectCodec<T>(fields: object, kind: string | undefined): Codec<T> {
  const entries: [string, Codec<unknown>][] = Object.entries(fields);
  const codec: Codec<Record<string, unknown>> = {
    write: (writer, value) => {
      for (const [name, field] of entries) field.write(writer, value[name]);
    },
    read: (reader) => {
      const value: Record<string, unknown> = kind === undefined ? {} : { kind };
      for (const [name, field] of entries) value[name] = field.read(reader);
      return reader.ok ? value : undefined;
    },
  };
  return codec as Codec<T>;
}
