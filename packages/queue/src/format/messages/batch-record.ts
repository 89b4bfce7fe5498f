/**
 * The batch record: a body record that holds consecutive messages of one send under one checksum (feature level 6). It
 * has the framing of an ordinary record (see body-record.ts) and refers to nothing outside itself, so storage, peers
 * and edges verify and carry both kinds alike.
 *
 *     the fields of an ordinary record, up to and including the sender; the digest is zero, and the flags have bit 5
 *     u8 message count, at least 1
 *     for each message, u32 end of its body within the bodies
 *     if the flags have bit 6: for each message, u32 end of its item within the metadata
 *     the metadata · the bodies, up to the end of the record
 *
 *     metadata item: empty, or u8 flags (bit 0: trace header) · [text trace header] · varint attribute count
 *                    for each attribute (text name, text type, blob value)
 *
 * The bodies and the metadata have the encoding of the client protocol, so each is copied in one piece.
 */
import { assert, ByteReader, ByteWriter, type Crc32, wallTime } from "@kqueuey/base";
import { BODY_RECORD_BYTES_MAX } from "../limits.ts";
import {
  BODY_RECORD_PREFIX_BYTES,
  type BodyRecord,
  FLAGS_OFFSET,
  hasBodyDigest,
  NO_MD5,
  readAttributes,
  TRACE,
} from "./body-record.ts";

const BATCH = 32;
const METADATA = 64;
const END_BYTES = 4;
const NO_ATTRIBUTES: BodyRecord["attributes"] = Object.freeze([]);

/** One byte string for each message, concatenated. `lengths` add up to the length of `bytes`. */
export interface PackedColumn {
  readonly bytes: Uint8Array;
  readonly lengths: Uint32Array;
}

/** The contents of a batch record. */
interface BatchContents {
  /** The fields from the send time to the sender. The flags among them are ignored. */
  readonly head: Uint8Array;
  readonly bodies: PackedColumn;
  readonly metadata: PackedColumn | undefined;
}

/** Appends a batch record of 1 to 255 messages. */
export function encodeBatchRecord(
  writer: ByteWriter,
  { head, bodies, metadata }: BatchContents,
  crc32: Crc32,
): void {
  const hasMetadata = metadata !== undefined && metadata.bytes.length > 0;
  const start = beginRecord(writer, head, hasMetadata ? BATCH | METADATA : BATCH);
  writer.u8(bodies.lengths.length);
  writeEnds(writer, bodies.lengths);
  if (hasMetadata) {
    writeEnds(writer, metadata.lengths);
    writer.raw(metadata.bytes);
  }
  writer.raw(bodies.bytes);
  assert(writer.length - start <= BODY_RECORD_BYTES_MAX, "body record too large");
  endRecord(writer, start, crc32);
}

/** Returns the number of messages in the batch record at `at`, or 0 if the record is an ordinary one. */
export function batchRowCount(bytes: Uint8Array, at: number): number {
  if (((bytes[at + FLAGS_OFFSET] ?? 0) & BATCH) === 0) return 0;
  const reader = new ByteReader(bytes, at + FLAGS_OFFSET + 1);
  reader.skip(reader.varint());
  return reader.u8();
}

/** Returns the number of messages in a record of either kind. */
export function messagesInRecord(record: Uint8Array): number {
  return Math.max(1, batchRowCount(record, 0));
}

/** Returns the size of the ordinary record of a message. An empty metadata item becomes an attribute count of 0. */
export function expandedBytes(headBytes: number, itemBytes: number, bodyBytes: number): number {
  return BODY_RECORD_PREFIX_BYTES + headBytes + Math.max(1, itemBytes - 1) + bodyBytes;
}

/** Replaces each verified batch record with the ordinary records of its messages. */
export function expandRecords(records: readonly Uint8Array[], crc32: Crc32): Uint8Array[] {
  return records.flatMap((record) => {
    const batch = BatchRecord.read(record);
    if (batch === undefined) return [record];
    return Array.from({ length: batch.count }, (_, ordinal) => batch.expand(ordinal, crc32));
  });
}

