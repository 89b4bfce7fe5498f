/**
 * The 16-byte header of every file in a Raft group's store. It records the file's kind, format version, group and
 * number, so that a misplaced file or a newer format is detected.
 */
import { ByteReader, ByteWriter, type Crc32, type GroupId } from "@kqueuey/base";
import type { DecodeProblem } from "./store-result.ts";

/** Bytes of the header: magic u32, format u16, group u16, number u32, CRC-32 of those. */
export const FILE_HEADER_BYTES = 16;

/** Format version of all files in a group's directory. A file with a newer version is rejected. */
export const STORE_FORMAT = 1;

/** "KQPG", "KQBS", "KQMF", "KQSN", "KQCU": read as little-endian words. */
export const FILE_MAGIC = {
  pages: 0x4750514b,
  bodies: 0x5342514b,
  manifest: 0x464d514b,
  snapshot: 0x4e53514b,
  current: 0x5543514b,
} as const;

/** The kinds of file that start with this header. */
export type FileKind = keyof typeof FILE_MAGIC;

/** The fields of a header that identify a file. */
export interface FileIdentity {
  readonly kind: FileKind;
  readonly group: GroupId;
  readonly number: number;
}

/** Encodes the header of a file in the current format. */
export function encodeFileHeader(identity: FileIdentity, crc32: Crc32): Uint8Array {
  const writer = new ByteWriter(FILE_HEADER_BYTES);
  writer.u32(FILE_MAGIC[identity.kind]);
  writer.u16(STORE_FORMAT);
  writer.u16(identity.group);
  writer.u32(identity.number);
  writer.u32(crc32(writer.view()));
  return writer.take();
}

/** Returns the problem with a header, or undefined if it matches `identity`. A newer format is not corruption. */
export function checkFileHeader(
  bytes: Uint8Array,
  identity: FileIdentity,
  crc32: Crc32,
): DecodeProblem | undefined {
  const reader = new ByteReader(bytes);
  const magic = reader.u32();
  const format = reader.u16();
  const group = reader.u16();
  const number = reader.u32();
  if (bytes.length < FILE_HEADER_BYTES) return "its header is truncated";
  if (isHeaderCorrupt(bytes, crc32)) return "its header is corrupt";
  if (magic !== FILE_MAGIC[identity.kind]) return `is not a ${identity.kind} file`;
  if (format > STORE_FORMAT) {
    return { what: `this ${identity.kind} file`, found: format, supported: STORE_FORMAT };
  }
  if (format !== STORE_FORMAT) return `has invalid format version ${format}`;
  if (group !== identity.group) return `belongs to group ${group}`;
  if (number !== identity.number) return `has file number ${number}, which does not match its name`;
  return undefined;
}

/** Whether a complete header fails its checksum, as opposed to being the valid header of another file or format. */
export function isHeaderCorrupt(bytes: Uint8Array, crc32: Crc32): boolean {
  const end = FILE_HEADER_BYTES - 4;
  return new ByteReader(bytes, end).u32() !== crc32(bytes.subarray(0, end));
}

/** Builds a name such as `bodies-00000007`. */
export function numberedName(kind: "pages" | "bodies" | "gen", number: number): string {
  return `${kind}-${String(number).padStart(8, "0")}`;
}

/** Parses the number from such a name, or returns undefined if the name does not match. */
export function numberInName(kind: "pages" | "bodies" | "gen", name: string): number | undefined {
  const digits = name.startsWith(`${kind}-`) ? name.slice(kind.length + 1) : "";
  return /^\d{8,10}$/.test(digits) ? Number(digits) : undefined;
}
