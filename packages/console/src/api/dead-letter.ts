/** Determines why a dead-lettered message failed, and where a redrive should move it. */
import { sourceOf } from "@kqueuey/client/shared";
import { describeExpiredLease, ownerOfManagedQueue, type PeekedMessage } from "@kqueuey/contract";

/**
 * Whether only a task can redrive this dead letter of the queue `holder`, because the cluster has not stored its source
 * with it. The source of a topic's copy in a queue that the user has chosen is known only from its subscription.
 */
export function needsTaskToRedrive(letter: PeekedMessage, holder: string): boolean {
  const isCopy = letter.lastFailure?.startsWith("the subscribed queue ") === true;
  return letter.deadLetterSource === undefined || (isCopy && !ownerOfManagedQueue(holder));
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

/**
 * Returns the destination for a redrive, or undefined to move each message to the source that the cluster recorded. A
 * copy that a worker sent has no recorded source, so it needs an explicit destination. That is possible only if all
 * messages came from the same queue.
 */
export function redriveDestinationOf(letters: readonly PeekedMessage[]): string | undefined {
  const copies = letters.filter(({ deadLetterSource }) => deadLetterSource === undefined);
  const named = copies.map(sourceOf).find((source) => source !== undefined);
  return letters.every((letter) => (sourceOf(letter) ?? named) === named) ? named : undefined;
}