/** A well-formed batch record. The views that it returns share the record's memory. */
export class BatchRecord {
  readonly sentAtMs: number;
  readonly count: number;
  /** The sender in UTF-8. */
  readonly sender: Uint8Array;
  readonly hasMetadata: boolean;
  readonly #bytes: Uint8Array;
  // The positions of the record's sections.
  readonly #bodyEnds: number;
  readonly #itemEnds: number;
  readonly #items: number;
  readonly #bodies: number;

  /** Parses exactly one record without verifying its checksum. Returns undefined unless it is a valid batch record. */
  static read(bytes: Uint8Array): BatchRecord | undefined {
    if (((bytes[FLAGS_OFFSET] ?? 0) & ~METADATA) !== BATCH) return undefined;
    const batch = new BatchRecord(bytes);
    return batch.#isWellFormed() ? batch : undefined;
  }

  private constructor(bytes: Uint8Array) {
    const reader = new ByteReader(bytes, BODY_RECORD_PREFIX_BYTES);
    this.#bytes = bytes;
    this.sentAtMs = reader.u48();
    reader.skip(NO_MD5.length);
    this.hasMetadata = (reader.u8() & METADATA) !== 0;
    this.sender = reader.blob();
    // After an overrun the count is 0, which makes the record malformed.
    this.count = reader.u8();
    this.#bodyEnds = reader.position;
    this.#itemEnds = this.#bodyEnds + this.count * END_BYTES;
    this.#items = this.#itemEnds + (this.hasMetadata ? this.count * END_BYTES : 0);
    this.#bodies = this.#itemStart(this.count);
  }

  /** Returns the concatenated bodies of the messages from `from` up to `to`. */
  bodies(from = 0, to: number = this.count): Uint8Array {
    return this.#bytes.subarray(this.#bodyStart(from), this.#bodyStart(to));
  }

  /** Returns the concatenated metadata items of the messages from `from` up to `to`. */
  metadata(from = 0, to: number = this.count): Uint8Array {
    return this.#bytes.subarray(this.#itemStart(from), this.#itemStart(to));
  }

  /** Writes the length of each body to `lengths`, starting at `at`. */
  copyBodyLengths(lengths: Uint32Array, at: number): void {
    this.#copyLengths(this.#bodyEnds, lengths, at);
  }

  /** Writes the length of each metadata item to `lengths`, starting at `at`. The record must have metadata. */
  copyMetadataLengths(lengths: Uint32Array, at: number): void {
    this.#copyLengths(this.#itemEnds, lengths, at);
  }

