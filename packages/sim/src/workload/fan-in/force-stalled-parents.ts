/**
 * Ends the parents that would wait forever, so that the queues drain. It acts only when nothing else is left and every
 * block has been reported, which is the state in which the checker `child-places` compares the counts with the endings.
 */
import type { Client, WorkloadContext } from "../context.ts";
import { changeRequest } from "../jobs/job-requests.ts";
import { type PeekedMessage, peekAtLeaders } from "../jobs/peek-at-leaders.ts";

const POLL_INTERVAL_MS = 200;

/** Polls until the run ends. Nested parents go first, so that their endings still reach waiting parents. */
export function forceStalledParents(context: WorkloadContext, client: Client): void {
  context.later(POLL_INTERVAL_MS, () => {
    const stalled = stalledParents(context);
    const nested = stalled.filter(({ job }) => job?.hasPlace);
    for (const { partition, sequence: message } of nested.length > 0 ? nested : stalled) {
      const change = client.random.chance(1, 4)
        ? ({ action: "cancel", message, delayMs: 0 } as const)
        : ({ action: "reschedule", message, delayMs: 0, acceptsIncomplete: true } as const);
      context.busy += 1;
      context.submit(client, changeRequest(partition, change, client.ids.next(), false), () => {
        context.busy -= 1;
      });
    }
    forceStalledParents(context, client);
  });
}

function stalledParents(context: WorkloadContext): PeekedMessage[] {
  const { cluster, queues, temporary, isWellBehaved, busy } = context;
  if (!isWellBehaved || busy > 0) return [];
  for (const group of cluster.activeGroups) {
    const machine = cluster.leadingReplica(group)?.machine;
    if (machine === undefined || !machine.unreported.isEmpty) return [];
  }
  const messages = [...queues, ...temporary].flatMap((queue) =>
    peekAtLeaders(cluster, queue, Number.POSITIVE_INFINITY),
  );
  return messages.every(({ job }) => job?.waitsForChildren) ? messages : [];
}
