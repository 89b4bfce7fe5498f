/**
 * The on-disk format of a write group: the batch of records that the write-ahead log (WAL) writes with one disk
 * request. This layout is frozen: a new format must use another version number and keep the salt at the same offset.
 *
 *     4 KiB boundary | header 64 | directory: the records | data of its entries, in order | zeroes to 4 KiB
 *
 * The header has its own checksum and holds the directory's checksum, and the directory holds a checksum for each
 * entry's data. Every byte is checksummed once, and each entry can be verified on its own. The data is outside the
 * directory so that it can be written without being copied.
 *
 * Every header repeats the id of its segment file. A recycled file gets a new id, so its old write groups no longer
 * match. Every header also repeats the segment's salt, a random value drawn when the segment is first written, so that
 * a message body cannot be mistaken for a write group. All integers are little-endian.
 */
import { assert, type Crc32, type NewerFormat } from "@kqueuey/base";
import type { SegmentId } from "./types.ts";

/** Write groups are aligned to this size. */
export const BLOCK_BYTES = 4096;
/** Length of a write group's header. */
export const HEADER_BYTES = 64;
/** The format version that this program writes, and the newest that it reads. */
export const WAL_FORMAT_VERSION = 1;

const MAGIC = 0x4757514b;
const FLAG_HEAD = 1;
const CRC_AT = HEADER_BYTES - 4;

/** Two random 32-bit words. */
export interface SegmentSalt {
  readonly a: number;
  readonly b: number;
}

/** The decoded header of a write group. */
export interface GroupHeader {
  readonly segment: SegmentId;
  /** Length of the segment file. */
  readonly segmentBytes: number;
  /** True for the first write group of a segment, which repeats the state of all Raft groups. */
  readonly head: boolean;
  /** Write groups are numbered consecutively across segments, starting at 1. */
  readonly number: number;
  /** Every write group up to this number was durable before this write group was written. */
  readonly durableUpTo: number;
  readonly salt: SegmentSalt;
  readonly directoryBytes: number;
  readonly records: number;
  readonly dataBytes: number;
  readonly directoryCrc: number;
}

/** The result of decoding a header. `newer` is a valid header of an unknown, newer format. */
export type HeaderRead =
  | { readonly kind: "valid"; readonly header: GroupHeader }
  | { readonly kind: "newer"; readonly version: number; readonly salt: SegmentSalt }
  | { readonly kind: "none" };

/** Writes the header into the first 64 bytes of `into`. */
export function encodeHeader(header: GroupHeader, into: Uint8Array, crc32: Crc32): void {
  const view = new DataView(into.buffer, into.byteOffset, HEADER_BYTES);
  view.setUint32(0, MAGIC, true);
  view.setUint16(4, WAL_FORMAT_VERSION, true);
  view.setUint16(6, header.head ? FLAG_HEAD : 0, true);
  view.setUint32(8, header.segment, true);
  view.setUint32(12, header.segmentBytes, true);
  setU53(view, 16, header.number);
  setU53(view, 24, header.durableUpTo);
  view.setUint32(32, header.salt.a, true);
  view.setUint32(36, header.salt.b, true);
  view.setUint32(40, header.directoryBytes, true);
  view.setUint32(44, header.records, true);
  view.setUint32(48, header.dataBytes, true);
  view.setUint32(52, header.directoryCrc, true);
  view.setUint32(56, 0, true);
  view.setUint32(CRC_AT, crc32(into.subarray(0, CRC_AT)), true);
}

/** Decodes the first 64 bytes of `from`, which may hold arbitrary data. */
export function decodeHeader(from: Uint8Array, crc32: Crc32): HeaderRead {
  if (from.length < HEADER_BYTES) return NO_HEADER;
  const view = new DataView(from.buffer, from.byteOffset, HEADER_BYTES);
  if (view.getUint32(0, true) !== MAGIC) return NO_HEADER;
  if (view.getUint32(CRC_AT, true) !== crc32(from.subarray(0, CRC_AT))) return NO_HEADER;
  const version = view.getUint16(4, true);
  const salt = { a: view.getUint32(32, true), b: view.getUint32(36, true) };
  if (version > WAL_FORMAT_VERSION) return { kind: "newer", version, salt };
  const header: GroupHeader = {
    segment: view.getUint32(8, true) as SegmentId,
    segmentBytes: view.getUint32(12, true),
    head: (view.getUint16(6, true) & FLAG_HEAD) !== 0,
    number: getU53(view, 16),
    durableUpTo: getU53(view, 24),
    salt,
    directoryBytes: view.getUint32(40, true),
    records: view.getUint32(44, true),
    dataBytes: view.getUint32(48, true),
    directoryCrc: view.getUint32(52, true),
  };
  return plausible(header) ? { kind: "valid", header } : NO_HEADER;
}

/** Describes a WAL that has a newer format version. */
export function newerLog(found: number): NewerFormat {
  return { what: "the write-ahead log", found, supported: WAL_FORMAT_VERSION };
}

/** The size of a write group on disk, including padding. */
export function groupBytes(directoryBytes: number, dataBytes: number): number {
  return roundUp(HEADER_BYTES + directoryBytes + dataBytes);
}

/** Rounds up to a multiple of the block size. */
export function roundUp(bytes: number): number {
  return Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
}

/** Whether two salts are equal. */
export function sameSalt(a: SegmentSalt, b: SegmentSalt): boolean {
  return a.a === b.a && a.b === b.b;
}

const NO_HEADER: HeaderRead = { kind: "none" };

/** Range checks that keep later arithmetic safe. The checksum has already shown that the header is genuine. */
function plausible(header: GroupHeader): boolean {
  if (header.segment === 0 || header.number === 0 || header.durableUpTo >= header.number)
    return false;
  return groupBytes(header.directoryBytes, header.dataBytes) <= header.segmentBytes;
}

function setU53(view: DataView, at: number, value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, "u53 out of range");
  view.setUint32(at, value % 0x1_0000_0000, true);
  view.setUint32(at + 4, Math.floor(value / 0x1_0000_0000), true);
}

function getU53(view: DataView, at: number): number {
  return view.getUint32(at, true) + (view.getUint32(at + 4, true) & 0x1f_ffff) * 0x1_0000_0000;
}
