/** Tests the derivation of request ids and content checksums, including compatibility with older versions. */
import { crc32 } from "node:zlib";
import type { Crc32 } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { nodeHost } from "../../host/node-host.ts";
import type { CallContext, NewMessage } from "../broker.ts";
import { unpackBodies } from "../broker.ts";
import {
  contentOfBodies,
  contentOfMessages,
  contentOfValues,
  ReceiveContents,
  RequestIds,
} from "./request-ids.ts";

const signal = new AbortController().signal;
const CALL: CallContext = { principal: "a", requestId: "one", signal };

/** Returns an id generator for a node that has already applied the ids in `known`. */
function idsAt(known: readonly string[] = []): (context: CallContext, content: number) => string {
  const isKnown = (id: Uint8Array): boolean => known.includes(Buffer.from(id).toString("hex"));
  const ids = new RequestIds(nodeHost, isKnown);
  return (context, content) => {
    const id = ids.make(context, "send", "q", () => content);
    return id.kind === "hash" ? Buffer.from(id.hash).toString("hex") : id.kind;
  };
}

describe("RequestIds.make", () => {
  test("retries share an id, which differs for other content, principals or request ids", () => {
    const make = idsAt();
    const first = make(CALL, 1);
    expect(make({ ...CALL, isFirstTry: false }, 1)).toBe(first);
    const others = [
      make(CALL, 2),
      make({ ...CALL, principal: "b" }, 1),
      make({ ...CALL, requestId: "two" }, 1),
      make({ principal: "a", signal }, 1),
      make({ principal: "a", signal }, 1),
    ];
    expect(new Set([first, ...others]).size).toBe(6);
  });

  test("a first attempt gets a fresh id if its id is already known", () => {
    const first = idsAt()(CALL, 1);
    expect(idsAt([first])({ ...CALL, isFirstTry: true }, 1)).not.toBe(first);
    expect(idsAt([first])(CALL, 1)).toBe(first);
  });

  test("a retry reuses the id of an older version that handled the first attempt", () => {
    const older = idsAt()(CALL, 0);
    expect(idsAt([older])(CALL, 1)).toBe(older);
  });
});

describe("the content checksum of a send", () => {
  const bodies = { bytes: new TextEncoder().encode("abc"), lengths: Uint32Array.of(1, 2) };

  test("packed and unpacked messages have the same content checksum", () => {
    expect(contentOfMessages(unpackBodies(bodies), crc32)).toBe(contentOfBodies(bodies, crc32));
  });

  test("any difference between messages changes the content checksum", () => {
    const message: NewMessage = { body: bodies.bytes, attributes: [] };
    const attribute = { name: "n", type: "String", value: bodies.bytes };
    const sends: NewMessage[][] = [
      [message],
      [{ ...message, delayMs: 0 }],
      [{ ...message, groupId: "g" }],
      [{ ...message, deduplicationId: "g" }],
      [{ ...message, attributes: [attribute] }],
      [{ ...message, attributes: [{ ...attribute, value: bodies.bytes.subarray(1) }] }],
      [message, message],
      unpackBodies(bodies),
      unpackBodies({ ...bodies, lengths: Uint32Array.of(2, 1) }),
    ];
    const contents = sends.map((messages) => contentOfMessages(messages, crc32));
    expect(new Set(contents).size).toBe(sends.length);
    expect(contentOfValues([1], crc32)).not.toBe(contentOfValues([2], crc32));
  });
});

test("the checksum of a receive ignores the wait time, covers all other options and is stable across versions", () => {
  const options = { maxMessages: 10, maxBytes: 4_096, visibilityTimeoutMs: 30_000, waitMs: 900 };
  const contents = new ReceiveContents();
  const first = contents.of(options, crc32);
  expect(first).toBe(contentOfValues({ ...options, waitMs: 0 }, crc32));
  const others = [
    { ...options, maxMessages: 9 },
    { ...options, maxBytes: 4_095 },
    { ...options, visibilityTimeoutMs: 0 },
    { ...options, inFlightMax: 5 },
    { ...options, attemptId: "a" },
  ];
  const all = others.map((each) => {
    expect(contents.of(options, crc32)).toBe(first);
    return contents.of(each, crc32);
  });
  expect(new Set([first, ...all]).size).toBe(6);
  expect(contents.of({ ...options, waitMs: 20 }, crc32)).toBe(first);
});

test("consecutive receives with the same options compute the checksum only once", () => {
  let sums = 0;
  const counted: Crc32 = (bytes, seed) => {
    sums += 1;
    return crc32(bytes, seed);
  };
  const contents = new ReceiveContents();
  for (const waitMs of [900, 20, 20]) contents.of({ maxMessages: 10, waitMs }, counted);
  expect(sums).toBe(1);
});

test("every call without a request id gets a unique 16-byte id", () => {
  const make = idsAt();
  const drawn = Array.from({ length: 600 }, () => make({ principal: "a", signal }, 1));
  expect(new Set(drawn).size).toBe(600);
  expect(new Set(drawn.map(({ length }) => length))).toEqual(new Set([32]));
});

test("random bytes for ids are generated in batches for hundreds of calls", () => {
  const ids = new RequestIds(nodeHost, () => false);
  const hashes = Array.from({ length: 600 }, () =>
    ids.make({ principal: "a", signal }, "send", "q"),
  );
  const made = new Set(hashes.map((id) => id.kind === "hash" && id.hash.buffer));
  expect(made.size).toBeLessThan(6);
});

test("default content and checksums are stable across versions", () => {
  const ids = new RequestIds(nodeHost, () => false);
  expect(ids.make(CALL, "delete", "q")).toEqual(ids.make(CALL, "delete", "q", () => 0));
  expect(contentOfValues([1], crc32)).toBe(crc32("[1]"));
  const one = { maxMessages: 1 };
  expect(new ReceiveContents().of(one, crc32)).toBe(contentOfValues({ ...one, waitMs: 0 }, crc32));
});
