/** Determines whether one leader was in office throughout a period. Liveness bounds apply only to such periods. */
import type { Auditor } from "../auditor/auditor.ts";

/** Whether the last timestamped entry before `from` and the first entry at or after `to` have the same term. */
export function oneLeaderBetween(auditor: Auditor, from: number, to: number): boolean {
  // Entries without a timestamp, such as the first entry of a term, inherit the time of the previous entry.
  const stampedAt = auditor.at(lastBefore(auditor, from))?.now ?? 0;
  const before = auditor.at(lastBefore(auditor, stampedAt) + 1);
  const after = auditor.at(lastBefore(auditor, to) + 1);
  return before !== undefined && after !== undefined && before.term === after.term;
}

/** Returns the last index whose cluster time is before `time`. Cluster time is monotonic in the log. */
function lastBefore(auditor: Auditor, time: number): number {
  let [low, high] = [0, auditor.index];
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if ((auditor.at(middle)?.now ?? 0) < time) low = middle;
    else high = middle - 1;
  }
  return low;
}
