/**
 * The body record: the stored form of a message in the Raft log, written once per replica. The API layer encodes and
 * decodes it; the state machine reads only its length, and the sizes and options of a published message.
 *
 *     u32 length of everything after the first 8 bytes
 *     u32 CRC-32 of everything after the first 8 bytes, computed by the API layer, verified when read from disk
 *     u48 send time, wall-clock ms
 *     16 bytes MD5 of the body, or zeroes if the API that received the message does not expose one
 *     u8  flags: bit 0, trace header; bit 1, message group; bit 2, deduplication id; bit 3, topic (feature level 6);
 *         bit 4, copy options (feature level 6); bits 5 and 6 belong to batch records (see batch-record.ts)
 *     text sender · [topic] · [text trace header] · [text group] · [text deduplication id] · [copy options]
 *     varint attribute count · for each attribute (text name, text type, blob value)
 *     the body, up to the end of the record
 *
 *     topic: u16 length of the rest · varint size of the envelope · text topic ARN · text subject · text base URL
 *            [u48 queue · u48 sequence, from which the id of the publish is derived]
 *     copy options: options, as in message-options.ts · u48 age
 */
import type { Crc32, WallTimeMs } from "@kqueuey/base";
import { assert, ByteReader, ByteWriter, wallTime } from "@kqueuey/base";
import { BODY_RECORD_BYTES_MAX } from "../limits.ts";
import { decodeOptions, encodeOptions, type MessageOptions } from "./message-options.ts";

/** The size of the prefix (length and CRC), which the CRC does not cover. */
export const BODY_RECORD_PREFIX_BYTES = 8;
/** The minimum size after the prefix: send time, digest, flags, an empty sender, no attributes and no body. */
export const BODY_RECORD_REST_MIN: number = 6 + 16 + 1 + 1 + 1;
const ATTRIBUTES_MAX = 64;
/** The flag of a trace header. */
export const TRACE = 1;
const GROUP = 2;
const DEDUPLICATION = 4;
const TOPIC = 8;
const COPY_OPTIONS = 16;
const PUBLISH_ID_BYTES = 12;
/** The topic fields of a message without envelopes: a size of 0 and three empty texts. */
const EMPTY_TOPIC: Uint8Array = new Uint8Array(4);
/** The position of the flags in a record. */
export const FLAGS_OFFSET: number = BODY_RECORD_PREFIX_BYTES + 6 + 16;
/** The digest of a record whose sender has not computed one. */
export const NO_MD5: Uint8Array = new Uint8Array(16);

/** A message attribute supplied by the sender. */
export interface BodyAttribute {
  readonly name: string;
  readonly type: string;
  readonly value: Uint8Array;
}

/** What the SNS envelope of a published message needs besides the message itself. */
export interface TopicFields {
  readonly arn: string;
  /** Empty if the message has no subject. */
  readonly subject: string;
  readonly baseUrl: string;
  /** The size of the rendered envelope, or 0 if no copy has one. */
  readonly envelopeBytes: number;
  /**
   * The id of the publish. A follow-up message keeps the id that it had in the outbox of its source queue. Any other
   * message gets this field when its copies leave the topic.
   */
  readonly followUp?: { readonly queue: number; readonly sequence: number };
}

/** The options of a published message, which each queue applies once, when it stores its copy. */
export interface CopyOptions
  extends Pick<MessageOptions, "delayMs" | "priority" | "ttlMs" | "cost"> {
  /** How long a follow-up message was in transit before it reached the topic. */
  readonly ageMs: number;
}

