/**
 * Validates the metadata column of a packed send. A scan accepts the usual items without decoding them. Any
 * other item is decoded and passed to `validateMessage`, which alone decides that a message is invalid.
 */
import { isAscii, isUtf8 } from "node:buffer";
import { encodeUtf8 } from "@kqueuey/base";
import {
  ATTRIBUTE_NAME,
  type Limits,
  MetadataReader,
  NUMBER_BYTES_MAX,
  type PackedColumn,
} from "@kqueuey/contract";
import { TRACE_HEADER_LENGTH_MAX, validateMessage } from "./message-validation.ts";

const STRING = encodeUtf8("String");
const NUMBER = encodeUtf8("Number");
const BINARY = encodeUtf8("Binary");
const USUAL_NAME_BYTES_MAX = 128;
const IS_NAME_BYTE = Uint8Array.from({ length: 256 }, (_, byte) =>
  Number(ATTRIBUTE_NAME.test(String.fromCharCode(byte))),
);
const VALID_BODY = Uint8Array.of(1);

/** Returns whether the metadata of every message is valid. Throws MALFORMED_REQUEST if an item cannot be decoded. */
export function isValidMetadata({ bytes, lengths }: PackedColumn, limits: Limits): boolean {
  const reader = new MetadataReader(bytes);
  const nameHashes = new Int32Array(limits.attributesPerMessage.max);
  // One native scan of the column usually makes the scans of trace headers and values unnecessary.
  const isAllAscii = isAscii(bytes);
  let start = 0;
  for (const length of lengths) {
    if (
      reader.nextItem(length) > nameHashes.length ||
      !isUsualItem(reader, nameHashes, isAllAscii)
    ) {
      const metadata = new MetadataReader(bytes, start).decodeItem(length);
      if (validateMessage({ body: VALID_BODY, ...metadata }, limits) !== undefined) return false;
    }
    start += length;
  }
  return true;
}

/** `nameHashes` is scratch space. Names with different hashes are certainly distinct. */
function isUsualItem(reader: MetadataReader, nameHashes: Int32Array, isAllAscii: boolean): boolean {
  const { bytes, traceStart, traceEnd } = reader;
  if (traceEnd - traceStart > TRACE_HEADER_LENGTH_MAX) return false;
  if (!isAllAscii && !isText(bytes, traceStart, traceEnd)) return false;
  for (let count = 0; reader.nextAttribute(); count++) {
    const hash = hashOfUsualName(reader);
    if (hash === 0 || !isUsualValue(reader, isAllAscii)) return false;
    for (let i = 0; i < count; i++) if (nameHashes[i] === hash) return false;
    nameHashes[count] = hash;
  }
  return true;
}

/** Returns 0 for a name that is empty, long or has an invalid character. */
function hashOfUsualName({ bytes, nameStart, nameEnd }: MetadataReader): number {
  if (nameEnd - nameStart > USUAL_NAME_BYTES_MAX) return 0;
  let hash = 0;
  for (let at = nameStart; at < nameEnd; at++) {
    const byte = bytes[at] ?? 0;
    if (IS_NAME_BYTE[byte] === 0) return 0;
    hash = (Math.imul(hash, 131) + byte) | 0;
  }
  return hash;
}

/** Accepts strings, binary values and unsigned integers whose types have no label. */
function isUsualValue(reader: MetadataReader, isAllAscii: boolean): boolean {
  const { bytes, valueStart, valueEnd } = reader;
  if (valueStart === valueEnd) return false;
  if (hasType(reader, STRING)) return isAllAscii || isText(bytes, valueStart, valueEnd);
  if (!hasType(reader, NUMBER)) return hasType(reader, BINARY);
  for (let at = valueStart; at < valueEnd; at++) {
    const digit = (bytes[at] ?? 0) - 0x30;
    if (digit < 0 || digit > 9) return false;
  }
  return valueEnd - valueStart <= NUMBER_BYTES_MAX;
}

function hasType({ bytes, typeStart, typeEnd }: MetadataReader, type: Uint8Array): boolean {
  if (typeEnd - typeStart !== type.length) return false;
  for (let i = 0; i < type.length; i++) if (bytes[typeStart + i] !== type[i]) return false;
  return true;
}

function isText(bytes: Uint8Array, start: number, end: number): boolean {
  let bits = 0;
  for (let at = start; at < end; at++) bits |= bytes[at] ?? 0;
  return bits < 0x80 || isUtf8(bytes.subarray(start, end));
}
