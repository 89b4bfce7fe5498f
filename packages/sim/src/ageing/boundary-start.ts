/** Starts a run with its counters just below 2^31 or 2^32, where 32-bit arithmetic goes wrong. */
import type { ObservedGroups } from "../checkers/observed-groups.ts";
import type { SimCluster } from "../cluster/cluster.ts";
import { stream } from "../random-streams.ts";
import { ageCluster } from "./age-cluster.ts";

/** Terms cross only 2^31, because the terms from 2^32 on belong to a recovered group. */
const TERM_BOUNDARY = 2 ** 31;
/** An index and a term that no group reaches while it is founded. */
const AFTER_FOUNDING = 10_000;

/** Advances the queue ids, lets the run create its queues, and then advances the other counters. */
export function startBelowBoundary(
  cluster: SimCluster,
  { seed, bits }: { readonly seed: number; readonly bits: number },
  createQueues: () => void,
): void {
  const random = stream(seed, "age");
  const boundary = 2 ** bits;
  ageCluster(cluster, { index: AFTER_FOUNDING, term: AFTER_FOUNDING, nextQueueId: boundary - 1 });
  createQueues();
  ageCluster(cluster, {
    index: boundary - random.between(10, 50),
    term: TERM_BOUNDARY - 1,
    clusterMs: boundary - random.between(1_000, 3_000),
    nextNumber: boundary - random.between(2, 10),
  });
}

/** Whether the log index, term and time of a group, and the numbers of a queue, have all crossed the boundary. */
export function hasCrossedBoundary({ audits }: ObservedGroups, bits: number): boolean {
  const boundary = 2 ** bits;
  const auditors = [...audits.values()].map(({ auditor }) => auditor);
  const queues = auditors.flatMap(({ allQueues }) => [...allQueues.values()]);
  return (
    auditors.some(
      (auditor) =>
        Math.min(auditor.index, auditor.now) >= boundary &&
        (auditor.at(auditor.index)?.term ?? 0) >= TERM_BOUNDARY,
    ) &&
    queues.some(({ id }) => id >= boundary) &&
    queues.some(
      ({ firstNumber, nextSequence, nextToken }) =>
        firstNumber < boundary && Math.min(nextSequence, nextToken) > boundary,
    )
  );
}
