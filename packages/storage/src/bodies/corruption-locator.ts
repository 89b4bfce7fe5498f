/**
 * Finds out which message bodies are corrupt in a Raft log entry whose checksum does not match.
 *
 * Each body record stores the CRC of its contents, and the CRCs of parts can be combined into the CRC of the whole. The
 * entry's checksum is recomputed from these stored CRCs instead of the records' actual contents. If it then matches,
 * only record contents are corrupt. A bad sector therefore loses only the records in that sector. The other messages
 * survive, and so does the entry's effect on the state machine, which does not depend on body contents.
 */
import { type Crc32, must } from "@kqueuey/base";
import type { BodyFraming } from "../api/store-types.ts";
import { BlockTable, decodeBlockTable, type OffsetRecord } from "./body-block.ts";
import type { EntryLocation } from "./entry-map.ts";
import type { VerifiedRead } from "./record-finder.ts";
import { isBodySegment } from "./segment-ledger.ts";

/** Dependencies for verifying body records. */
export interface VerifyDeps {
  readonly framing: BodyFraming;
  readonly crc32: Crc32;
}

const ZEROES = new Uint8Array(64 * 1024);

/**
 * Returns the positions in `bytes` of the corrupt records, given the entry's expected checksum in `location`. The set
 * is empty if the data is intact. Returns undefined if anything other than record contents is corrupt.
 */
export function findCorruptRecords(
  deps: VerifyDeps,
  location: Pick<EntryLocation, "segment" | "crc">,
  bytes: Uint8Array,
): ReadonlySet<number> | undefined {
  const { framing, crc32 } = deps;
  const records = isBodySegment(location.segment)
    ? recordsOfBlock(deps, bytes)
    : framing.records(bytes);
  if (records === undefined) return undefined;
  const corrupt = new Set<number>();
  let crc = 0;
  let at = 0;
  for (const start of records) {
    const contents = start + framing.prefixBytes;
    const end = start + framing.recordLength(bytes, start);
    if (start < at || end < contents || end > bytes.length) return undefined;
    const stated = framing.statedCrc(bytes, start);
    if (crc32(bytes.subarray(contents, end)) !== stated) corrupt.add(start);
    crc = combineCrcs(crc32, crc32(bytes.subarray(at, contents), crc), {
      crc: stated,
      length: end - contents,
    });
    at = end;
  }
  return crc32(bytes.subarray(at), crc) === location.crc ? corrupt : undefined;
}

/** Returns an ordinary record for each intact message that was read, including released ones, in ascending order. */
export function intactRecords(
  deps: VerifyDeps,
  location: Pick<EntryLocation, "segment">,
  read: VerifiedRead,
): readonly OffsetRecord[] {
  const { bytes, corrupt, table } = read;
  if (corrupt === undefined) return [];
  const { framing } = deps;
  const isBlock = isBodySegment(location.segment);
  const starts = (isBlock ? recordsOfBlock(deps, bytes) : framing.records(bytes)) ?? [];
  const ranges = table?.ranges ?? [{ offset: 0, length: bytes.length }];
  const records: OffsetRecord[] = [];
  let range = 0;
  /** Position in `bytes` where the current range starts. */
  let begin = table?.tableBytes ?? 0;
  for (const start of starts) {
    let { offset, length } = must(ranges[range], "a record lies in a range");
    while (start >= begin + length) {
      begin += length;
      range += 1;
      ({ offset, length } = must(ranges[range], "a record lies in a range"));
    }
    for (const record of messagesOfRecord(deps, bytes, start))
      records.push({ offset: offset + record.offset - begin, bytes: record.bytes });
  }
  return records;
}

/**
 * Returns the messages of the record at `start` with their positions in `bytes`, or none if it is corrupt. A record can
 * be corrupt in an entry whose checksum matches, because a leader replicates what it cannot repair.
 */
function messagesOfRecord(deps: VerifyDeps, bytes: Uint8Array, start: number): OffsetRecord[] {
  const { framing, crc32 } = deps;
  const record = bytes.subarray(start, start + framing.recordLength(bytes, start));
  if (!framing.verify(record, crc32)) return [];
  const rows = framing.rowCount(bytes, start);
  if (rows === 0) return [{ offset: start, bytes: record }];
  const messages: OffsetRecord[] = [];
  for (let offset = start - rows * framing.rowBytes; offset < start; offset += framing.rowBytes) {
    const extracted = framing.extract(bytes, offset, 1, crc32);
    if (extracted !== undefined) messages.push({ offset, bytes: extracted });
  }
  return messages;
}

/** Combines CRC `before` with the CRC and length of the bytes that follow, giving the CRC of the concatenation. */
function combineCrcs(
  crc32: Crc32,
  before: number,
  next: { readonly crc: number; readonly length: number },
): number {
  // CRC-32 is linear: advance the first CRC over as many zeroes, then cancel the zeroes' own contribution.
  let moved = before;
  let zeroes = 0;
  for (let left = next.length; left > 0; left -= ZEROES.length) {
    const some = ZEROES.subarray(0, Math.min(left, ZEROES.length));
    moved = crc32(some, moved);
    zeroes = crc32(some, zeroes);
  }
  return (moved ^ zeroes ^ next.crc) >>> 0;
}

/** Returns the record positions in a block. A range holds either consecutive records or an entry's complete data. */
function recordsOfBlock(deps: VerifyDeps, bytes: Uint8Array): readonly number[] | undefined {
  const { framing, crc32 } = deps;
  const table = decodeBlockTable(bytes, crc32);
  if (!(table instanceof BlockTable) || table.blockBytes !== bytes.length) return undefined;
  const records: number[] = [];
  let at = table.tableBytes;
  for (const { offset, length } of table.ranges) {
    const end = at + length;
    if (offset === 0) {
      const inEntry = framing.records(bytes.subarray(at, end));
      if (inEntry === undefined) return undefined;
      for (const record of inEntry) records.push(at + record);
      at = end;
    }
    while (at < end) {
      records.push(at);
      const bytesOfRecord = framing.recordLength(bytes, at);
      if (bytesOfRecord < framing.prefixBytes) return undefined;
      at += bytesOfRecord;
    }
    if (at !== end) return undefined;
  }
  return records;
}
