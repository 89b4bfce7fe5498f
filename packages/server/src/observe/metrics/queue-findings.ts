/**
 * Exports the findings about queues, on which the alerts fire. A queue is judged as a whole, so the leader of group 0
 * reports every queue, whichever nodes lead its partitions.
 */
import { KQueueyError } from "@kqueuey/contract";
import { CallAborter } from "../../broker/call-signal.ts";
import type { HealthApi } from "../../broker/health-api.ts";
import type { Exposition } from "./exposition.ts";
import type { QueueSelection } from "./queue-metrics.ts";

/** Adds a series for each finding of the `queuesMax` most urgent queues of its kind, and of the named queues. */
export async function addQueueFindings(
  exposition: Exposition,
  health: HealthApi,
  { queuesMax, names }: QueueSelection,
): Promise<void> {
  if (queuesMax + names.size === 0) return;
  const context = { principal: "", signal: new CallAborter() };
  const query = { queue: "", search: "", listsKinds: true };
  // A node that has just lost its quorum must still report its other metrics.
  const verdict = await health.getQueueHealth(context, query).catch((error: unknown) => {
    if (!KQueueyError.is(error)) throw error;
  });
  for (const [finding, queues] of Object.entries(verdict?.queuesByKind ?? {})) {
    for (const queue of queues.filter((name, at) => at < queuesMax || names.has(name)))
      exposition.add("kqueuey_queue_finding", 1, { queue, finding });
  }
}
