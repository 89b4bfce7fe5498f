/** Converts the state machine's counts of a parent's children to those that the APIs return. */
import type { HotChildCounts } from "@kqueuey/contract";
import type { ChildCounts } from "@kqueuey/queue";

/** Adds the number of pending children. */
export function withPending({ total, done, failed, failedIndexes }: ChildCounts): HotChildCounts {
  return { total, done, failed, pending: total - done - failed, failedIndexes };
}
