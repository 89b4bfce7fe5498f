/**
 * Encodes and decodes the records of the write-ahead log. Each write group (one batched write, see format.ts) lists its
 * records in a section called the directory. The format is frozen: a record kind keeps its number and layout, and new
 * kinds get new numbers. A reader may skip unknown kinds from 128 up. Any other unknown kind prevents startup, because
 * ignoring it may be unsafe.
 *
 *     kind u8 | detail u8 | group u16 | length u16 | body
 */
import {
  ByteReader,
  type ByteWriter,
  encodeUtf8,
  type GroupId,
  groupId,
  incarnation,
  type LogIndex,
  logIndex,
  type NewerFormat,
  nodeId,
  type Term,
  term,
} from "@kqueuey/base";
import type { EntryKind, HardState } from "@kqueuey/raft";
import { entryKindCode, entryKindOf } from "./placements.ts";
import type { LogPoint, SegmentId, SnapshotMarker } from "./types.ts";

const HARD_STATE = 1;
const ENTRY = 2;
const TRUNCATE = 3;
const SNAPSHOT_MARKER = 4;
const LOG_EXTENT = 5;
const SEGMENT_SEALED = 6;
const SEGMENT_RECLAIMED = 7;
const GROUP_DROPPED = 8;
const SKIPPABLE_FROM = 128;
/** A version that skips this record reads the segment like any other sealed one. */
const SEGMENT_DETACHED = 129;

/** Bytes before a record's body. */
const PREFIX_BYTES = 6;
/** Size of an entry record. */
export const ENTRY_RECORD_BYTES: number = PREFIX_BYTES + 24;
/** Size of a log extent record. */
export const EXTENT_RECORD_BYTES: number = PREFIX_BYTES + 32;
/** Size of a segment-reclaimed record. */
export const RECLAIMED_RECORD_BYTES: number = PREFIX_BYTES + 4;
/** Size of a segment-detached record. */
export const DETACHED_RECORD_BYTES: number = PREFIX_BYTES + 12;
/** Maximum length of the path in a snapshot marker, in bytes. */
export const MARKER_PATH_BYTES_MAX = 1024;

/** A Raft group's new hard state. */
export interface HardStateRecord {
  readonly kind: "hardState";
  readonly group: GroupId;
  readonly hardState: HardState;
}

/** An entry; its data follows the directory. */
export interface EntryRecord {
  readonly kind: "entry";
  readonly group: GroupId;
  readonly entryKind: EntryKind;
  readonly index: LogIndex;
  readonly term: Term;
  readonly dataBytes: number;
  /** CRC-32 of the data. */
  readonly dataCrc: number;
}

/** Removes the entries from `from` on. */
export interface TruncateRecord {
  readonly kind: "truncate";
  readonly group: GroupId;
  readonly from: LogIndex;
}

/** An installed snapshot replaced the log, which is now empty and starts after the marker's point. */
export interface SnapshotMarkerRecord {
  readonly kind: "snapshotMarker";
  readonly group: GroupId;
  readonly marker: SnapshotMarker;
  /**
   * True if this record only repeats an earlier marker at the start of a new segment. It then has no effect if that
   * marker was already read.
   */
  readonly repeated: boolean;
}

/** Declares where a Raft group's log starts and ends. It overrides whatever older segments say. */
export interface LogExtentRecord {
  readonly kind: "logExtent";
  readonly group: GroupId;
  readonly compacted: LogPoint;
  readonly last: LogPoint;
}

/**
 * Written at the start of a new segment: names an older segment that is still needed, and the number of its last write
 * group.
 */
export interface SegmentSealedRecord {
  readonly kind: "segmentSealed";
  readonly segment: SegmentId;
  readonly lastGroup: number;
}

/** A segment was reclaimed, so its file may be deleted or reused. */
export interface SegmentReclaimedRecord {
  readonly kind: "segmentReclaimed";
  readonly segment: SegmentId;
}

/** A sealed segment is kept only for its message bodies, so recovery need not read it. Segment heads repeat this. */
export interface SegmentDetachedRecord {
  readonly kind: "segmentDetached";
  readonly segment: SegmentId;
  /** The length of the file. */
  readonly bytes: number;
  /** The size of all entry data in the file. */
  readonly dataBytes: number;
}

