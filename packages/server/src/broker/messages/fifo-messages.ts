/**
 * Validates FIFO messages and hashes group ids and deduplication ids into the fixed-size keys that the state machine
 * uses.
 */

import { hash } from "node:crypto";
import { assert, toHex } from "@kqueuey/base";
import { errorWithReason, KQueueyError } from "@kqueuey/contract";
import type { RequestId } from "@kqueuey/queue";
import { type FifoMessage, type GroupedMessage, KEY_BYTES, type SendMessage } from "@kqueuey/queue";
import { type NewMessage, NO_DEDUPLICATION_ID, type QueueAttributes } from "../broker.ts";
import { digestOf } from "./digests.ts";

/** Returns the error that rejects the whole batch if any message is invalid for a FIFO queue. */
export function validateFifoMessages(
  messages: readonly NewMessage[],
  fifo: NonNullable<QueueAttributes["fifo"]>,
): KQueueyError | undefined {
  for (const { groupId, deduplicationId, delayMs, isKeyOptional, refusal } of messages) {
    if (refusal !== undefined) continue;
    if (groupId === undefined) {
      return invalid("a message for a FIFO queue must have a group id");
    }
    if (deduplicationId === undefined && !isKeyOptional && !fifo.contentBasedDeduplication) {
      return errorWithReason("deduplication-id-required", NO_DEDUPLICATION_ID);
    }
    if (delayMs !== undefined && delayMs > 0) {
      return invalid(
        "FIFO queues do not support per-message delays, because a delayed message would hold up its whole group: set the delay on the queue, or use a standard queue",
      );
    }
  }
  return undefined;
}

function invalid(text: string): KQueueyError {
  return new KQueueyError("INVALID_ARGUMENT", text);
}

/** Gives each message without a deduplication id one that only a retry of the same call repeats. */
export function withUniqueKeys(
  messages: readonly NewMessage[],
  requestId: RequestId,
): readonly NewMessage[] {
  if (messages.every(({ deduplicationId }) => deduplicationId !== undefined)) return messages;
  assert(requestId.kind === "hash", "the broker gives every send a hashed request id");
  const call = toHex(requestId.hash);
  return messages.map((message, at) => ({ deduplicationId: `${call}-${at}`, ...message }));
}

/**
 * Adds the group key and the deduplication key. The default deduplication id is the hex SHA-256 of the body. `key` is
 * hashed in place of the id, from which it differs for a child.
 */
export function fifoMessage(message: SendMessage, key?: string): FifoMessage {
  const deduplicationId = message.deduplicationId ?? hash("sha256", message.body, "hex");
  return {
    groupKey: keyOf(message.groupId ?? ""),
    deduplicationKey: keyOf(key ?? deduplicationId),
    ...message,
    deduplicationId,
  };
}

/** For standard queues: adds the group key if the message has a group id. */
export function groupedMessage(message: SendMessage): GroupedMessage {
  const { groupId } = message;
  return groupId === undefined ? message : { groupKey: keyOf(groupId), ...message };
}

/** Hashes a group id or deduplication id to a 16-byte key. */
export function keyOf(text: string): Uint8Array {
  return digestOf(text, KEY_BYTES);
}
