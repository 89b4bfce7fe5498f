/** Tests of the parsers for queue names, message ids and receipt handles. */
import { describe, expect, test } from "vitest";
import {
  parseMessageId,
  parseQueueName,
  parseReceiptHandle,
  QUEUE_NAME_LENGTH_MAX,
} from "./ids.ts";
import { RELAXED_LIMITS } from "./limits.ts";
import { managedQueueNameOf, ownerOfManagedQueue } from "./managed-queues.ts";

describe("queue names", () => {
  test.each(["a", "orders", "Orders_2026-11", "x".repeat(80), "-", "_"])(
    "%s is a valid queue name",
    (text) => {
      expect(parseQueueName(text)).toEqual({ ok: true, value: text });
    },
  );

  test.each([
    ["", "a queue name must not be empty"],
    [
      "a b",
      'character 2 of the queue name is " "; letters, digits, hyphens and underscores are allowed, as in Amazon SQS',
    ],
    [
      "a/b",
      'character 2 of the queue name is "/"; letters, digits, hyphens and underscores are allowed, as in Amazon SQS',
    ],
    [
      "né",
      'character 2 of the queue name is "é"; letters, digits, hyphens and underscores are allowed, as in Amazon SQS',
    ],
    [
      "a\n",
      'character 2 of the queue name is "\\n"; letters, digits, hyphens and underscores are allowed, as in Amazon SQS',
    ],
    ["x".repeat(81), "the queue name has 81 characters; at most 80 are allowed"],
  ])("queue name %j is rejected with the exact reason", (text, reason) => {
    expect(parseQueueName(text)).toEqual({ ok: false, reason });
  });

  test("the parser and the limits agree on the maximum queue name length", () => {
    expect(RELAXED_LIMITS.queueNameBytes.max).toBe(QUEUE_NAME_LENGTH_MAX);
  });
});

describe("message ids", () => {
  test("a lower-case UUID is a valid message id", () => {
    const text = "0a1b2c3d-0000-4000-8000-00112233aabb";
    expect(parseMessageId(text)).toEqual({ ok: true, value: text });
  });

  test.each(["", "0A1B2C3D-0000-4000-8000-00112233AABB", "0a1b2c3d00004000800000112233aabb"])(
    "%j is not a valid message id",
    (text) => {
      const reason = "a message id is a UUID in lower-case hex: 8-4-4-4-12 digits";
      expect(parseMessageId(text)).toEqual({ ok: false, reason });
    },
  );
});

describe("receipt handles", () => {
  test("printable ASCII is accepted as a receipt handle", () => {
    expect(parseReceiptHandle("AQEB+/=_-.~")).toEqual({ ok: true, value: "AQEB+/=_-.~" });
  });

  test.each([
    ["", "a receipt handle must not be empty"],
    ["ab c", "character 3 of the receipt handle is not printable ASCII"],
    ["x".repeat(1_025), "the receipt handle has 1025 characters; at most 1024 are possible"],
  ])("%j is not a valid receipt handle", (text, reason) => {
    expect(parseReceiptHandle(text)).toEqual({ ok: false, reason });
  });
});

test.each(["q".repeat(80), `${"q".repeat(75)}.fifo`])(
  "a queue with the longest name has a valid managed queue (%#)",
  (owner) => {
    const name = managedQueueNameOf(owner);
    expect(ownerOfManagedQueue(name)).toBe(owner);
    expect(
      [name, `q${name}`, "q.dead.dead", ".dead"].map((each) => parseQueueName(each).ok),
    ).toEqual([true, false, false, false]);
  },
);