/** A Raft group was removed from this node. All its earlier records are void, and later ones start a new log. */
export interface GroupDroppedRecord {
  readonly kind: "groupDropped";
  readonly group: GroupId;
  /** The segment to which the drop was first written. */
  readonly segment: SegmentId;
  /** True if this record repeats the drop in a segment head. It then has no effect if that drop was already read. */
  readonly repeated: boolean;
}

/** Any record of a write group's directory. */
export type WalRecord =
  | HardStateRecord
  | EntryRecord
  | TruncateRecord
  | SnapshotMarkerRecord
  | LogExtentRecord
  | SegmentSealedRecord
  | SegmentReclaimedRecord
  | SegmentDetachedRecord
  | GroupDroppedRecord;

/** The result of decoding a directory. `newer` is a record kind of a newer version; `malformed` is corruption. */
export type DirectoryRead =
  | { readonly kind: "records"; readonly records: readonly WalRecord[] }
  | { readonly kind: "newer"; readonly recordKind: number }
  | { readonly kind: "malformed" };

/** Appends a hard state record. */
export function encodeHardState(into: ByteWriter, group: GroupId, state: HardState): void {
  const at = begin(into, HARD_STATE, { group, detail: 0 });
  into.u53(state.term);
  into.u16(state.vote);
  into.u32(state.incarnation);
  into.u53(state.commit);
  end(into, at);
}

/** Appends an entry record, without the entry's data. */
export function encodeEntry(into: ByteWriter, entry: Omit<EntryRecord, "kind">): void {
  const detail = entryKindCode(entry.entryKind);
  const at = begin(into, ENTRY, { group: entry.group, detail });
  into.u53(entry.index);
  into.u53(entry.term);
  into.u32(entry.dataBytes);
  into.u32(entry.dataCrc);
  end(into, at);
}

/** Appends a truncation record. */
export function encodeTruncate(into: ByteWriter, group: GroupId, from: LogIndex): void {
  const at = begin(into, TRUNCATE, { group, detail: 0 });
  into.u53(from);
  end(into, at);
}

/** Appends a snapshot marker record. */
export function encodeMarker(into: ByteWriter, record: Omit<SnapshotMarkerRecord, "kind">): void {
  const { group, marker, repeated } = record;
  const at = begin(into, SNAPSHOT_MARKER, { group, detail: repeated ? 1 : 0 });
  into.u53(marker.index);
  into.u53(marker.term);
  into.blob(encodeUtf8(marker.directory));
  end(into, at);
}

/** Appends a log extent record. */
export function encodeExtent(into: ByteWriter, extent: Omit<LogExtentRecord, "kind">): void {
  const at = begin(into, LOG_EXTENT, { group: extent.group, detail: 0 });
  into.u53(extent.compacted.index);
  into.u53(extent.compacted.term);
  into.u53(extent.last.index);
  into.u53(extent.last.term);
  end(into, at);
}

/** Appends a segment-sealed record. */
export function encodeSealed(into: ByteWriter, segment: SegmentId, lastGroup: number): void {
  const at = begin(into, SEGMENT_SEALED, { group: NO_GROUP, detail: 0 });
  into.u32(segment);
  into.u53(lastGroup);
  end(into, at);
}

/** Appends a segment-reclaimed record. */
export function encodeReclaimed(into: ByteWriter, segment: SegmentId): void {
  const at = begin(into, SEGMENT_RECLAIMED, { group: NO_GROUP, detail: 0 });
  into.u32(segment);
  end(into, at);
}

/** Appends a segment-detached record. */
export function encodeDetached(
  into: ByteWriter,
  segment: SegmentId,
  sizes: Pick<SegmentDetachedRecord, "bytes" | "dataBytes">,
): void {
  const at = begin(into, SEGMENT_DETACHED, { group: NO_GROUP, detail: 0 });
  into.u32(segment);
  into.u32(sizes.bytes);
  into.u32(sizes.dataBytes);
  end(into, at);
}

/** Appends a group-dropped record. */
export function encodeDropped(into: ByteWriter, record: Omit<GroupDroppedRecord, "kind">): void {
  const at = begin(into, GROUP_DROPPED, { group: record.group, detail: record.repeated ? 1 : 0 });
  into.u32(record.segment);
  end(into, at);
}

