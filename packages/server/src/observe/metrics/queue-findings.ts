/**
 * Exports the findings about queues, on which the alerts fire. A queue is judged as a whole, so the leader of group 0
 * reports every queue, whichever nodes lead its partitions.
 */
import { KQueueyError } from "@kqueuey/contract";
import { CallAborter } from "../../broker/call-signal.ts";
import type { HealthApi, QueueHealth } from "../../broker/health-api.ts";
import type { Exposition } from "./exposition.ts";
import type { QueueSelection } from "./queue-metrics.ts";

/** The longest wait for the health check. By default, Prometheus abandons a scrape after ten seconds. */
const CHECK_MS_MAX = 7_000;

/** Adds a series for each finding of the `queuesMax` most urgent queues of its kind, and of the named queues. */
export async function addQueueFindings(
  exposition: Exposition,
  health: HealthApi,
  { queuesMax, names }: QueueSelection,
): Promise<void> {
  if (queuesMax + names.size === 0) return;
  const verdict = await judgeQueues(health);
  if (verdict === undefined) {
    // Without this series, the alerts could not tell a failed check from healthy queues.
    exposition.add("kqueuey_queue_finding", 1, { queue: "", finding: "unknown" });
    return;
  }
  for (const [finding, queues] of Object.entries(verdict.queuesByKind ?? {})) {
    for (const queue of queues.filter((name, at) => at < queuesMax || names.has(name)))
      exposition.add("kqueuey_queue_finding", 1, { queue, finding });
  }
}

/** Returns undefined if the check fails or is slow, because a node in trouble must still report its other metrics. */
async function judgeQueues(health: HealthApi): Promise<QueueHealth | undefined> {
  const context = { principal: "", signal: new CallAborter() };
  const query = { queue: "", search: "", listsKinds: true };
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<undefined>((resolve) => {
    timer = setTimeout(() => resolve(undefined), CHECK_MS_MAX);
  });
  try {
    return await Promise.race([health.getQueueHealth(context, query), late]);
  } catch (error) {
    if (KQueueyError.is(error)) return undefined;
    throw error;
  } finally {
    clearTimeout(timer);
  }
}
