/**
 * The block format of body segments. A body segment is a file that keeps the message bodies of entries that are no
 * longer in the Raft log. It holds one block per entry, with the byte ranges of the entry that are still needed.
 *
 *     block length u32 | CRC-32 of the table u32 | table | the bytes of the ranges, concatenated
 *     table: entry index u53 | range count u32 | for each range: offset in the entry's data u32, length u32
 *
 * A range at offset 0 is a whole entry, which is how a snapshot stores it. Any other range consists of ordinary
 * records, which compaction or repair has copied. The offsets of the ranges ascend, and ranges are not adjacent.
 *
 * A message that was extracted from a batch record keeps the offset of its row. Its record is longer than the row, so
 * its range may overlap the following ones. An offset belongs to the last range that starts at or before it.
 */
import { assert, ByteReader, ByteWriter, type Crc32 } from "@kqueuey/base";

/** Bytes of a block with no ranges. */
export const BLOCK_FIXED_BYTES = 20;
const RANGE_BYTES = 8;
/** Upper bound on the range count. An entry cannot have more records than this. */
const RANGES_MAX = 0xffff;

/**
 * The `kind` in the location of a block that holds nothing but the bodies that the entry map counts for it. No log entry
 * has this kind. Snapshots, repairs and earlier releases write blocks of kind 0, which may hold anything.
 */
export const EXACT_BLOCK = 15;
/** The kind of a block that lacks a live body. Its checksum is valid, so the scrub would not notice the loss. */
export const INCOMPLETE_BLOCK = 14;

/** A byte range of an entry's data. */
export interface DataRange {
  readonly offset: number;
  readonly length: number;
}

/** A body record and the offset of its message in its entry's data. */
export interface OffsetRecord {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** Returns the chunks of a block that holds the records, whose offsets must ascend. */
export function encodeBlock(
  index: number,
  records: readonly OffsetRecord[],
  crc32: Crc32,
): readonly Uint8Array[] {
  const ranges: DataRange[] = [];
  for (const { offset, bytes } of records) {
    const last = ranges.at(-1);
    if (last !== undefined && last.offset + last.length === offset) {
      ranges[ranges.length - 1] = { offset: last.offset, length: last.length + bytes.length };
    } else ranges.push({ offset, length: bytes.length });
  }
  return [encodeBlockTable(index, ranges, crc32), ...records.map(({ bytes }) => bytes)];
}

/** Size of a block's header and table for the given number of ranges. */
export function blockTableBytes(ranges: number): number {
  return BLOCK_FIXED_BYTES + ranges * RANGE_BYTES;
}

/** Encodes the header and table of a block. The caller appends the bytes of the ranges. */
export function encodeBlockTable(
  index: number,
  ranges: readonly DataRange[],
  crc32: Crc32,
): Uint8Array {
  const writer = new ByteWriter(blockTableBytes(ranges.length));
  let length = blockTableBytes(ranges.length);
  let start = -1;
  let end = -1;
  for (const range of ranges) {
    assert(
      range.offset > start && range.offset !== end && range.length > 0,
      "block ranges must ascend and must not be adjacent",
    );
    start = range.offset;
    end = range.offset + range.length;
    length += range.length;
  }
  writer.u32(length);
  writer.u32(0);
  writer.u53(index);
  writer.u32(ranges.length);
  for (const range of ranges) {
    writer.u32(range.offset);
    writer.u32(range.length);
  }
  writer.setU32(4, crc32(writer.view().subarray(8)));
  return writer.view();
}

/** A decoded block table, which maps offsets in the entry's data to positions in the block. */
export class BlockTable {
  readonly index: number;
  readonly ranges: readonly DataRange[];
  /** Length of the table itself and of the whole block. */
  readonly tableBytes: number;
  readonly blockBytes: number;
  /** Where each range begins in the block. */
  readonly #starts: Uint32Array;

  constructor(index: number, ranges: readonly DataRange[]) {
    this.index = index;
    this.ranges = ranges;
    this.tableBytes = blockTableBytes(ranges.length);
    this.#starts = new Uint32Array(ranges.length);
    let at = this.tableBytes;
    for (const [row, range] of ranges.entries()) {
      this.#starts[row] = at;
      at += range.length;
    }
    this.blockBytes = at;
  }

  /** Returns the range that covers the entry's byte `offset`, with its position in the block, if there is one. */
  find(offset: number): (DataRange & { readonly position: number }) | undefined {
    let low = 0;
    let high = this.ranges.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.ranges[middle]?.offset ?? 0) <= offset) low = middle + 1;
      else high = middle;
    }
    const range = this.ranges[low - 1];
    if (range === undefined || offset >= range.offset + range.length) return undefined;
    return { position: this.#starts[low - 1] ?? 0, ...range };
  }
}

/** Decodes the table at the start of `bytes`. If `bytes` is too short, returns how many bytes are needed. */
export function decodeBlockTable(
  bytes: Uint8Array,
  crc32: Crc32,
): BlockTable | { readonly needed: number } | "corrupt" {
  if (bytes.length < BLOCK_FIXED_BYTES) return { needed: BLOCK_FIXED_BYTES };
  const reader = new ByteReader(bytes);
  const length = reader.u32();
  const crc = reader.u32();
  const index = reader.u53();
  const count = reader.u32();
  if (!reader.ok || count > RANGES_MAX) return "corrupt";
  const tableBytes = blockTableBytes(count);
  if (length < tableBytes) return "corrupt";
  if (bytes.length < tableBytes) return { needed: tableBytes };
  if (crc32(bytes.subarray(8, tableBytes)) !== crc) return "corrupt";
  const ranges: DataRange[] = [];
  for (let at = 0; at < count; at++) ranges.push({ offset: reader.u32(), length: reader.u32() });
  const table = new BlockTable(index, ranges);
  return table.blockBytes === length ? table : "corrupt";
}