/** A decoded body record. */
export interface BodyRecord {
  readonly sentAtMs: WallTimeMs;
  /** 16 bytes; all zero if the digest was not computed. */
  readonly bodyMd5: Uint8Array;
  readonly sender: string;
  readonly traceHeader: string | undefined;
  /** The message group id as the sender supplied it. */
  readonly groupId?: string | undefined;
  /** Supplied by the sender, or derived from the body by the API layer. */
  readonly deduplicationId?: string | undefined;
  /** Set for a copy. In a standard topic, a published message lacks it if all its copies are known to be raw. */
  readonly topic?: TopicFields | undefined;
  readonly copyOptions?: CopyOptions | undefined;
  /** At most 64. */
  readonly attributes: readonly BodyAttribute[];
  readonly body: Uint8Array;
}

/** Appends `record` to `writer`. The caller must keep the record within the size and attribute limits. */
export function encodeBodyRecord(writer: ByteWriter, record: BodyRecord, crc32: Crc32): void {
  assert(record.bodyMd5.length === 16, "an MD5 digest must have 16 bytes");
  assert(record.attributes.length <= ATTRIBUTES_MAX, "too many message attributes");
  const start = writer.length;
  writer.u32(0);
  writer.u32(0);
  writer.u48(record.sentAtMs);
  writer.raw(record.bodyMd5);
  const { traceHeader, groupId, deduplicationId, topic, copyOptions } = record;
  const trace = traceHeader === undefined ? 0 : TRACE;
  const group = groupId === undefined ? 0 : GROUP;
  const deduplication = deduplicationId === undefined ? 0 : DEDUPLICATION;
  const options = copyOptions === undefined ? 0 : COPY_OPTIONS;
  writer.u8(trace | group | deduplication | options | (topic === undefined ? 0 : TOPIC));
  writer.text(record.sender);
  if (topic !== undefined) writeTopic(writer, topic);
  if (traceHeader !== undefined) writer.text(traceHeader);
  if (groupId !== undefined) writer.text(groupId);
  if (deduplicationId !== undefined) writer.text(deduplicationId);
  if (copyOptions !== undefined) writeCopyOptions(writer, copyOptions);
  writer.varint(record.attributes.length);
  for (const attribute of record.attributes) {
    writer.text(attribute.name);
    writer.text(attribute.type);
    writer.blob(attribute.value);
  }
  writer.raw(record.body);
  const rest = start + BODY_RECORD_PREFIX_BYTES;
  assert(writer.length - start <= BODY_RECORD_BYTES_MAX, "body record too large");
  writer.setU32(start, writer.length - rest);
  writer.setU32(start + 4, crc32(writer.view(rest)));
}

/**
 * The bytes between the prefix and the body of a plain record, which is a record without digest, flags or attributes.
 * All plain records of one send share them.
 */
export interface PlainHead {
  readonly bytes: Uint8Array;
  /** The CRC of `bytes`, from which the CRC of each record continues. */
  readonly crc: number;
}

/** Builds the shared head of the plain records that `sender` sends at `sentAtMs`. */
export function plainRecordHead(sentAtMs: WallTimeMs, sender: string, crc32: Crc32): PlainHead {
  const writer = new ByteWriter(64);
  writer.u48(sentAtMs);
  writer.raw(NO_MD5);
  writer.u8(0);
  writer.text(sender);
  writer.varint(0);
  const bytes = writer.take();
  return { bytes, crc: crc32(bytes) };
}

/** Appends a plain record that consists of `head` (from `plainRecordHead`) and `body`. */
export function encodePlainRecord(
  writer: ByteWriter,
  head: PlainHead,
  body: Uint8Array,
  crc32: Crc32,
): void {
  const length = head.bytes.length + body.length;
  assert(length + BODY_RECORD_PREFIX_BYTES <= BODY_RECORD_BYTES_MAX, "body record too large");
  writer.u32(length);
  writer.u32(crc32(body, head.crc));
  writer.raw(head.bytes);
  writer.raw(body);
}

/** The send time and the field offsets of a plain record. */
export interface PlainRecord {
  sentAtMs: number;
  /** The offset at which the sender ends. Only topic fields, the attribute count (0) and the body follow. */
  senderEnd: number;
  bodyStart: number;
}

