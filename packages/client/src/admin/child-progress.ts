/** Describes the progress of a parent's children, in the words that the command line and the console both show. */
import { formatCount } from "@kqueuey/contract";
import type { ChildCounts } from "../api/new-message.ts";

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
