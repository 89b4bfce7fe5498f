/** Counts the copies in a command that has not been applied yet, so that a leader can prepare their next step. */
import { storedCopyOptions } from "../messages/body-record.ts";
import { fieldsOf } from "../routing/addressing.ts";
import { MATCH_BYTES, readPublish, subscriptionAt } from "../topics/publish-commands.ts";
import { CopyRow } from "./copy-table.ts";
import { readDeliver } from "./transfer-commands.ts";

/** Returns the number of copies that a valid publish has for each subscription. */
export function countPublishedCopies(publish: Uint8Array): ReadonlyMap<number, number> {
  const counts = new Map<number, number>();
  for (const { matches } of readPublish(fieldsOf(publish))) {
    for (let at = 0; at < matches.length; at += MATCH_BYTES)
      increment(counts, subscriptionAt(matches, at));
  }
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
  for (const row = new CopyRow(copies); row.next(); )
    if (delays[row.index] === 0) increment(counts, row.target);
  return counts;
}

function increment(counts: Map<number, number>, key: number): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}
