/** Tests the validation and keying of messages before a send, and the stored names of move destinations. */

import { encodeUtf8, wallTime } from "@kqueuey/base";
import { DEFAULT_ATTRIBUTES, queueId, sequenceNumberOf } from "@kqueuey/queue";
import { expect, test } from "vitest";
import type { NewMessage } from "../broker.ts";
import {
  addDestinationName,
  DESTINATION_NAMES_ATTRIBUTE,
  findDestinationName,
} from "../moves/move-destinations.ts";
import { fifoMessage, groupedMessage, keyOf, validateFifoMessages } from "./fifo-messages.ts";
import { validateMessageDelay, validateMessageSize } from "./message-limits.ts";

const MESSAGE: NewMessage = { body: encodeUtf8("hello"), attributes: [] };
const DAY_MS = 86_400_000;

test("attributes count towards the maximum message size", () => {
  const attributes = [{ name: "ü", type: "Binary", value: new Uint8Array(10) }];
  const message = { ...MESSAGE, attributes };
  const errors = [22, 23].map((maximumMessageBytes) =>
    validateMessageSize(message, { ...DEFAULT_ATTRIBUTES, maximumMessageBytes }),
  );
  expect(errors).toMatchObject([
    { code: "MESSAGE_TOO_LARGE", details: { bytes: 23, maximum: 22 } },
    undefined,
  ]);
});

test("a delay over 15 minutes must be shorter than the retention period", () => {
  const isLate = (delayMs: number | undefined, retentionMs: number): boolean => {
    const message = delayMs === undefined ? MESSAGE : { ...MESSAGE, delayMs };
    return validateMessageDelay(message, { ...DEFAULT_ATTRIBUTES, retentionMs }) !== undefined;
  };
  expect([isLate(undefined, 0), isLate(900_000, 60_000), isLate(900_001, 60_000)]).toEqual([
    false,
    false,
    true,
  ]);
  expect([isLate(DAY_MS, DAY_MS), isLate(DAY_MS - 1, DAY_MS)]).toEqual([true, false]);
});

test("one invalid message rejects the whole FIFO batch", () => {
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
  const complete = { ...MESSAGE, groupId: "a", deduplicationId: "1" };
  const { deduplicationId, ...unnamed } = complete;
  const errorFor = (messages: readonly NewMessage[], isNamedByContent = false): unknown =>
    validateFifoMessages(messages, { ...fifo, contentBasedDeduplication: isNamedByContent })
      ?.message;
  expect([
    errorFor([complete, { ...complete, delayMs: 0 }]),
    errorFor([complete, MESSAGE]),
    errorFor([complete, unnamed]),
    errorFor([complete, unnamed], true),
    errorFor([complete, { ...complete, delayMs: 1 }]),
  ]).toEqual([
    undefined,
    "a message for a FIFO queue must have a group id",
    expect.stringMatching("MessageDeduplicationId provided explicitly"),
    undefined,
    "FIFO queues do not support per-message delays, because a delayed message would hold up its whole group: set the delay on the queue, or use a standard queue",
  ]);
  expect(deduplicationId).toBe("1");
});

test("group and deduplication ids are hashed to keys, and the body hash is the default deduplication id", () => {
  const record = { ...MESSAGE, sentAtMs: wallTime(1), bodyMd5: new Uint8Array(16), sender: "a" };
  const sent = { ...record, traceHeader: undefined, delayMs: undefined };
  const hash = "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824";
  expect(fifoMessage({ ...sent, groupId: "a" })).toEqual({
    ...sent,
    groupId: "a",
    deduplicationId: hash,
    groupKey: keyOf("a"),
    deduplicationKey: keyOf(hash),
  });
  const named = fifoMessage({ ...sent, groupId: "a", deduplicationId: "7" });
  expect([named.deduplicationId, named.deduplicationKey]).toEqual(["7", keyOf("7")]);
  expect(groupedMessage(sent)).toEqual(sent);
  expect(groupedMessage({ ...sent, groupId: "a" }).groupKey).toEqual(keyOf("a"));
  expect([sequenceNumberOf(1), sequenceNumberOf(2 ** 48)]).toEqual([
    "10000000000000000001",
    "10000281474976710656",
  ]);
});

test("the names of the ten most recent move destinations are kept", () => {
  let text = "";
  for (let id = 1; id <= 11; id++) text = addDestinationName(text, queueId(id), `q${id}`);
  text = addDestinationName(text, queueId(2), "other");
  const names = [1, 2, 3, 11].map((id) => findDestinationName(text, queueId(id)));
  expect(names).toEqual([undefined, "other", "q3", "q11"]);
  text = addDestinationName(text, queueId(12), "q12");
  expect([3, 2].map((id) => findDestinationName(text, queueId(id)))).toEqual([undefined, "other"]);
  // A malformed attribute value yields no name.
  for (const malformed of ["{}", '[1,["2","b"],[3,4],[5]]'])
    expect(findDestinationName(malformed, queueId(3))).toBeUndefined();
  expect([findDestinationName("", queueId(1)), DESTINATION_NAMES_ATTRIBUTE]).toEqual([
    undefined,
    "kqueuey.destinations",
  ]);
});