/** The offset of the sender in a plain record: after the prefix, send time, digest, flags and sender length. */
export const PLAIN_SENDER_START: number = BODY_RECORD_PREFIX_BYTES + 6 + 16 + 1 + 1;

/**
 * Locates the fields of a plain record without decoding it. Returns false if the record has a digest, any flag
 * but that of a topic, attributes, or a sender of 128 bytes or more. The caller must verify the record's integrity.
 */
export function readPlainRecord(bytes: Uint8Array, into: PlainRecord): boolean {
  const at = readHead(bytes, into, TOPIC);
  if (at === undefined || bytes[at] !== 0) return false;
  into.bodyStart = at + 1;
  return true;
}

/** The field offsets of a record that is plain except for its trace header and its attributes. */
export interface PackableRecord extends PlainRecord {
  /** The offset of the trace header, or else of the attribute count. */
  metadataStart: number;
  isTraced: boolean;
}

/** Like `readPlainRecord`, but also accepts a trace header and attributes. */
export function readPackableRecord(bytes: Uint8Array, into: PackableRecord): boolean {
  const at = readHead(bytes, into, TOPIC | TRACE);
  if (at === undefined) return false;
  into.metadataStart = at;
  into.isTraced = ((bytes[FLAGS_OFFSET] ?? 0) & TRACE) !== 0;
  into.bodyStart = at + 1;
  if (!into.isTraced && bytes[at] === 0) return true;
  const reader = new ByteReader(bytes, at);
  if (into.isTraced) reader.skip(reader.varint());
  // The name, the type and the value of an attribute each start with their length.
  for (let left = 3 * reader.varint(); left > 0 && reader.ok; left--) reader.skip(reader.varint());
  into.bodyStart = reader.position;
  return reader.ok;
}

/** Whether the record has the digest of its body. */
export function hasBodyDigest(bytes: Uint8Array): boolean {
  for (let at = FLAGS_OFFSET - NO_MD5.length; at < FLAGS_OFFSET; at++)
    if (bytes[at] !== 0) return true;
  return false;
}

/** Reads the send time and locates the sender. Returns the offset that follows the sender and any topic fields. */
function readHead(bytes: Uint8Array, into: PlainRecord, allowedFlags: number): number | undefined {
  const flags = bytes[FLAGS_OFFSET] ?? 0;
  const senderLength = bytes[FLAGS_OFFSET + 1] ?? 0x80;
  if ((flags & ~allowedFlags) !== 0 || senderLength >= 0x80 || hasBodyDigest(bytes))
    return undefined;
  let sentAt = 0;
  for (let i = 5; i >= 0; i--) sentAt = sentAt * 0x100 + (bytes[BODY_RECORD_PREFIX_BYTES + i] ?? 0);
  into.sentAtMs = sentAt;
  let at = PLAIN_SENDER_START + senderLength;
  into.senderEnd = at;
  if ((flags & TOPIC) !== 0) at += 2 + (bytes[at] ?? 0) + (bytes[at + 1] ?? 0) * 0x100;
  return at < bytes.length ? at : undefined;
}

/** Advances the reader past a record without verifying its CRC. An invalid length fails the reader. */
export function walkBodyRecord(reader: ByteReader): void {
  const rest = reader.u32();
  reader.skip(4);
  const restMax = BODY_RECORD_BYTES_MAX - BODY_RECORD_PREFIX_BYTES;
  if (rest < BODY_RECORD_REST_MIN || rest > restMax) reader.fail();
  reader.skip(rest);
}

/** Returns the total size of the record at `offset` of `data`, or undefined if its prefix is out of bounds. */
export function bodyRecordLength(data: Uint8Array, offset: number): number | undefined {
  if (offset < 0 || offset + BODY_RECORD_PREFIX_BYTES > data.length) return undefined;
  const length =
    (data[offset] ?? 0) +
    (data[offset + 1] ?? 0) * 0x100 +
    (data[offset + 2] ?? 0) * 0x1_0000 +
    (data[offset + 3] ?? 0) * 0x100_0000;
  return length + BODY_RECORD_PREFIX_BYTES;
}

