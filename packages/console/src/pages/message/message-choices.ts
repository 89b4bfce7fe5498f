/** Decides which actions the message page offers, and gives the reason if they are unavailable. */
import { whyUnchanged } from "../../messages/outcomes.ts";
import type { Lookup } from "./find-message.ts";

/** What can be done with a message that exists. */
export interface MessageChoices {
  /** The queue that stores the message. Deleting a dead letter there cannot remove a job that was just redriven. */
  readonly queue: string;
  readonly isDeadLetter?: true;
  /** For a dead letter, the queue to which a redrive returns it, unless that queue has been deleted. */
  readonly source: string | undefined;
  readonly disabledReason: string | undefined;
  /** A running message cannot be rescheduled, but it can be cancelled. */
  readonly isRunning?: true;
  /** Rescheduling a parent that waits for its children needs the user's acceptance. */
  readonly waitsForChildren?: true;
  /** Set for a parent whose flow is being cancelled. It cannot be rescheduled. */
  readonly isClosed?: true;
  /** Removing a child affects its parent. */
  readonly hasParent?: true;
}

/** Returns the choices for a message that was looked up in `queue`, or undefined if the message is gone. */
export function choicesOf(
  queue: string,
  { explained, message }: Pick<Lookup, "explained" | "message">,
): MessageChoices | undefined {
  if (explained.reason === "gone") return undefined;
  // A key that may not read the message still gets the explanation.
  const state = message?.state ?? explained.reason;
  const isHeld = state === "in_flight" || state === "moving";
  const isOwnLetter = explained.reason === "dead_letter";
  return {
    ...((isOwnLetter || message?.isDeadLetter) && { isDeadLetter: true }),
    ...(state === "in_flight" && { isRunning: true }),
    ...(explained.reason === "children" && { waitsForChildren: true }),
    ...(explained.job?.isClosed && { isClosed: true }),
    ...(explained.job?.hasParent && { hasParent: true }),
    queue: explained.deadLetterQueue ?? queue,
    source: message?.deadLetterSource ?? (isOwnLetter ? queue : undefined),
    disabledReason: isHeld ? whyUnchanged(state) : undefined,
  };
}
