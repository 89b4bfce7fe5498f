/**
 * Adds the metadata column of a packed send to its content checksum. A request id covers the messages and not their
 * encoding, and stored request ids have checksums of both, so the checksum must equal that of `contentOfMessages`.
 * That function checksums a JSON text, which this file writes without creating an object or a string:
 *
 *     [[null,null,null,["name","type",CRC of the value],…],…]
 */
import { type Crc32, encodeUtf8 } from "@kqueuey/base";
import { MetadataReader, type PackedColumn } from "@kqueuey/contract";

/** The text "null" as a little-endian word. */
const NULL = 0x6c6c_756e;
const OPEN = 0x5b;
const CLOSE = 0x5d;
const COMMA = 0x2c;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;
/** The JSON form of each byte up to the backslash. No higher byte needs an escape. */
const ESCAPED = Array.from({ length: BACKSLASH + 1 }, (_, byte) =>
  encodeUtf8(JSON.stringify(String.fromCharCode(byte)).slice(1, -1)),
);
/** Up to this length, a loop computes a CRC faster than a call into native code does. */
const SHORT_VALUE_BYTES = 96;
/** Four tables for the slicing-by-4 algorithm. Table n has the CRC of each byte followed by n zero bytes. */
const CRC_TABLES = Int32Array.from({ length: 4 * 256 }, (_, index) => {
  let crc = index & 0xff;
  for (let bits = 8 + 8 * (index >>> 8); bits > 0; bits--)
    crc = (crc >>> 1) ^ (crc & 1 ? 0xedb8_8320 : 0);
  return crc;
});
/** The two decimal digits of each number below 100, in little-endian order. */
const DIGIT_PAIRS = Uint16Array.from(
  { length: 100 },
  (_, number) => 0x3030 + Math.floor(number / 10) + ((number % 10) << 8),
);
/** The length of String, Number and Binary. Only a longer type has a label, which may need escapes. */
const BASE_TYPE_BYTES = 6;
/** The text is checksummed in pieces of about this size. The text of one valid message is smaller than a piece. */
const PIECE_BYTES = 32_768;
const text = new Uint8Array(2 * PIECE_BYTES);
const textView = new DataView(text.buffer);

/** Continues the checksum `seed` of the bodies with validated metadata. Trace headers are not part of the content. */
export function contentOfMetadata(
  { bytes, lengths }: PackedColumn,
  crc: Crc32,
  seed: number,
): number {
  const reader = new MetadataReader(bytes);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let content = seed;
  let attributes = 0;
  let at = 0;
  for (let index = 0; index < lengths.length; index++) {
    attributes += reader.nextItem(lengths[index] ?? 0);
    text[at++] = index === 0 ? OPEN : COMMA;
    for (let field = 0; field < 3; field++, at += 5) {
      text[at] = field === 0 ? OPEN : COMMA;
      textView.setInt32(at + 1, NULL, true);
    }
    while (reader.nextAttribute()) {
      text[at++] = COMMA;
      text[at++] = OPEN;
      const { typeStart, typeEnd } = reader;
      at = writeUnescaped(at, view, reader.nameStart, reader.nameEnd);
      at =
        typeEnd - typeStart === BASE_TYPE_BYTES
          ? writeUnescaped(at, view, typeStart, typeEnd)
          : writeString(at, bytes, typeStart, typeEnd);
      at = writeNumber(at, crcOfValue(reader, view, crc));
      text[at++] = CLOSE;
    }
    text[at++] = CLOSE;
    if (at >= PIECE_BYTES) {
      content = crc(text.subarray(0, at), content);
      at = 0;
    }
  }
  text[at++] = CLOSE;
  return attributes === 0 ? seed : crc(text.subarray(0, at), content);
}

/** Writes a JSON string and a comma at `from`, and returns the offset after them. */
function writeString(from: number, bytes: Uint8Array, start: number, end: number): number {
  let at = from;
  text[at++] = QUOTE;
  for (let i = start; i < end; i++) {
    const byte = bytes[i] ?? 0;
    if (byte > QUOTE && byte !== BACKSLASH) text[at++] = byte;
    else for (const escaped of ESCAPED[byte] ?? []) text[at++] = escaped;
  }
  text[at++] = QUOTE;
  text[at++] = COMMA;
  return at;
}

/**
 * Like `writeString`, for a valid name or type that needs no escapes. It copies two bytes at a time, and may read one
 * byte too many, which is the length of the next field.
 */
function writeUnescaped(from: number, view: DataView, start: number, end: number): number {
  text[from] = QUOTE;
  for (let i = start, at = from + 1; i < end; i += 2, at += 2)
    textView.setUint16(at, view.getUint16(i, true), true);
  const after = from + 1 + end - start;
  textView.setUint16(after, QUOTE | (COMMA << 8), true);
  return after + 2;
}

/** Writes 32 bits as an unsigned decimal number at `from`, and returns the offset after it. */
function writeNumber(from: number, bits: number): number {
  let rest = bits >>> 0;
  let end = from + 10;
  for (let least = 1e9; rest < least && least > 1; least /= 10) end -= 1;
  let at = end - 2;
  for (; at >= from; at -= 2) {
    const higher = (rest / 100) >>> 0;
    textView.setUint16(at, DIGIT_PAIRS[(rest - Math.imul(higher, 100)) | 0] ?? 0, true);
    rest = higher;
  }
  if (at === from - 1) text[from] = 0x30 + rest;
  return end;
}

/** Returns the CRC as a signed integer, which V8 passes between functions without allocating. */
function crcOfValue(reader: MetadataReader, view: DataView, crc: Crc32): number {
  const { bytes, valueStart, valueEnd } = reader;
  if (valueEnd - valueStart > SHORT_VALUE_BYTES)
    return crc(bytes.subarray(valueStart, valueEnd)) | 0;
  let state = -1;
  let at = valueStart;
  for (; at + 4 <= valueEnd; at += 4) {
    const word = state ^ view.getInt32(at, true);
    state =
      (CRC_TABLES[768 + (word & 0xff)] ?? 0) ^
      (CRC_TABLES[512 + ((word >>> 8) & 0xff)] ?? 0) ^
      (CRC_TABLES[256 + ((word >>> 16) & 0xff)] ?? 0) ^
      (CRC_TABLES[word >>> 24] ?? 0);
  }
  for (; at < valueEnd; at++)
    state = (CRC_TABLES[(state ^ (bytes[at] ?? 0)) & 0xff] ?? 0) ^ (state >>> 8);
  return ~state;
}
