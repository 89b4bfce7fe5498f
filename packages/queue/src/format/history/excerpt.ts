/**
 * An excerpt is what a history keeps of a body record. It is empty if the body was lost on all replicas.
 *
 *     u48 send time · varint length of the whole body · text message group id · the start of the body
 */
import { ByteReader, type ByteWriter } from "@kqueuey/base";
import { readBodyRecord, readPlainRecord } from "../messages/body-record.ts";

const BODY_BYTES_MAX = 256;
/** The APIs allow less, but a body record has no limit of its own. */
const GROUP_LENGTH_MAX = 1_024;
/** The maximum size of an encoded excerpt. */
export const EXCERPT_BYTES_MAX: number = 16 + 3 * GROUP_LENGTH_MAX + BODY_BYTES_MAX;

/** A decoded excerpt. */
export interface Excerpt {
  readonly sentAtMs: number;
  readonly bodyLength: number;
  readonly groupId: string | undefined;
  readonly body: Uint8Array;
}

const plain = { sentAtMs: 0, senderEnd: 0, bodyStart: 0 };

/** Appends the excerpt of a verified body record, or nothing if the record is lost. */
export function writeExcerpt(writer: ByteWriter, record: Uint8Array): void {
  const isPlain = readPlainRecord(record, plain);
  const read = isPlain || record.length === 0 ? undefined : readBodyRecord(record);
  if (!isPlain && read === undefined) return;
  const start = read === undefined ? plain.bodyStart : record.length - read.body.length;
  writer.u48((read ?? plain).sentAtMs);
  writer.varint(record.length - start);
  writer.text(read?.groupId?.slice(0, GROUP_LENGTH_MAX) ?? "");
  writer.raw(record.subarray(start, start + BODY_BYTES_MAX));
}

/** Decodes an excerpt. Returns undefined if the body was lost. */
export function readExcerpt(bytes: Uint8Array): Excerpt | undefined {
  const reader = new ByteReader(bytes);
  const excerpt = {
    sentAtMs: reader.u48(),
    bodyLength: reader.varint(),
    groupId: reader.text() || undefined,
    body: reader.raw(reader.remaining),
  };
  return reader.ok ? excerpt : undefined;
}
