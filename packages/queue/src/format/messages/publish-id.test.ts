/** Tests that a record which gains the id of its publish has the form that the ordinary encoder writes. */
import { crc32 } from "node:zlib";
import { ByteWriter, wallTime } from "@kqueuey/base";
import { expect, test } from "vitest";
import { appendWithPublishId, type BodyRecord, encodeBodyRecord, NO_MD5 } from "./body-record.ts";

const ID = { queue: 2 ** 40, sequence: 7 };
const EMPTY = { arn: "", subject: "", baseUrl: "", envelopeBytes: 0 };
const TOPIC = { arn: "arn", subject: "ü", baseUrl: "url", envelopeBytes: 300 };

function encode(topic: BodyRecord["topic"]): Uint8Array {
  const writer = new ByteWriter();
  const head = {
    sentAtMs: wallTime(1),
    bodyMd5: NO_MD5,
    sender: "s".repeat(200),
    traceHeader: "t",
  };
  encodeBodyRecord(writer, { topic, attributes: [], body: Uint8Array.of(1, 2), ...head }, crc32);
  return writer.take();
}

test.each([
  ["without topic fields gains", undefined],
  ["with topic fields gains", TOPIC],
  ["of a follow-up message keeps", { followUp: { queue: 1, sequence: 1 }, ...TOPIC }],
])("a record %s the id of its publish", (_what, topic) => {
  const writer = new ByteWriter();
  writer.u8(0);
  appendWithPublishId(writer, encode(topic), ID, crc32);
  expect(writer.view(1)).toEqual(encode({ followUp: ID, ...EMPTY, ...topic }));
});
