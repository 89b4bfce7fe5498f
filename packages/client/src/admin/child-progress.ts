/** Describes the progress of a parent's children, in the words that the command line and the console both show. */
import { formatCount } from "@kqueuey/contract";
import type { ChildCounts } from "../api/new-message.ts";

const CHILD_STATES: ReadonlyMap<string, string> = new Map([
  ["dead", "dead letter"],
  ["in_flight", "in flight"],
  ["waiting", "waiting for children"],
]);

/** How to repair a parent whose failed children have no dead letters. */
export const CHILD_REPAIR = "to send failed children again, call fanOut with the parent's id";

/** Returns a phrase such as "7 of 10 done, 1 failed, 2 pending". */
export function describeChildCounts({ total, done, failed, pending }: ChildCounts): string {
  const parts = [`${formatCount(done)} of ${formatCount(total)} done`];
  if (failed > 0) parts.push(`${formatCount(failed)} failed`);
  if (pending > 0) parts.push(`${formatCount(pending)} pending`);
  return parts.join(", ");
}

/** Lists the indexes of the failed children, or returns undefined if none has failed. */
export function describeFailedChildren({ failed, failedIndexes }: ChildCounts): string | undefined {
  if (failed === 0) return undefined;
  const unlisted = formatCount(failed - failedIndexes.length);
  if (failedIndexes.length === 0) return `${unlisted} whose indexes are not on record`;
  const list = failedIndexes.toSorted((a, b) => a - b).join(", ");
  const noun = failed === 1 ? "index" : "indexes";
  return failed > failedIndexes.length
    ? `${noun} ${list}, and ${unlisted} more`
    : `${noun} ${list}`;
}

/** Names the state of a listed child. */
export function describeChildState(state: string): string {
  return CHILD_STATES.get(state) ?? state;
}

/**
 * Names the repair for the failed children of parent `id` that no longer have a message, or returns undefined if there
 * are none. `listed` must be the complete listing of the parent's descendants.
 */
export function describeMissingChildren(
  id: string,
  { failedIndexes }: ChildCounts,
  listed: readonly {
    readonly parent?: { readonly id: string; readonly index?: number | undefined } | undefined;
  }[],
): string | undefined {
  const own = listed.filter(({ parent }) => parent?.id === id.toLowerCase());
  const held = new Set(own.map(({ parent }) => parent?.index));
  const missing = failedIndexes.filter((index) => !held.has(index)).toSorted((a, b) => a - b);
  if (missing.length === 0) return undefined;
  const subject =
    missing.length === 1
      ? `the failed child with the index ${missing.join()} has`
      : `the failed children with the indexes ${missing.join(", ")} have`;
  return `${subject} no dead letter to redrive: ${CHILD_REPAIR}`;
}
