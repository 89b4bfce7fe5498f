/** Determines why a dead letter failed, and names its source. */
import { describeExpiredLease, type PeekedMessage } from "@kqueuey/contract";

/** Names the queue in which a dead letter failed, or returns undefined for any other message. */
export function sourceNameOf({
  isDeadLetter,
  deadLetterSource,
}: PeekedMessage): string | undefined {
  return isDeadLetter ? (deadLetterSource ?? "a deleted queue") : undefined;
}

/**
 * Returns why the message failed, if a worker reported a reason or the lease of a dead letter expired. The attribute
 * outlasts a redrive, so a failure that the cluster has recorded is newer.
 */
export function failureOf(message: PeekedMessage): string | undefined {
  const { lastFailure } = message;
  const declared =
    lastFailure === undefined ? textAttribute(message, "DeadLetterReason") : undefined;
  return declared ?? describeExpiredLease(message) ?? lastFailure;
}

/** Returns the value of a string attribute, if the message has it. */
function textAttribute({ attributes }: PeekedMessage, name: string): string | undefined {
  const value = attributes.find((attribute) => attribute.name === name)?.value;
  return value?.case === "text" ? value.value : undefined;
}
