/** Validates a message's size and delay against the attributes of its queue. */
import { KQueueyError } from "@kqueuey/contract";
import type { QueueAttributes } from "@kqueuey/queue";
import type { NewMessage } from "../broker.ts";
import { formatDuration } from "./durations.ts";

/** The maximum delay in Amazon SQS. */
const SQS_DELAY_MAX_MS = 900_000;

/** Returns the size of a message as the limits count it. */
export function sizeWithAttributes(message: Pick<NewMessage, "body" | "attributes">): number {
  let bytes = message.body.length;
  for (const { name, type, value } of message.attributes) {
    bytes += Buffer.byteLength(name) + Buffer.byteLength(type) + value.length;
  }
  return bytes;
}

/** Returns an error if the message with its attributes exceeds the queue's maximum message size. */
export function validateMessageSize(
  message: NewMessage,
  attributes: QueueAttributes,
): KQueueyError | undefined {
  const bytes = sizeWithAttributes(message);
  if (bytes <= attributes.maximumMessageBytes) return undefined;
  return new KQueueyError(
    "MESSAGE_TOO_LARGE",
    `the message has ${bytes} bytes including its attributes; the queue's maximum is ${attributes.maximumMessageBytes}`,
    { details: { bytes, maximum: attributes.maximumMessageBytes } },
  );
}

/**
 * Returns whether the delay exceeds the SQS maximum and uses up part of the retention period, in which case it must be
 * validated against that period.
 */
export function hasLongDelay({ delayMs = 0, retainsFromDue }: NewMessage): boolean {
  return delayMs > SQS_DELAY_MAX_MS && retainsFromDue !== true;
}

/**
 * Returns an error if a long delay would outlast the retention period, which would lose the message silently. Delays of
 * up to 15 minutes are exempt, as in Amazon SQS.
 */
export function validateMessageDelay(
  message: NewMessage,
  attributes: QueueAttributes,
): KQueueyError | undefined {
  const { delayMs = 0 } = message;
  if (!hasLongDelay(message) || delayMs < attributes.retentionMs) return undefined;
  return new KQueueyError(
    "INVALID_ARGUMENT",
    `the message would be delayed for ${delayMs} ms, but the queue retains messages for only ${attributes.retentionMs} ms: set a longer retention`,
  );
}

/** A message that is available for at least this long after its delay needs no warning. */
const AMPLE_MS = 3_600_000;

/**
 * Returns a warning if the message's own delay uses up more than half of the retention period and leaves less than an
 * hour of it. Such sends have always been accepted, so they cannot be rejected.
 */
export function delayWarning(
  { delayMs = 0, retainsFromDue }: NewMessage,
  { retentionMs }: QueueAttributes,
): string | undefined {
  const leftMs = retentionMs - delayMs;
  if (retainsFromDue === true || leftMs >= Math.min(delayMs, AMPLE_MS)) return undefined;
  const when =
    leftMs > 0 ? `${formatDuration(leftMs)} after it is due` : "before it can be received";
  return `a message with a delay of ${formatDuration(delayMs)} expires ${when}, because the retention period of ${formatDuration(retentionMs)} counts from the send: set a longer retention`;
}
