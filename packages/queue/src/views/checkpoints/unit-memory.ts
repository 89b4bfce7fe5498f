/** Estimates the memory of a checkpoint unit without loading it, so that a node can refuse a large state. */
import { ByteReader } from "@kqueuey/base";
import {
  MARKED_PAGE_UNIT_VERSION,
  PAGE_UNIT_VERSION,
  RUN_PAGE_UNIT_VERSION,
} from "../../state/pages/page-encoding.ts";
import { BASE_WORDS } from "../../state/pages/page-layout.ts";
import { RECORD_UNIT_VERSION } from "../../state/units/record-table.ts";
import { UNIT_KIND } from "../../state/units/units.ts";

/** The position of the number of live messages in the unit of a page. */
const LIVE_OFFSET = 23;
const ROW_BYTES = BASE_WORDS * Uint32Array.BYTES_PER_ELEMENT;
/** Job state and definitions become objects that are about this many times as large as their encoding. */
const EXPANSION = 16;
/** What the objects of one message, and those of one queue, add to their encoding at most. */
const OBJECT_BYTES_MAX = { message: 400, queue: 4_096 } as const;

/** Returns the approximate memory of a loaded unit, and the part of it that is on the JavaScript heap. */
export function unitMemory(
  key: number,
  unit: Uint8Array,
): { readonly bytes: number; readonly heapBytes: number } {
  const kind = key % 8;
  if (kind === UNIT_KIND.page) {
    const reader = new ByteReader(unit);
    const unitVersion = reader.u8();
    reader.skip(LIVE_OFFSET - 1);
    const live = reader.u16();
    const version = unitVersion >= MARKED_PAGE_UNIT_VERSION ? reader.u8() : unitVersion;
    const isPlain = version === PAGE_UNIT_VERSION || version === RUN_PAGE_UNIT_VERSION;
    const jobBytes = isPlain ? 0 : Math.max(0, unit.length - live * ROW_BYTES);
    const heapBytes = expanded(jobBytes, live * OBJECT_BYTES_MAX.message);
    return { bytes: Math.max(unit.length, live * ROW_BYTES + heapBytes), heapBytes };
  }
  if (kind === UNIT_KIND.queue) {
    const bytes = expanded(unit.length, OBJECT_BYTES_MAX.queue);
    return { bytes, heapBytes: bytes };
  }
  const isRecords = kind === UNIT_KIND.fifo && unit[0] === RECORD_UNIT_VERSION;
  // Ids and message groups get a hash index.
  return isRecords
    ? { bytes: unit.length, heapBytes: unit.length }
    : { bytes: 2 * unit.length, heapBytes: 0 };
}

function expanded(encodedBytes: number, addedBytesMax: number): number {
  return Math.min(encodedBytes * EXPANSION, encodedBytes + addedBytesMax);
}
