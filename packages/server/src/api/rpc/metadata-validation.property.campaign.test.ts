/** Checks that a packed send with a metadata column is equivalent to the same send as individual messages. */
import { crc32 } from "node:zlib";
import { must } from "@kqueuey/base";
import {
  decodeSendRequest,
  encodePackedSendRequest,
  encodeSendRequest,
  type HotNewMessageInput,
  KQueueyError,
  RELAXED_LIMITS,
  WireWriter,
} from "@kqueuey/contract";
import fc from "fast-check";
import { expect, test } from "vitest";
import { messageBytes, packedBytes } from "../../auth/limits/sent-bytes.ts";
import { type NewMessage, unpackBodies } from "../../broker/broker.ts";
import { contentOfBodies, contentOfMessages } from "../../broker/calls/request-ids.ts";
import { validateMessage } from "./message-validation.ts";
import { isValidMetadata } from "./metadata-validation.ts";

const writer = new WireWriter();
const HEAD = { queue: "q", omitSuccesses: false, requestId: "r" };

const text = fc.oneof(
  fc.string({ minLength: 1 }),
  fc.string({ unit: "binary", minLength: 1, maxLength: 100, size: "max" }),
);
const name = fc.stringMatching(/^[\w.-]{1,20}$/);
const attribute = fc.oneof(
  fc.record({ name, type: fc.constantFrom("String", "", 'String. "é"\\\n'), value: text }),
  fc.record({ name, type: fc.constant("Number"), value: fc.integer().map(String) }),
  fc.record({ name, type: fc.constant("Binary"), value: fc.uint8Array({ minLength: 1 }) }),
);
const message = fc.record({
  body: text,
  traceHeader: fc.option(fc.oneof(text, fc.constant("")), { nil: undefined }),
  attributes: fc.uniqueArray(attribute, { maxLength: 4, selector: (each) => each.name }),
});

function pack(messages: readonly HotNewMessageInput[]) {
  const bodies = messages.map(({ body }) => body);
  const bodyBytes = Uint32Array.from(bodies, (body) => Buffer.byteLength(body));
  encodePackedSendRequest(writer, { bodies, bodyBytes, metadata: messages, ...HEAD });
  return must(decodeSendRequest(writer.take()).packed, "packed bodies");
}

function isValid(each: NewMessage): boolean {
  return validateMessage(each, RELAXED_LIMITS) === undefined;
}

function expectEquivalent(inputs: readonly HotNewMessageInput[]): void {
  const packed = pack(inputs);
  encodeSendRequest(writer, { messages: inputs, ...HEAD });
  const { messages } = decodeSendRequest(writer.take());
  expect(unpackBodies(packed)).toEqual(messages);
  expect(packedBytes(packed)).toBe(messageBytes(messages));
  expect(contentOfBodies(packed, crc32)).toBe(contentOfMessages(messages, crc32));
  const isAccepted =
    packed.metadata === undefined || isValidMetadata(packed.metadata, RELAXED_LIMITS);
  expect(isAccepted).toBe(messages.every(isValid));
}

function resultOf(check: () => boolean): boolean | string {
  try {
    return check();
  } catch (error) {
    return KQueueyError.from(error).code;
  }
}

test("both encodings of a send have the same messages, request id, size and validity", () => {
  fc.assert(fc.property(fc.array(message, { minLength: 1, maxLength: 4 }), expectEquivalent));
});

test("both encodings of a full batch have the same request id", () => {
  const attributesOf = (i: number) => [{ name: "n".repeat(60), type: "String", value: `${i}` }];
  expectEquivalent(
    Array.from({ length: 1_000 }, (_, i) => ({ body: "b", attributes: attributesOf(i) })),
  );
});

test.each([0, 31, 32, 69])("both encodings agree if only item %i is not short ASCII text", (at) => {
  const usual = { name: "kind", type: "String", value: "new" };
  const messages = Array.from(
    { length: 70 },
    (_, i): HotNewMessageInput =>
      i % 3 === 0 ? { body: "b" } : { body: "b", traceHeader: `${i}`, attributes: [usual] },
  );
  const others = [
    { traceHeader: "t".repeat(128) },
    { attributes: [{ ...usual, value: "é" }] },
    { attributes: [{ ...usual, name: "n".repeat(128) }] },
    { attributes: [{ ...usual, type: "Binary", value: Uint8Array.of(255) }] },
  ];
  for (const other of others) expectEquivalent(messages.with(at, { body: "b", ...other }));
});

test("both encodings have the same request id for value checksums of every decimal length", () => {
  // The checksum of a long value comes from the injected function.
  const packed = pack([
    { body: "b", attributes: [{ name: "a", type: "", value: "v".repeat(200) }] },
  ]);
  const bounds = Array.from({ length: 10 }, (_, power) => [10 ** power - 1, 10 ** power]).flat();
  for (const checksum of [...bounds, 2 ** 31, 2 ** 32 - 1]) {
    const crc = (bytes: Uint8Array, seed = 0) =>
      bytes.length === 200 ? checksum : crc32(bytes, seed);
    expect(contentOfBodies(packed, crc)).toBe(contentOfMessages(unpackBodies(packed), crc));
  }
});

test("both encodings of a send agree at each limit of the metadata", () => {
  const valid = { name: "a", type: "String", value: "v" };
  for (const excess of [0, 1]) {
    const lists = [
      [{ ...valid, name: "n".repeat(256 + excess) }],
      [{ ...valid, name: "n".repeat(1 - excess) }],
      [{ ...valid, value: "v".repeat(1 - excess) }],
      [{ ...valid, value: "v".repeat(127 + excess) }],
      [{ ...valid, type: "Number", value: "1".repeat(64 + excess) }],
      Array.from({ length: 1 + excess }, () => valid),
      Array.from({ length: 10 + excess }, (_, i) => ({ ...valid, name: `a${i}` })),
    ];
    for (const attributes of lists) expectEquivalent([{ body: "b", attributes }]);
    expectEquivalent([{ body: "b", traceHeader: "t".repeat(1_024 + excess) }]);
  }
});

test("the scan of an item with a changed byte agrees with decoding and validating the item", () => {
  const attributes = ["String", "Number", "Binary"].map((type, i) => ({
    name: `${i}`,
    type,
    value: "12",
  }));
  const packed = pack([{ body: "b", traceHeader: "t", attributes }]);
  const { bytes, lengths } = must(packed.metadata, "a metadata column");
  const results = new Set<boolean | string>();
  for (const at of bytes.keys()) {
    for (const byte of [0, 1, 2, 0x20, 0x2f, 0x30, 0x3a, 0x41, 0x80, 0xff]) {
      const metadata = { bytes: bytes.with(at, byte), lengths };
      const result = resultOf(() => isValidMetadata(metadata, RELAXED_LIMITS));
      expect(result).toBe(resultOf(() => unpackBodies({ ...packed, metadata }).every(isValid)));
      results.add(result);
    }
  }
  expect(results).toEqual(new Set([true, false, "MALFORMED_REQUEST"]));
});

test("a length that is not in its shortest form is rejected", () => {
  const metadata = { bytes: Uint8Array.of(1, 0x81, 0, 0x61, 0), lengths: Uint32Array.of(5) };
  expect(() => isValidMetadata(metadata, RELAXED_LIMITS)).toThrow("shortest form");
});
