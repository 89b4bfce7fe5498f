/** Queue names, message ids and receipt handles, each with a parser that reports exactly what is invalid. */
import type { Brand } from "./brand.ts";
import { ownerOfManagedQueue } from "./managed-queues.ts";

/**
 * 1 to 80 letters, digits, hyphens and underscores. A FIFO queue's name ends in `.fifo`, which counts towards the 80.
 */
export type QueueName = Brand<string, "QueueName">;
/** A UUID in lower-case hex with hyphens. It does not change when the message is redelivered or moved. */
export type MessageId = Brand<string, "MessageId">;
/** Identifies one delivery of a message. It is opaque: pass it back exactly as received. */
export type ReceiptHandle = Brand<string, "ReceiptHandle">;

/** A parsed value, or the reason why parsing failed. */
export type Parsed<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly reason: string };

/** Longest queue name, in characters. */
export const QUEUE_NAME_LENGTH_MAX = 80;
/** Longest receipt handle, in characters. */
export const RECEIPT_HANDLE_LENGTH_MAX = 1_024;

/** The suffix that only the names of FIFO queues have. */
const FIFO_SUFFIX = ".fifo";
/** A longer queue name is rejected for its length alone. */
const INSPECTED_LENGTH_MAX = 1_024;
const NAME_CHARACTER = /^[A-Za-z0-9_-]$/;
const TOPIC_NAME = /^[A-Za-z0-9_-]+(\.fifo)?$/;
const TOPIC_NAME_LENGTH_MAX = 256;
const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/;

/** Returns whether `name` is the name of a FIFO queue. */
export function isFifoQueueName(name: string): boolean {
  return name.endsWith(FIFO_SUFFIX);
}

/** Parses and validates a queue name. The suffix of a managed dead-letter queue does not count towards its length. */
export function parseQueueName(text: string): Parsed<QueueName> {
  if (text.length === 0) return invalid("a queue name must not be empty");
  // Checking millions of characters one by one would block the event loop.
  if (text.length > INSPECTED_LENGTH_MAX) return nameTooLong(text.length);
  const owner = ownerOfManagedQueue(text);
  if (owner !== undefined && parseQueueName(owner).ok)
    return { ok: true, value: text as QueueName };
  let characters = 0;
  const suffixAt = isFifoQueueName(text) ? text.length - FIFO_SUFFIX.length : text.length;
  if (suffixAt === 0) return invalid("a queue name must have at least one character before .fifo");
  for (const character of text) {
    characters += 1;
    if (characters > suffixAt) continue;
    if (!NAME_CHARACTER.test(character)) {
      const shown = JSON.stringify(character);
      return invalid(
        `character ${characters} of the queue name is ${shown}; ` +
          "letters, digits, hyphens and underscores are allowed, as in Amazon SQS",
      );
    }
  }
  if (characters > QUEUE_NAME_LENGTH_MAX) return nameTooLong(characters);
  return { ok: true, value: text as QueueName };
}

function nameTooLong(characters: number): Parsed<QueueName> {
  return invalid(
    `the queue name has ${characters} characters; at most ${QUEUE_NAME_LENGTH_MAX} are allowed`,
  );
}

/** Parses and validates a topic name, by the rules of Amazon SNS. The suffix `.fifo` counts towards its length. */
export function parseTopicName(text: string): Parsed<string> {
  if (text.length <= TOPIC_NAME_LENGTH_MAX && TOPIC_NAME.test(text))
    return { ok: true, value: text };
  return invalid(
    `the topic name ${JSON.stringify(text.slice(0, 80))} must have 1 to ${TOPIC_NAME_LENGTH_MAX} ` +
      "letters, digits, hyphens and underscores, and may end in .fifo",
  );
}

/** Parses and validates a message id. */
export function parseMessageId(text: string): Parsed<MessageId> {
  if (!UUID.test(text)) {
    return invalid("a message id is a UUID in lower-case hex: 8-4-4-4-12 digits");
  }
  return { ok: true, value: text as MessageId };
}

/** Validates the syntax of a receipt handle. Only the cluster can verify that it issued the handle. */
export function parseReceiptHandle(text: string): Parsed<ReceiptHandle> {
  if (text.length === 0) return invalid("a receipt handle must not be empty");
  if (text.length > RECEIPT_HANDLE_LENGTH_MAX) {
    return invalid(
      `the receipt handle has ${text.length} characters; at most ${RECEIPT_HANDLE_LENGTH_MAX} are possible`,
    );
  }
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code < 0x21 || code > 0x7e) {
      return invalid(`character ${i + 1} of the receipt handle is not printable ASCII`);
    }
  }
  return { ok: true, value: text as ReceiptHandle };
}

function invalid(reason: string): { readonly ok: false; readonly reason: string } {
  return { ok: false, reason };
}
