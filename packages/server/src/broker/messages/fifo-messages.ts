/**
 * Validates FIFO messages and hashes group ids and deduplication ids into the fixed-size keys that the state machine
 * uses.
 */
import { hash } from "node:crypto";
import { errorWithReason, KQueueyError } from "@kqueuey/contract";
import { type FifoMessage, type GroupedMessage, KEY_BYTES, type SendMessage } from "@kqueuey/queue";
import { type NewMessage, NO_DEDUPLICATION_ID, type QueueAttributes } from "../broker.ts";
import { digestOf } from "../digests.ts";

/** Returns the error that rejects the whole batch if any message is invalid for a FIFO queue. */
export function validateFifoMessages(
  messages: readonly NewMessage[],
  fifo: NonNullable<QueueAttributes["fifo"]>,
): KQueueyError | undefined {
  for (const { groupId, deduplicationId, delayMs } of messages) {
    if (groupId === undefined) {
      return invalid("The request must contain the parameter MessageGroupId.");
    }
    if (deduplicationId === undefined && !fifo.contentBasedDeduplication) {
      return errorWithReason("deduplication-id-required", NO_DEDUPLICATION_ID);
    }
    if (delayMs !== undefined && delayMs > 0) {
      return invalid(
        "FIFO queues do not support per-message delays: set the delay on the queue instead",
      );
    }
  }
  return undefined;
}

function invalid(text: string): KQueueyError {
  return new KQueueyError("INVALID_ARGUMENT", text);
}

/** Adds the group key and the deduplication key. The default deduplication id is the hex SHA-256 of the body. */
export function fifoMessage(message: SendMessage): FifoMessage {
  const deduplicationId = message.deduplicationId ?? hash("sha256", message.body, "hex");
  return {
    groupKey: keyOf(message.groupId ?? ""),
    deduplicationKey: keyOf(deduplicationId),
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

/** Formats a FIFO sequence number as 20 digits with no leading zero. */
export function sequenceNumberOf(sequence: number): string {
  return `1${String(sequence).padStart(19, "0")}`;
}
