/**
 * Lifts the limits of the job workload's queues once it has been draining for a while. After the wall clock has jumped,
 * schedules catch up with hundreds of ticks, and a low rate would not let them out within the time limit of a run.
 */
import { hasLimits } from "@kqueuey/queue";
import { setRequest } from "../admin-requests.ts";
import type { Client, WorkloadContext } from "../context.ts";
import { changeGroupsRequest } from "./group-requests.ts";

const LIFT_AFTER_MS = 1_500;
const RESUME_INTERVAL_MS = 200;
const NO_LIMIT = { inFlight: 0, rate: undefined };
const UNLIMITED = { jobs: { limit: NO_LIMIT, groupLimit: NO_LIMIT, groupOverrides: [] } };

/** Polls until the run ends, because a change whose request timed out may still take effect. */
export function liftLimits(context: WorkloadContext, client: Client): void {
  const wasDraining = !context.isSending;
  context.later(LIFT_AFTER_MS, () => {
    const machine = context.cluster.leadingReplica()?.machine;
    for (const queue of wasDraining ? context.queues : []) {
      if (hasLimits(machine?.attributes(queue.id)?.jobs))
        context.submit(client, setRequest(queue, UNLIMITED, client.ids.next()), () => undefined);
    }
    liftLimits(context, client);
  });
}

/** Resumes the message groups that are still paused when the workload stops sending. It also polls until the end. */
export function resumeGroups(context: WorkloadContext, client: Client): void {
  context.later(RESUME_INTERVAL_MS, () => {
    const machine = context.cluster.leadingReplica()?.machine;
    for (const queue of context.isSending ? [] : context.queues) {
      const paused = machine?.attributes(queue.id)?.jobs?.pausedGroups ?? [];
      const changes = paused.map(({ group }) => ({ group, action: "resume" }) as const);
      if (changes.length > 0)
        context.submit(
          client,
          changeGroupsRequest(queue, changes, client.ids.next()),
          () => undefined,
        );
    }
    resumeGroups(context, client);
  });
}