/**
 * Whether `bytes` are exactly one record with a valid checksum. The minimum size also rejects all-zero bytes, which a
 * lost or misdirected write leaves on disk and which would otherwise pass as an empty record with checksum zero.
 */
export function isIntactBodyRecord(bytes: Uint8Array, crc32: Crc32): boolean {
  if (bytes.length < BODY_RECORD_PREFIX_BYTES + BODY_RECORD_REST_MIN) return false;
  const reader = new ByteReader(bytes);
  if (reader.u32() !== bytes.length - BODY_RECORD_PREFIX_BYTES) return false;
  return reader.u32() === crc32(bytes.subarray(BODY_RECORD_PREFIX_BYTES));
}

/** Verifies and decodes exactly one record, prefix included. Returns undefined if it is corrupt. */
export function decodeBodyRecord(bytes: Uint8Array, crc32: Crc32): BodyRecord | undefined {
  return isIntactBodyRecord(bytes, crc32) ? readBodyRecord(bytes) : undefined;
}

/** Decodes a record whose checksum has already been verified. Returns undefined if it is malformed. */
export function readBodyRecord(bytes: Uint8Array): BodyRecord | undefined {
  const reader = new ByteReader(bytes, BODY_RECORD_PREFIX_BYTES);
  const sentAtMs = wallTime(reader.u48());
  const bodyMd5 = reader.raw(16);
  const flags = reader.u8();
  const sender = reader.text();
  const topic = (flags & TOPIC) === 0 ? undefined : readTopic(reader);
  const traceHeader = (flags & TRACE) === 0 ? undefined : reader.text();
  const groupId = (flags & GROUP) === 0 ? undefined : reader.text();
  const deduplicationId = (flags & DEDUPLICATION) === 0 ? undefined : reader.text();
  const copyOptions = (flags & COPY_OPTIONS) === 0 ? undefined : readCopyOptions(reader);
  if (flags > (TRACE | GROUP | DEDUPLICATION | TOPIC | COPY_OPTIONS)) return undefined;
  const attributes = readAttributes(reader);
  const body = reader.raw(reader.remaining);
  if (!reader.ok) return undefined;
  const record = { sentAtMs, bodyMd5, sender, traceHeader, attributes, body };
  if (copyOptions !== undefined) return { copyOptions, topic, groupId, deduplicationId, ...record };
  if (topic !== undefined) return { topic, groupId, deduplicationId, ...record };
  if (groupId === undefined && deduplicationId === undefined) return record;
  return { ...record, groupId, deduplicationId };
}

/** Reads an attribute count and the attributes. Too large a count fails the reader. */
export function readAttributes(reader: ByteReader): BodyAttribute[] {
  const count = reader.varint();
  if (count > ATTRIBUTES_MAX) reader.fail();
  const attributes: BodyAttribute[] = [];
  for (let i = 0; i < count && reader.ok; i++) {
    attributes.push({ name: reader.text(), type: reader.text(), value: reader.blob() });
  }
  return attributes;
}

/** Returns the size of the envelope that a record's copies may have, or 0, without decoding the record. */
export function storedEnvelopeBytes(bytes: Uint8Array): number {
  if (((bytes[FLAGS_OFFSET] ?? 0) & TOPIC) === 0) return 0;
  const reader = new ByteReader(bytes, FLAGS_OFFSET + 1);
  reader.skip(reader.varint() + 2);
  return reader.varint();
}

/** Returns the copy options of the record at `offset`. A record without any is not decoded. */
export function storedCopyOptions(data: Uint8Array, offset: number): CopyOptions | undefined {
  if (((data[offset + FLAGS_OFFSET] ?? 0) & COPY_OPTIONS) === 0) return undefined;
  return readBodyRecord(data.subarray(offset, offset + (bodyRecordLength(data, offset) ?? 0)))
    ?.copyOptions;
}

