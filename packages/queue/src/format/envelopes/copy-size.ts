/** Measures a published message as the limits of a subscribed queue count it. */
import { encodeUtf8 } from "@kqueuey/base";
import { readBodyRecord, readPlainRecord, storedEnvelopeBytes } from "../messages/body-record.ts";

/** The number of attributes that a message in a queue may have. An envelope can carry more. */
const RAW_ATTRIBUTES_MAX = 10;

/** The sizes of the two forms of a copy. */
export interface CopySize {
  /** The body with the names, types and values of the attributes. */
  readonly rawBytes: number;
  /** 0 if no copy of the message has an envelope. */
  readonly envelopeBytes: number;
  /** True if a raw copy is undeliverable. */
  readonly hasTooManyAttributes: boolean;
}

const plain = { sentAtMs: 0, senderEnd: 0, bodyStart: 0 };

/** Measures exactly one body record, prefix included. A malformed record counts with its whole length. */
export function measureCopy(record: Uint8Array): CopySize {
  const envelopeBytes = storedEnvelopeBytes(record);
  if (readPlainRecord(record, plain))
    return {
      rawBytes: record.length - plain.bodyStart,
      envelopeBytes,
      hasTooManyAttributes: false,
    };
  const { body = record, attributes = [] } = readBodyRecord(record) ?? {};
  let rawBytes = body.length;
  for (const { name, type, value } of attributes)
    rawBytes += encodeUtf8(name + type).length + value.length;
  return { rawBytes, envelopeBytes, hasTooManyAttributes: attributes.length > RAW_ATTRIBUTES_MAX };
}
