/** Counts the copies and follow-up messages in an unapplied command, so that a leader can prepare their next step. */
import { completionsOf } from "../commands/job-commands.ts";
import { partsOf } from "../commands/keyed-batch.ts";
import { storedCopyOptions } from "../messages/body-record.ts";
import { fieldsOf } from "../routing/addressing.ts";
import { MATCH_BYTES, readPublish, subscriptionAt } from "../topics/publish-commands.ts";
import { CopyRow } from "./copy-table.ts";
import { isKeyedFollowUp } from "./keyed-follow-up.ts";
import { readDeliver, readDeliveredMessages } from "./transfer-commands.ts";

/** Returns the number of copies that a valid publish has for each subscription. */
export function countPublishedCopies(publish: Uint8Array): ReadonlyMap<number, number> {
  const counts = new Map<number, number>();
  for (const part of partsOf(publish))
    for (const { matches } of readPublish(fieldsOf(part))) addMatches(counts, matches);
  return counts;
}

/** Returns the number of copies that a valid `deliver` has for each queue, without those that have their own delay. */
export function countDeliveredCopies(deliver: Uint8Array): ReadonlyMap<number, number> {
  const counts = new Map<number, number>();
  const { copies } = readDeliver(fieldsOf(deliver));
  if (copies === undefined) return counts;
  const delays = copies.messages.map(
    ({ offset }) => storedCopyOptions(deliver, offset)?.delayMs ?? 0,
  );
  for (const row = new CopyRow(copies); row.next();)
    if (delays[row.index] === 0) increment(counts, row.target);
  return counts;
}

/** Returns the number of copies that a valid `deliver` publishes, by topic and subscription. */
export function countFollowUpCopies(
  deliver: Uint8Array,
): ReadonlyMap<number, ReadonlyMap<number, number>> {
  const topics = new Map<number, Map<number, number>>();
  for (const message of readDeliveredMessages(fieldsOf(deliver)).messages) {
    if (message?.publish === undefined) continue;
    const counts = topics.get(message.envelope.target) ?? new Map<number, number>();
    addMatches(counts, message.publish.matches);
    topics.set(message.envelope.target, counts);
  }
  return topics;
}

/** Returns the number of follow-up messages that valid completions have for each target, without the keyed ones. */
export function countShippableFollowUps(complete: Uint8Array): Map<number, number> {
  const counts = new Map<number, number>();
  for (const { messages } of completionsOf(complete))
    for (const message of messages)
      if (!isKeyedFollowUp(message)) increment(counts, message.target);
  return counts;
}

function addMatches(counts: Map<number, number>, matches: Uint8Array): void {
  for (let at = 0; at < matches.length; at += MATCH_BYTES)
    increment(counts, subscriptionAt(matches, at));
}

function increment(counts: Map<number, number>, key: number): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}