/** Whether the copies of any of these published messages have a cost. A message of length 0 has no record. */
export function hasCopyCost(
  data: Uint8Array,
  messages: readonly { readonly offset: number; readonly length: number }[],
): boolean {
  return messages.some(
    ({ offset, length }) => length > 0 && storedCopyOptions(data, offset)?.cost !== undefined,
  );
}

/** Adds the options for a published message's copies to its record. Returns the same record if there are none. */
export function withCopyOptions(
  record: BodyRecord,
  { delayMs, priority, ttlMs, cost }: MessageOptions,
  ageMs = 0,
): BodyRecord {
  if ((delayMs ?? priority ?? ttlMs ?? cost) === undefined) return record;
  return { copyOptions: { delayMs, priority, ttlMs, cost, ageMs }, ...record };
}

/** Appends a verified record with the id of its publish, unless it already has one. The record is not decoded. */
export function appendWithPublishId(
  writer: ByteWriter,
  record: Uint8Array,
  id: NonNullable<TopicFields["followUp"]>,
  crc32: Crc32,
): void {
  const reader = new ByteReader(record, FLAGS_OFFSET);
  const flags = reader.u8();
  reader.skip(reader.varint());
  const senderEnd = reader.position;
  const topic = (flags & TOPIC) === 0 ? EMPTY_TOPIC : reader.raw(reader.u16());
  if (!reader.ok || (topic !== EMPTY_TOPIC && hasPublishId(topic))) {
    writer.raw(record);
    return;
  }
  const start = writer.length;
  for (let at = 0; at < senderEnd; at++)
    writer.u8(at === FLAGS_OFFSET ? flags | TOPIC : (record[at] ?? 0));
  writer.u16(topic.length + PUBLISH_ID_BYTES);
  writer.raw(topic);
  writer.u48(id.queue);
  writer.u48(id.sequence);
  writer.raw(reader.raw(reader.remaining));
  const rest = start + BODY_RECORD_PREFIX_BYTES;
  writer.setU32(start, writer.length - rest);
  writer.setU32(start + 4, crc32(writer.view(rest)));
}

function hasPublishId(topic: Uint8Array): boolean {
  const reader = new ByteReader(topic);
  reader.varint();
  for (let texts = 0; texts < 3; texts++) reader.skip(reader.varint());
  return reader.remaining > 0;
}

function writeCopyOptions(writer: ByteWriter, options: CopyOptions): void {
  encodeOptions(writer, { retainsFromDue: true, ...options });
  writer.u48(options.ageMs);
}

function readCopyOptions(reader: ByteReader): CopyOptions {
  const { delayMs, priority, ttlMs, cost } = decodeOptions(reader);
  return { delayMs, priority, ttlMs, cost, ageMs: reader.u48() };
}

function writeTopic(writer: ByteWriter, topic: TopicFields): void {
  const start = writer.length;
  writer.u16(0);
  writer.varint(topic.envelopeBytes);
  writer.text(topic.arn);
  writer.text(topic.subject);
  writer.text(topic.baseUrl);
  if (topic.followUp !== undefined) {
    writer.u48(topic.followUp.queue);
    writer.u48(topic.followUp.sequence);
  }
  assert(writer.length - start <= 0xffff, "topic fields too large");
  writer.setU16(start, writer.length - start - 2);
}

function readTopic(reader: ByteReader): TopicFields {
  const end = reader.u16() + reader.position;
  const envelopeBytes = reader.varint();
  const topic = {
    envelopeBytes,
    arn: reader.text(),
    subject: reader.text(),
    baseUrl: reader.text(),
  };
  if (reader.position === end) return topic;
  const followUp = { queue: reader.u48(), sequence: reader.u48() };
  if (reader.position !== end || followUp.queue === 0 || followUp.sequence === 0) reader.fail();
  return { followUp, ...topic };
}
