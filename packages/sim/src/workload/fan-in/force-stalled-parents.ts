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
    for (const parent of nested.length > 0 ? nested : stalled)
      endParent(context, client, parent, client.random.chance(1, 4));
    forceStalledParents(context, client);
  });
}

/** A closed parent refuses to be forced, and is then cancelled. */
function endParent(
  context: WorkloadContext,
  client: Client,
  parent: PeekedMessage,
  cancels: boolean,
): void {
  const { partition, sequence: message } = parent;
  const change = cancels
    ? ({ action: "cancel", message, delayMs: 0 } as const)
    : ({ action: "reschedule", message, delayMs: 0, acceptsIncomplete: true } as const);
  const request = changeRequest(partition, change, client.ids.next(), false);
  context.busy += 1;
  context.submit(client, request, ({ response }) => {
    context.busy -= 1;
    if (response.kind === "job" && response.result === "parent-closed")
      endParent(context, client, parent, true);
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
