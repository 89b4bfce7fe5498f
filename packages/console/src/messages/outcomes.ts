/** Explains why a request to cancel, reschedule or redrive a message had no effect. */

import { describeLeftMessages, sumLeftMessages } from "@kqueuey/client/shared";
import type { LeftMessages } from "@kqueuey/contract";

const REASONS: ReadonlyMap<string, string> = new Map([
  ["in_flight", "A worker is processing the message."],
  ["moving", "The message is being moved to another queue."],
  ["gone", "The message is no longer in the queue."],
  ["not_dead_letter", "The message is not a dead letter."],
  ["dead_letter", "The message is a dead letter. Redrive it instead."],
]);

const EFFECTIVE: ReadonlySet<string> = new Set(["cancelled", "rescheduled", "retried"]);

/** Returns the reason for the outcome of a `ChangeMessageResponse`, or undefined if the request took effect. */
export function whyUnchanged(outcome: string): string | undefined {
  if (EFFECTIVE.has(outcome)) return undefined;
  return REASONS.get(outcome) ?? `The cluster responded with "${outcome}".`;
}

/** Says what a redrive or a purge has left, with one sentence for each reason. Returns "" if it has left nothing. */
export function describeLeft(left: readonly LeftMessages[]): string {
  return sumLeftMessages(left)
    .map((each) => `It left ${describeLeftMessages(each)}.`)
    .join(" ");
}
