/** Replaces the body and the attributes of a copy with its envelope, for a receive, a peek or the history. */
import { ByteWriter } from "@kqueuey/base";
import { queueId, sequence } from "../ids.ts";
import { type BodyRecord, encodeBodyRecord, readBodyRecord } from "../messages/body-record.ts";
import { messageId } from "../messages/message-id.ts";
import { renderEnvelope } from "./envelope.ts";

/** Where a copy with an envelope comes from. */
export interface EnvelopeOrigin {
  /** The topic or its partition, and the sequence number of the publish there. */
  readonly topic: number;
  readonly sequence: number;
  readonly subscription: number;
}

const NO_MD5 = new Uint8Array(16);

/** Returns the record as its queue shows it. The stored digest is that of the bare message, and is left out. */
export function withEnvelope(
  record: BodyRecord,
  origin: EnvelopeOrigin,
  secret: Uint8Array,
): BodyRecord {
  if (record.topic === undefined) return record;
  const { followUp } = record.topic;
  const id = messageId(
    secret,
    queueId(followUp?.queue ?? origin.topic),
    sequence((followUp ?? origin).sequence),
  );
  const body = renderEnvelope(record, record.topic, { messageId: id, ...origin });
  return { ...record, body, bodyMd5: NO_MD5, attributes: [] };
}

/** Like `withEnvelope`, for an encoded record that may be lost or have no envelope. A new record has no checksum. */
export function shownRecord(
  bytes: Uint8Array,
  origin: EnvelopeOrigin | undefined,
  secret: Uint8Array | undefined,
): Uint8Array {
  if (origin === undefined || secret === undefined || bytes.length === 0) return bytes;
  const record = readBodyRecord(bytes);
  if (record?.topic === undefined) return bytes;
  const writer = new ByteWriter(record.topic.envelopeBytes + 256);
  const shown = withEnvelope(record, origin, secret);
  encodeBodyRecord(writer, shown, () => 0);
  return writer.view();
}
