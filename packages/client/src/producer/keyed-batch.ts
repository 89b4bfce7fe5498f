/** Prepares a batch that has a `batchKey`. It is never divided, because the key stands for exactly one request. */
import {
  formatBatchKey,
  isBatchKey,
  isRecord,
  KQueueyError,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import type { NewMessage } from "../api/new-message.ts";
import type { Rule } from "../validation/arguments.ts";
import type { InvalidMessage } from "../validation/data-schema.ts";
import { type OutgoingMessage, type QueueTraits, toOutgoingMessage } from "./outgoing-message.ts";

/** Accepts the option `batchKey`. */
export const isBatchKeyOption: Rule = (value) => {
  const { id, createdAt } = isRecord(value) ? value : { id: undefined, createdAt: undefined };
  const isValid =
    typeof id === "string" &&
    createdAt instanceof Date &&
    isBatchKey(formatBatchKey(id, createdAt.getTime()));
  return isValid
    ? undefined
    : "{ id, createdAt } with 1 to 36 letters, digits, hyphens and underscores, and a Date";
};

/** Returns the valid messages, and for every message its error or undefined. Throws BATCH_TOO_LARGE. */
export async function readKeyedBatch(
  source: Iterable<NewMessage> | AsyncIterable<NewMessage | InvalidMessage>,
  traits: QueueTraits,
): Promise<{ messages: OutgoingMessage[]; errors: (KQueueyError | undefined)[] }> {
  const { batchEntries, batchBytes } = RELAXED_LIMITS;
  const messages: OutgoingMessage[] = [];
  const errors: (KQueueyError | undefined)[] = [];
  let bytes = 0;
  for await (const input of source) {
    try {
      const message = toOutgoingMessage(input, traits);
      bytes += message.bytes;
      messages.push(message);
      errors.push(undefined);
    } catch (error) {
      errors.push(KQueueyError.from(error));
    }
    if (errors.length > batchEntries.max || bytes > batchBytes.max) {
      const text = `a batch with a batchKey can have at most ${batchEntries.max} messages and ${batchBytes.max} bytes: divide it, and give each part its own key`;
      throw new KQueueyError("BATCH_TOO_LARGE", text);
    }
  }
  return { messages, errors };
}
