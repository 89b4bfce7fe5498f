/** Pins the bytes of envelopes, and tests the topic fields of a body record. */
import { crc32 } from "node:zlib";
import { ByteWriter, decodeUtf8, encodeUtf8, wallTime } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { BodyRecord } from "../messages/body-record.ts";
import { decodeBodyRecord, encodeBodyRecord, readPlainRecord } from "../messages/body-record.ts";
import { measureCopy } from "./copy-size.ts";
import { measureEnvelope, renderEnvelope } from "./envelope.ts";
import { toBase64, toTimestamp } from "./text-formats.ts";

const ARN = "arn:aws:sns:us-east-1:000000000000:orders";
const TOPIC = { arn: ARN, subject: "", baseUrl: "https://kq.example", envelopeBytes: 700 };
const IDS = { messageId: "3f2a9c1e-5b7d-8e40-9a66-0c1d2e3f4a5b", sequence: 42, subscription: 255 };
const RECORD: BodyRecord = {
  sentAtMs: wallTime(1_709_210_096_007),
  bodyMd5: new Uint8Array(16),
  sender: "shop",
  traceHeader: undefined,
  attributes: [],
  body: encodeUtf8('{"a":"é😀"}\n\u0001\uffff'),
};
const ATTRIBUTES = [
  { name: "__proto__", type: "Number.int", value: encodeUtf8("1.50") },
  { name: "blob", type: "Binary.gz", value: Uint8Array.of(1, 2) },
  { name: "text", type: "String", value: Uint8Array.of(0xff) },
];

function encode(record: BodyRecord): Uint8Array {
  const writer = new ByteWriter();
  encodeBodyRecord(writer, record, crc32);
  return writer.take();
}

describe("the SNS envelope", () => {
  test("the envelope of a standard topic has its frozen bytes and its measured size", () => {
    const content = { ...RECORD, attributes: ATTRIBUTES };
    const topic = { ...TOPIC, subject: 'New "order"' };
    const envelope = renderEnvelope(content, topic, IDS);
    expect(decodeUtf8(envelope)).toBe(
      `{"Type":"Notification","MessageId":"${IDS.messageId}","TopicArn":"${ARN}",` +
        '"Subject":"New \\"order\\"","Message":"{\\"a\\":\\"é😀\\"}\\n\\u0001\\uffff",' +
        '"Timestamp":"2024-02-29T12:34:56.007Z","SignatureVersion":"1","Signature":"dW5zaWduZWQ=",' +
        '"SigningCertURL":"https://kq.example/SimpleNotificationService-unsigned.pem",' +
        `"UnsubscribeURL":"https://kq.example/?Action=Unsubscribe&SubscriptionArn=${ARN}:00000000-0000-8000-8000-0000000000ff",` +
        '"MessageAttributes":{"__proto__":{"Type":"Number.int","Value":"1.50"},' +
        '"blob":{"Type":"Binary.gz","Value":"AQI="},"text":{"Type":"Binary","Value":"/w=="}}}',
    );
    expect(measureEnvelope(content, topic)).toBe(envelope.length);
  });

  test("the envelope of a binary message on a FIFO topic has its frozen bytes and its measured size", () => {
    const content = { ...RECORD, body: Uint8Array.of(0xff, 0xfe, 0) };
    const topic = { ...TOPIC, arn: `${ARN}.fifo` };
    const envelope = renderEnvelope(content, topic, IDS);
    expect(decodeUtf8(envelope)).toBe(
      `{"Type":"Notification","MessageId":"${IDS.messageId}","SequenceNumber":"10000000000000000042",` +
        `"TopicArn":"${ARN}.fifo","Message":"//4A","MessageEncoding":"base64","Timestamp":"2024-02-29T12:34:56.007Z",` +
        `"UnsubscribeURL":"https://kq.example/?Action=Unsubscribe&SubscriptionArn=${ARN}.fifo:00000000-0000-8000-8000-0000000000ff"}`,
    );
    expect(measureEnvelope(content, topic)).toBe(envelope.length);
  });

  test("timestamps and base64 agree with those of Node", () => {
    for (let ms = 0; ms < 4_300_000_000_000; ms += 2_000_000_011)
      expect(toTimestamp(ms)).toBe(new Date(ms).toISOString());
    for (let length = 0; length < 70; length++) {
      const bytes = Uint8Array.from({ length }, (_, at) => at * 59 + length);
      expect(toBase64(bytes)).toBe(Buffer.from(bytes).toString("base64"));
    }
  });
});

describe("the body record of a published message", () => {
  test("the topic fields survive encoding, and the sizes of both forms can be read", () => {
    const record = {
      ...RECORD,
      topic: TOPIC,
      groupId: "g",
      traceHeader: "t",
      attributes: ATTRIBUTES,
    };
    expect(decodeBodyRecord(encode(record), crc32)).toEqual(record);
    expect(measureCopy(encode(record))).toEqual({
      rawBytes: RECORD.body.length + 49,
      envelopeBytes: 700,
      hasTooManyAttributes: false,
    });
  });

  test("a record that has only a body and topic fields is plain", () => {
    const bytes = encode({ ...RECORD, topic: TOPIC });
    const plain = { sentAtMs: 0, senderEnd: 0, bodyStart: 0 };
    expect(readPlainRecord(bytes, plain)).toBe(true);
    expect(bytes.subarray(plain.bodyStart)).toEqual(RECORD.body);
  });

  test.each([10, 11])(
    "a raw copy with %i attributes is checked against the limit of ten",
    (length) => {
      const attributes = Array.from({ length }, () => ATTRIBUTES.slice(0, 1)).flat();
      expect(measureCopy(encode({ ...RECORD, attributes })).hasTooManyAttributes).toBe(length > 10);
    },
  );
});
