/** Pins both forms of an excerpt, and tests their size limit. */
import { ByteWriter, toHex, wallTime } from "@kqueuey/base";
import { expect, test } from "vitest";
import { type BodyRecord, encodeBodyRecord, NO_MD5 } from "../messages/body-record.ts";
import { EXCERPT_BYTES_MAX, readExcerpt, writeExcerpt } from "./excerpt.ts";

const PUBLISH = { queue: 4, sequence: 5 };
const TOPIC = { arn: "", subject: "", baseUrl: "", envelopeBytes: 0, followUp: PUBLISH };

function excerptOf(fields: Partial<BodyRecord>, keepsMetadata = true): Uint8Array {
  const head = { sentAtMs: wallTime(7), bodyMd5: NO_MD5, sender: "", traceHeader: undefined };
  const [record, excerpt] = [new ByteWriter(), new ByteWriter()];
  encodeBodyRecord(record, { attributes: [], body: Uint8Array.of(9), ...head, ...fields }, () => 0);
  writeExcerpt(excerpt, record.view(), keepsMetadata);
  return excerpt.take();
}

test("only the form with metadata has the key, the publish and the attributes", () => {
  const attributes = [{ name: "a", type: "S", value: Uint8Array.of(8) }];
  const fields = { groupId: "g", deduplicationId: "k", attributes };
  const record = { topic: TOPIC, ...fields };
  expect(toHex(excerptOf(record, false))).toBe("07000000000001016709");
  expect(toHex(excerptOf(record))).toBe("070000000080010167016b0405010161015301080009");
  expect(readExcerpt(excerptOf(record))).toMatchObject({ sentAtMs: 7, ...fields });
  expect(readExcerpt(excerptOf({ topic: TOPIC }))?.publish).toEqual(PUBLISH);
});

test.each([
  [506, 1],
  [507, 0],
])("with a value of %d bytes, %d attributes fit, and the excerpt stays valid", (size, count) => {
  const attributes = [{ name: "a", type: "S", value: new Uint8Array(size) }];
  const ids = { groupId: "€".repeat(2_000), deduplicationId: "€".repeat(2_000) };
  const excerpt = excerptOf({ attributes, body: new Uint8Array(999), topic: TOPIC, ...ids });
  expect(readExcerpt(excerpt)?.attributes).toHaveLength(count);
  expect(readExcerpt(excerpt)?.omittedAttributes).toBe(1 - count);
  expect(excerpt.length).toBeLessThanOrEqual(EXCERPT_BYTES_MAX);
});
