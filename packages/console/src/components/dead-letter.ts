/** Determines the source queue of dead letters. */
import type { PeekedMessage } from "@kqueuey/contract";

/**
 * Returns a dead letter's source queue, or undefined for any other message. The cluster records the source when it
 * dead-letters a message; a copy sent by a worker's handler carries it in an attribute.
 */
export function sourceOf(message: PeekedMessage): string | undefined {
  return message.deadLetterSource ?? textAttribute(message, "DeadLetterSource");
}

/** Returns the value of a string attribute, if the message has it. */
export function textAttribute({ attributes }: PeekedMessage, name: string): string | undefined {
  const value = attributes.find((attribute) => attribute.name === name)?.value;
  return value?.case === "text" ? value.value : undefined;
}

/**
 * Returns the destination for a redrive, or undefined to move each message to its recorded source. Copies sent by
 * handlers have no recorded source, so they need an explicit destination, which exists only if all messages name the
 * same queue.
 */
export function redriveDestinationOf(letters: readonly PeekedMessage[]): string | undefined {
  const copies = letters.filter(({ deadLetterSource }) => deadLetterSource === undefined);
  const named = copies.map(sourceOf).find((source) => source !== undefined);
  return letters.every((letter) => (sourceOf(letter) ?? named) === named) ? named : undefined;
}
