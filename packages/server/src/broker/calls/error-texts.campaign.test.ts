/** Pins the broker's error messages that released clients recognise by their text. */
import { describeUnavailablePartition } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { validateFifoMessages } from "../messages/fifo-messages.ts";
import { wideDeduplicationError } from "../partitions/queue-partitions.ts";
import { queueNotFound } from "./engine-call.ts";

test("the error for a missing queue starts with the queue's name", () => {
  expect(queueNotFound("orders").message).toMatch(/^queue orders does not exist/);
});

test("the error for a missing deduplication id names ContentBasedDeduplication", () => {
  const message = { body: Uint8Array.of(1), attributes: [], groupId: "a" };
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
  expect(validateFifoMessages([message], fifo)).toMatchObject({
    code: "INVALID_ARGUMENT",
    message: expect.stringContaining("ContentBasedDeduplication"),
    details: { reason: "deduplication-id-required" },
  });
});

test("the error for partitioning a queue with queue-wide deduplication names messageGroup", () => {
  expect(wideDeduplicationError("orders.fifo")).toMatchObject({
    code: "INVALID_ATTRIBUTE",
    message: expect.stringContaining("messageGroup"),
    details: { attribute: "partitions", reason: "deduplication-scope" },
  });
});

test("the error for an unavailable partition starts with the word partition", () => {
  const partition = { generation: 1, index: 0, group: 2 };
  expect(describeUnavailablePartition(partition, "no leader")).toMatch(/^partition /);
});
