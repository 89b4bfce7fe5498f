/**
 * Tests reading messages and receipts from a packed (column-oriented) receive response. A receipt run is the compact
 * encoding of several receipts from one response.
 */
import type { HotPackedMessages } from "@kqueuey/contract";
import { describe, expect, test } from "vitest";
import { receiptRunsOf, unpackMessages } from "./packed-message.ts";

function packed(seed: number): HotPackedMessages {
  return {
    bodies: { bytes: Buffer.from("onetwothree"), lengths: Uint32Array.of(3, 3, 5) },
    messageIds: Uint8Array.from({ length: 48 }, (_, i) => i + seed),
    receipts: {
      head: Uint8Array.of(seed, 1),
      parts: Uint8Array.from({ length: 24 }, (_, i) => i),
      tail: Uint8Array.of(seed, 2),
    },
    fencingToken: 40,
    sender: "someone",
    sentAtMs: 1_000,
    sentAfterMs: Uint32Array.of(0, 5, 7),
    firstReceivedAtMs: 2_000,
    firstReceivedAfterMs: Uint32Array.of(1, 0, 2),
    receiveCounts: Uint32Array.of(1, 2, 3),
    leaseRemainingMs: 30_000,
  };
}

describe("packed responses", () => {
  test("unpacked messages are in order and read their own column values", () => {
    const messages = unpackMessages(packed(3));
    expect(messages.map(({ body }) => Buffer.from(body).toString())).toEqual([
      "one",
      "two",
      "three",
    ]);
    const [, second] = messages;
    expect(second).toMatchObject({
      messageId: "13141516-1718-191a-1b1c-1d1e1f202122",
      receiptHandle: Buffer.from([3, 1, 8, 9, 10, 11, 12, 13, 14, 15, 3, 2]).toString("base64url"),
      fencingToken: 41,
      sender: "someone",
      sentAtMs: 1_005,
      firstReceivedAtMs: 2_000,
      receiveCount: 2,
      leaseRemainingMs: 30_000,
    });
  });

  test("encoding the receipts of all messages in order reproduces the response's receipt run", () => {
    const response = packed(3);
    const runs = receiptRunsOf(unpackMessages(response));
    expect(runs).toEqual([response.receipts]);
  });

  test("receipts from several responses are encoded as one run for each stretch from the same response", () => {
    const [first, second, third] = unpackMessages(packed(3));
    const [other] = unpackMessages(packed(9));
    if (!first || !second || !third || !other) throw new Error("messages are missing");
    const runs = receiptRunsOf([third, first, other, second]);
    expect(runs?.map(({ head, parts }) => [head[0], parts[0], parts.length])).toEqual([
      [3, 16, 16],
      [9, 0, 8],
      [3, 8, 8],
    ]);
  });

  test("receipts are not encoded as runs if any of them is a string handle", () => {
    expect(receiptRunsOf(["handle", ...unpackMessages(packed(3))])).toBeUndefined();
  });
});
