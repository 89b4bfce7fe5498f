/**
 * Finds the record of one message body in data that is already in memory, or reports which bytes of a segment file must
 * be read first. It does no I/O: the caller reads the missing bytes and calls again.
 */
import type { Crc32 } from "@kqueuey/base";
import type { BodyFraming, BodyRef } from "../store-types.ts";
import type { BlockTable } from "./body-block.ts";
import type { EntryLocation } from "./entry-map.ts";
import { isBodySegment, type SegmentRef } from "./segment-ledger.ts";

/** Bytes of `segment` from `start` to `end` (exclusive). */
export interface Missing {
  readonly kind: "missing";
  readonly segment: SegmentRef;
  readonly start: number;
  readonly end: number;
}

/** The result of `findRecord`. */
export type Found =
  | { readonly kind: "record"; readonly record: Uint8Array }
  | { readonly kind: "corrupt"; readonly what: string }
  | Missing;

/** The data read at an entry's location, with the result of verifying it. */
export interface VerifiedRead {
  readonly bytes: Uint8Array;
  /** True if the data matches the entry's checksum. */
  readonly isIntact: boolean;
  /** Positions of the corrupt records if everything else is intact. Undefined if none of the data can be trusted. */
  readonly corrupt: ReadonlySet<number> | undefined;
  /** For a block in a body segment, its table, decoded once for all records. Undefined if the table is corrupt. */
  readonly table: BlockTable | undefined;
}

/** Returns the data at a location if it is in memory. */
export type ReadLookup = (location: EntryLocation) => VerifiedRead | "missing";

/** Dependencies of `findRecord`. */
export interface RecordFinderDeps {
  readonly framing: BodyFraming;
  readonly crc32: Crc32;
}

/**
 * Finds the record `ref` in the entry at `location`. The record's own checksum is not sufficient, because a misdirected
 * write can leave a valid record of another entry there. The surrounding data must be verified too.
 */
export function findRecord(
  deps: RecordFinderDeps,
  target: { readonly ref: BodyRef; readonly location: EntryLocation },
  bytesAt: ReadLookup,
): Found {
  const { ref, location } = target;
  const { segment, position, length } = location;
  const read = bytesAt(location);
  if (read === "missing") {
    return { kind: "missing", segment, start: position, end: position + length };
  }
  const { bytes, corrupt, table } = read;
  if (corrupt === undefined) return { kind: "corrupt", what: "entry checksum mismatch" };
  if (!isBodySegment(segment)) return extractRecord(deps, read, ref.offset);
  if (table === undefined || table.blockBytes !== length) {
    return { kind: "corrupt", what: "invalid block table" };
  }
  if (table.index !== ref.entry) return { kind: "corrupt", what: "block belongs to another entry" };
  const found = table.find(ref.offset);
  if (found === undefined) return { kind: "corrupt", what: "block does not contain the record" };
  const end = found.position + found.available;
  return extractRecord(deps, { bytes: bytes.subarray(0, end), corrupt }, found.position);
}

/** Extracts and verifies the record that starts at `start`. */
function extractRecord(
  deps: RecordFinderDeps,
  read: Pick<VerifiedRead, "bytes" | "corrupt">,
  start: number,
): Found {
  const { framing, crc32 } = deps;
  if (read.corrupt?.has(start) === true)
    return { kind: "corrupt", what: "corrupt record contents" };
  const rest = read.bytes.subarray(start);
  const length = rest.length < framing.prefixBytes ? 0 : framing.recordLength(rest, 0);
  if (length < framing.prefixBytes || length > rest.length) {
    return { kind: "corrupt", what: "invalid record length" };
  }
  const record = rest.subarray(0, length);
  if (!framing.verify(record, crc32)) return { kind: "corrupt", what: "record checksum mismatch" };
  return { kind: "record", record };
}
