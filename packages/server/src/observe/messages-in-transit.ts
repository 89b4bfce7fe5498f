/** Finds the messages in transit from the queues that a node leads, for its metrics and its conditions. */
import type { MonotonicMs } from "@kqueuey/base";
import { addInTransit, type InTransit } from "@kqueuey/queue";
import type { NodeEngine } from "@kqueuey/replica";

/** Messages that have been in transit for longer than this are reported as stuck. */
const STUCK_AFTER_MS = 60_000;

/**
 * Returns the messages in transit by the name of their source, longest wait first. One name covers the partitions of a
 * queue, and the deleted queues of that name whose messages have not arrived yet.
 */
export function findMessagesInTransit(
  engine: Pick<NodeEngine, "replicas">,
  nowMs: MonotonicMs,
): readonly (InTransit & { readonly queue: string })[] {
  const byName = new Map<string, InTransit>();
  for (const replica of engine.replicas()) {
    if (!replica.isLeader) continue;
    const { transit } = replica.machine;
    for (const [name, messages] of transit.sources(replica.clusterNow(nowMs)))
      byName.set(name, addInTransit(byName.get(name), messages));
  }
  const all = Array.from(byName, ([queue, messages]) => ({ queue, ...messages }));
  return all.sort((a, b) => b.oldestAgeMs - a.oldestAgeMs);
}

/** Returns the sources whose oldest message in transit is stuck, longest wait first. */
export function findStuckMessages(
  engine: Pick<NodeEngine, "replicas">,
  nowMs: MonotonicMs,
): ReturnType<typeof findMessagesInTransit> {
  return findMessagesInTransit(engine, nowMs).filter(
    ({ oldestAgeMs }) => oldestAgeMs > STUCK_AFTER_MS,
  );
}