  /** Returns a batch record of the messages from `from` up to `to`. It is a copy unless they are all messages. */
  slice(from: number, to: number, crc32: Crc32): Uint8Array {
    if (to - from === this.count) return this.#bytes;
    const metadata = this.metadata(from, to);
    const bodies = this.bodies(from, to);
    const hasMetadata = metadata.length > 0;
    const endsBytes = (to - from) * END_BYTES * (hasMetadata ? 2 : 1);
    const writer = new ByteWriter(this.#bodyEnds + endsBytes + metadata.length + bodies.length);
    beginRecord(writer, this.#head(), hasMetadata ? BATCH | METADATA : BATCH);
    writer.u8(to - from);
    this.#copyEnds(this.#bodyEnds, writer, from, to);
    if (hasMetadata) this.#copyEnds(this.#itemEnds, writer, from, to);
    writer.raw(metadata);
    writer.raw(bodies);
    endRecord(writer, 0, crc32);
    return writer.view();
  }

  /** Returns the ordinary record of a message, with the bytes that `encodeBodyRecord` produces for it. */
  expand(ordinal: number, crc32: Crc32): Uint8Array {
    const head = this.#head();
    const item = this.metadata(ordinal, ordinal + 1);
    const body = this.bodies(ordinal, ordinal + 1);
    const writer = new ByteWriter(expandedBytes(head.length, item.length, body.length));
    beginRecord(writer, head, (item[0] ?? 0) & TRACE);
    if (item.length > 1) writer.raw(item.subarray(1));
    else writer.u8(0);
    writer.raw(body);
    endRecord(writer, 0, crc32);
    return writer.view();
  }

  /** Decodes all messages. Returns undefined if the sender or a metadata item is malformed. */
  decode(): BodyRecord[] | undefined {
    const head = new ByteReader(this.#bytes, FLAGS_OFFSET + 1);
    const sender = head.text();
    if (!head.ok) return undefined;
    const sentAtMs = wallTime(this.sentAtMs);
    const messages: BodyRecord[] = [];
    for (let i = 0; i < this.count; i++) {
      const item = new ByteReader(this.#bytes, this.#itemStart(i), this.#itemStart(i + 1));
      const isEmpty = item.remaining === 0;
      const traceHeader = isEmpty || (item.u8() & TRACE) === 0 ? undefined : item.text();
      const attributes = isEmpty ? NO_ATTRIBUTES : readAttributes(item);
      if (!item.ok || item.remaining > 0) return undefined;
      const body = this.bodies(i, i + 1);
      messages.push({ sentAtMs, bodyMd5: NO_MD5, sender, traceHeader, attributes, body });
    }
    return messages;
  }

  #isWellFormed(): boolean {
    return (
      this.count > 0 &&
      !hasBodyDigest(this.#bytes) &&
      this.#bodyStart(this.count) === this.#bytes.length &&
      this.#ascends(this.#bodyEnds) &&
      (!this.hasMetadata || this.#ascends(this.#itemEnds))
    );
  }

  #head(): Uint8Array {
    return this.#bytes.subarray(BODY_RECORD_PREFIX_BYTES, this.#bodyEnds - 1);
  }

  #bodyStart(ordinal: number): number {
    return this.#bodies + this.#startIn(this.#bodyEnds, ordinal);
  }

  #itemStart(ordinal: number): number {
    return this.#items + (this.hasMetadata ? this.#startIn(this.#itemEnds, ordinal) : 0);
  }

  /** Returns the start of a message within a column, which is the end of its predecessor in the table at `ends`. */
  #startIn(ends: number, ordinal: number): number {
    if (ordinal === 0) return 0;
    const bytes = this.#bytes;
    const at = ends + (ordinal - 1) * END_BYTES;
    const low = (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
    return (low | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24)) >>> 0;
  }

  #ascends(ends: number): boolean {
    for (let i = 1, start = 0; i <= this.count; i++) {
      const end = this.#startIn(ends, i);
      if (end < start) return false;
      start = end;
    }
    return true;
  }

  #copyLengths(ends: number, lengths: Uint32Array, at: number): void {
    for (let i = 0, start = 0; i < this.count; i++) {
      const end = this.#startIn(ends, i + 1);
      lengths[at + i] = end - start;
      start = end;
    }
  }

  #copyEnds(ends: number, writer: ByteWriter, from: number, to: number): void {
    const base = this.#startIn(ends, from);
    for (let i = from; i < to; i++) writer.u32(this.#startIn(ends, i + 1) - base);
  }
}

/** Appends a record up to its sender, and returns its offset for `endRecord`. */
function beginRecord(writer: ByteWriter, head: Uint8Array, flags: number): number {
  const start = writer.length;
  writer.u32(0);
  writer.u32(0);
  writer.raw(head);
  // The lower of these two bytes is the last byte of the digest.
  writer.setU16(start + FLAGS_OFFSET - 1, flags << 8);
  return start;
}

function endRecord(writer: ByteWriter, start: number, crc32: Crc32): void {
  const rest = start + BODY_RECORD_PREFIX_BYTES;
  writer.setU32(start, writer.length - rest);
  writer.setU32(start + 4, crc32(writer.view(rest)));
}

function writeEnds(writer: ByteWriter, lengths: Uint32Array): void {
  for (let i = 0, end = 0; i < lengths.length; i++) {
    end += lengths[i] ?? 0;
    writer.u32(end);
  }
}
