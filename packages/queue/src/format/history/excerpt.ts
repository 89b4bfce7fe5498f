/**
 * An excerpt is what a history keeps of a body record. It is empty if the body was lost on all replicas.
 *
 *     u48 send time · varint length of the whole body · text message group id · [metadata] · the start of the body
 *     metadata: text deduplication key · varint queue of the publish, or 0 · [varint sequence of the publish]
 *               varint attribute count · for each attribute (text name, text type, blob value) · u8 number left out
 *
 * The top bit of the send time says that the metadata is present, which needs the rule `excerptsHaveMetadata`.
 */
import { ByteReader, type ByteWriter } from "@kqueuey/base";
import {
  type BodyAttribute,
  type BodyRecord,
  readAttributes,
  readBodyRecord,
  readPlainRecord,
  type TopicFields,
} from "../messages/body-record.ts";

const BODY_BYTES_MAX = 256;
/** The APIs allow less, but a body record has no limit of its own. */
const GROUP_LENGTH_MAX = 1_024;
/** The same for the group id and the key beside metadata, so that both forms have one maximum size. */
const ID_LENGTH_MAX = 256;
/** The encoded size of all attributes. An attribute that does not fit is left out whole. */
const ATTRIBUTE_BYTES_MAX = 512;
const HAS_METADATA = 2 ** 47;
/** The maximum size of an encoded excerpt. */
export const EXCERPT_BYTES_MAX: number = 16 + 3 * GROUP_LENGTH_MAX + BODY_BYTES_MAX;

/** A decoded excerpt. */
export interface Excerpt {
  readonly sentAtMs: number;
  readonly bodyLength: number;
  readonly groupId: string | undefined;
  readonly body: Uint8Array;
  readonly deduplicationId?: string | undefined;
  /** For a copy of a published message, what the id of the publish is derived from. */
  readonly publish?: TopicFields["followUp"] | undefined;
  readonly attributes?: readonly BodyAttribute[];
  /** The number of attributes that did not fit. */
  readonly omittedAttributes?: number;
}

const plain = { sentAtMs: 0, senderEnd: 0, bodyStart: 0 };

/** Appends the excerpt of a verified body record, or nothing if the record is lost. */
export function writeExcerpt(writer: ByteWriter, record: Uint8Array, keepsMetadata: boolean): void {
  // Topic fields lie between the sender and the attribute count, and may have the id of a publish.
  const isPlain = readPlainRecord(record, plain) && plain.bodyStart === plain.senderEnd + 1;
  const read = isPlain || record.length === 0 ? undefined : readBodyRecord(record);
  if (!isPlain && read === undefined) return;
  const start = read === undefined ? plain.bodyStart : record.length - read.body.length;
  const hasMetadata = keepsMetadata && read !== undefined;
  writer.u48(((read ?? plain).sentAtMs % HAS_METADATA) + (hasMetadata ? HAS_METADATA : 0));
  writer.varint(record.length - start);
  writer.text(read?.groupId?.slice(0, hasMetadata ? ID_LENGTH_MAX : GROUP_LENGTH_MAX) ?? "");
  if (hasMetadata) writeMetadata(writer, read);
  writer.raw(record.subarray(start, start + BODY_BYTES_MAX));
}

/** Decodes an excerpt. Returns undefined if the body was lost. */
export function readExcerpt(bytes: Uint8Array): Excerpt | undefined {
  const reader = new ByteReader(bytes);
  const time = reader.u48();
  const excerpt = {
    sentAtMs: time % HAS_METADATA,
    bodyLength: reader.varint(),
    groupId: reader.text() || undefined,
    ...(time >= HAS_METADATA && readMetadata(reader)),
    body: reader.raw(reader.remaining),
  };
  return reader.ok ? excerpt : undefined;
}

function writeMetadata(writer: ByteWriter, record: BodyRecord): void {
  const publish = record.topic?.followUp;
  writer.text(record.deduplicationId?.slice(0, ID_LENGTH_MAX) ?? "");
  writer.varint(publish?.queue ?? 0);
  if (publish !== undefined) writer.varint(publish.sequence);
  // A record has at most 64 attributes, so the varint of their count is one byte.
  const countAt = writer.length;
  writer.u8(0);
  let count = 0;
  for (const { name, type, value } of record.attributes) {
    if (value.length > ATTRIBUTE_BYTES_MAX) continue;
    const start = writer.length;
    writer.text(name);
    writer.text(type);
    writer.blob(value);
    if (writer.length - countAt - 1 > ATTRIBUTE_BYTES_MAX) writer.truncate(start);
    else count += 1;
  }
  if (count > 0) writer.view(countAt)[0] = count;
  writer.u8(record.attributes.length - count);
}

function readMetadata(
  reader: ByteReader,
): Pick<Excerpt, "deduplicationId" | "publish" | "attributes" | "omittedAttributes"> {
  const deduplicationId = reader.text() || undefined;
  const queue = reader.varint();
  const publish = queue === 0 ? undefined : { queue, sequence: reader.varint() };
  return {
    deduplicationId,
    publish,
    attributes: readAttributes(reader),
    omittedAttributes: reader.u8(),
  };
}
