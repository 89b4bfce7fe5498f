/**
 * Adds the metadata column of a packed send to its content checksum. A client repeats a packed send as individual
 * messages if the retry goes to a node of an earlier release, so the checksum must equal that of `contentOfMessages`.
 * That function checksums a JSON text, which this file writes without creating an object or a string:
 *
 *     [[null,null,null,["name","type",CRC of the value],…],…]
 */
import { type Crc32, encodeUtf8 } from "@kqueuey/base";
import { MetadataReader, type PackedColumn } from "@kqueuey/contract";

const MESSAGE_START = encodeUtf8("[null,null,null");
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
const CRC_TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte;
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb8_8320 : 0);
  return crc;
});
/** The text is checksummed in pieces of about this size. The text of one valid message is smaller than a piece. */
const PIECE_BYTES = 32_768;
const text = new Uint8Array(2 * PIECE_BYTES);

/** Continues the checksum `seed` of the bodies with validated metadata. Trace headers are not part of the content. */
export function contentOfMetadata(
  { bytes, lengths }: PackedColumn,
  crc: Crc32,
  seed: number,
): number {
  const reader = new MetadataReader(bytes);
  let content = seed;
  let attributes = 0;
  let at = 0;
  for (let index = 0; index < lengths.length; index++) {
    attributes += reader.nextItem(lengths[index] ?? 0);
    text[at++] = index === 0 ? OPEN : COMMA;
    text.set(MESSAGE_START, at);
    at += MESSAGE_START.length;
    while (reader.nextAttribute()) {
      text[at++] = COMMA;
      text[at++] = OPEN;
      at = writeString(at, bytes, reader.nameStart, reader.nameEnd);
      at = writeString(at, bytes, reader.typeStart, reader.typeEnd);
      at = writeNumber(at, crcOfValue(reader, crc));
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

/** Writes an unsigned 32-bit number in decimal at `from`, and returns the offset after it. */
function writeNumber(from: number, value: number): number {
  let end = from + 10;
  for (let least = 1e9; value < least && least > 1; least /= 10) end -= 1;
  let rest = value >>> 0;
  for (let at = end - 1; at >= from; at--) {
    text[at] = 0x30 + (rest % 10);
    rest = (rest / 10) >>> 0;
  }
  return end;
}

function crcOfValue({ bytes, valueStart, valueEnd }: MetadataReader, crc: Crc32): number {
  if (valueEnd - valueStart > SHORT_VALUE_BYTES) return crc(bytes.subarray(valueStart, valueEnd));
  let state = -1;
  for (let at = valueStart; at < valueEnd; at++)
    state = (CRC_TABLE[(state ^ (bytes[at] ?? 0)) & 0xff] ?? 0) ^ (state >>> 8);
  return ~state >>> 0;
}