/** Decodes a directory whose checksum has been verified. */
export function decodeDirectory(bytes: Uint8Array, count: number): DirectoryRead {
  const reader = new ByteReader(bytes);
  const records: WalRecord[] = [];
  for (let i = 0; i < count && reader.ok; i++) {
    const kind = reader.u8();
    const detail = reader.u8();
    const group = groupId(reader.u16());
    const length = reader.u16();
    const bodyEnd = reader.position + length;
    if (!reader.ok || bodyEnd > bytes.length) return MALFORMED;
    const record = decodeBody(new ByteReader(bytes, reader.position, bodyEnd), {
      kind,
      detail,
      group,
    });
    if (record === "newer") return { kind: "newer", recordKind: kind };
    if (record === "malformed") return MALFORMED;
    if (record !== "skip") records.push(record);
    reader.skip(length);
  }
  return reader.ok && reader.remaining === 0 ? { kind: "records", records } : MALFORMED;
}

/** Describes a record kind that only a newer version understands. */
export function newerRecord(found: number): NewerFormat {
  return { what: "a record of the write-ahead log", found, supported: GROUP_DROPPED };
}

const MALFORMED: DirectoryRead = { kind: "malformed" };
const NO_GROUP = groupId(0);

interface Prefix {
  readonly kind: number;
  readonly detail: number;
  readonly group: GroupId;
}

function begin(into: ByteWriter, kind: number, prefix: Omit<Prefix, "kind">): number {
  into.u8(kind);
  into.u8(prefix.detail);
  into.u16(prefix.group);
  into.u16(0);
  return into.length;
}

function end(into: ByteWriter, bodyAt: number): void {
  into.setU16(bodyAt - 2, into.length - bodyAt);
}

function decodeBody(body: ByteReader, prefix: Prefix): WalRecord | "newer" | "malformed" | "skip" {
  const record = decodeKnown(body, prefix);
  if (record === undefined) return prefix.kind >= SKIPPABLE_FROM ? "skip" : "newer";
  return body.ok && body.remaining === 0 ? record : "malformed";
}

function decodeKnown(body: ByteReader, prefix: Prefix): WalRecord | undefined {
  const { group } = prefix;
  switch (prefix.kind) {
    case HARD_STATE:
      return { kind: "hardState", group, hardState: readHardState(body) };
    case ENTRY:
      return readEntry(body, prefix);
    case TRUNCATE:
      return { kind: "truncate", group, from: logIndex(body.u53()) };
    case SNAPSHOT_MARKER:
      return {
        kind: "snapshotMarker",
        group,
        marker: { ...readPoint(body), directory: body.text() },
        repeated: prefix.detail === 1,
      };
    case LOG_EXTENT:
      return { kind: "logExtent", group, compacted: readPoint(body), last: readPoint(body) };
    case SEGMENT_SEALED:
      return { kind: "segmentSealed", segment: body.u32() as SegmentId, lastGroup: body.u53() };
    case SEGMENT_RECLAIMED:
      return { kind: "segmentReclaimed", segment: body.u32() as SegmentId };
    case SEGMENT_DETACHED: {
      const segment = body.u32() as SegmentId;
      return { kind: "segmentDetached", segment, bytes: body.u32(), dataBytes: body.u32() };
    }
    case GROUP_DROPPED: {
      const segment = body.u32() as SegmentId;
      return { kind: "groupDropped", group, segment, repeated: prefix.detail === 1 };
    }
    default:
      return undefined;
  }
}

function readHardState(body: ByteReader): HardState {
  const at = term(body.u53());
  const vote = body.u16();
  return {
    term: at,
    vote: vote === 0 ? 0 : nodeId(vote),
    incarnation: incarnation(body.u32()),
    commit: logIndex(body.u53()),
  };
}

function readEntry(body: ByteReader, prefix: Prefix): EntryRecord | undefined {
  const entryKind = entryKindOf(prefix.detail);
  if (entryKind === undefined) return undefined;
  return {
    kind: "entry",
    group: prefix.group,
    entryKind,
    index: logIndex(body.u53()),
    term: term(body.u53()),
    dataBytes: body.u32(),
    dataCrc: body.u32(),
  };
}

function readPoint(body: ByteReader): LogPoint {
  return { index: logIndex(body.u53()), term: term(body.u53()) };
}
