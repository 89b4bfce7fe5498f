/**
 * The format of page files, which hold a checkpoint's data. A page file is a file header followed by one immutable
 * record per unit (a keyed piece of the state machine's state or of the entry map).
 *
 *     record length u32 | CRC-32 of the rest u32 | unit kind u8 | key u53 | the unit's bytes
 */
import { assert, ByteReader, ByteWriter, type Crc32 } from "@kqueuey/base";
import type { CheckpointUnit } from "../api/store-types.ts";

/** `machine` units belong to the state machine; `map` units are entry map chunks. Their codes must not change. */
export type UnitKind = "machine" | "map";
const KIND_CODES: Readonly<Record<UnitKind, number>> = { machine: 0, map: 1 };

const RECORD_HEADER_BYTES = 17;
/** Maximum size of a unit. */
const UNIT_BYTES_MAX = 0x0fff_ffff;
/** A page file is closed once it reaches this size. */
export const PAGE_FILE_BYTES_MAX: number = 256 * 1024 * 1024;

/** The encoded header of a unit record. The unit's bytes follow it on disk. */
export interface UnitRecord {
  readonly header: Uint8Array;
  readonly length: number;
  readonly crc: number;
}

/** Encodes the record header for a unit. */
export function encodeUnitRecord(kind: UnitKind, unit: CheckpointUnit, crc32: Crc32): UnitRecord {
  assert(unit.bytes.length <= UNIT_BYTES_MAX, "a unit is at most 256 MiB");
  const length = RECORD_HEADER_BYTES + unit.bytes.length;
  const writer = new ByteWriter(RECORD_HEADER_BYTES);
  writer.u32(length);
  writer.u32(0);
  writer.u8(KIND_CODES[kind]);
  writer.u53(unit.key);
  const crc = crc32(unit.bytes, crc32(writer.view().subarray(8)));
  writer.setU32(4, crc);
  return { header: writer.view(), length, crc };
}

/** Verifies a record and returns the unit's bytes, or undefined if it is not the expected record. */
export function checkUnitRecord(
  record: Uint8Array,
  expected: { readonly kind: UnitKind; readonly key: number; readonly crc: number },
  crc32: Crc32,
): Uint8Array | undefined {
  const reader = new ByteReader(record);
  const length = reader.u32();
  const crc = reader.u32();
  const kind = reader.u8();
  const key = reader.u53();
  if (!reader.ok || length !== record.length || crc !== expected.crc) return undefined;
  if (kind !== KIND_CODES[expected.kind] || key !== expected.key) return undefined;
  if (crc32(record.subarray(8)) !== crc) return undefined;
  return record.subarray(RECORD_HEADER_BYTES);
}
