/** Reads and changes the plan of replica moves for `/members`. The result has the form of `PlanResponse`. */
import { setImmediate } from "node:timers/promises";
import { KQueueyError } from "@kqueuey/contract";
import { type CatalogueEntry, isManagedQueue } from "@kqueuey/queue";
import { type DownNode, METADATA_GROUP, type NodeEngine, type PlanStep } from "@kqueuey/replica";
import { ITEMS_PER_BATCH } from "../../broker/batches.ts";
import { formatDuration } from "../../broker/messages/durations.ts";

/** The part of the engine that plans replica moves. */
export type Planner = Pick<
  NodeEngine,
  "plan" | "configurePlanner" | "leaderOf" | "members" | "replica"
>;

/** A change of the planner's settings. An omitted one keeps its value. */
export interface PlanChange {
  readonly stopped?: boolean | undefined;
  readonly replicas?: number | undefined;
}

const REASONS: Readonly<Record<NonNullable<PlanStep["reason"]>, string>> = {
  restore: "to restore a missing replica",
  "remove-node": "because the node is being removed",
  cancel: "because the node cannot receive its copy",
  shrink: "to match the replication factor",
  zones: "to spread the group over zones",
  balance: "to even out the replicas",
};

/** Returns the planner's settings and steps, and the number of queues that each node leads. */
export async function viewPlan(planner: Planner): Promise<object> {
  const plan = planner.plan();
  if (plan === undefined)
    throw new KQueueyError("UNAVAILABLE", "the planner is starting: try again shortly");
  const { replicas, isStopped: stopped, running, next, down, later } = plan;
  return {
    hasGroups: true,
    replicas,
    stopped,
    running: running.map(viewStep),
    next: next.map(viewStep),
    down: down.map((each) => ({
      node: each.node,
      deadInMs: each.deadInMs,
      description: `node ${each.node} is down: ${describeOutlook(each, stopped)}`,
    })),
    later: later.map(viewStep),
    leaders: await countLedQueues(planner),
  };
}

/** Commits the change and returns the plan that results from it. */
export async function changePlan(planner: Planner, change: PlanChange): Promise<object> {
  if (planner.plan() === undefined) {
    const why = "every node holds every queue in this cluster, so it has no plan to change";
    throw new KQueueyError("INVALID_ARGUMENT", why);
  }
  await new Promise<void>((resolve, reject) => {
    planner.configurePlanner({ isStopped: change.stopped, replicas: change.replicas }, (failed) => {
      if (failed === undefined) resolve();
      else reject(new KQueueyError(failed.code, failed.message));
    });
  });
  return viewPlan(planner);
}

/** Counts each open partition as a queue, and omits topics and managed dead-letter queues. */
async function countLedQueues(planner: Planner): Promise<readonly object[]> {
  const counts = new Map<number, number>();
  for (let after: string | undefined = ""; after !== undefined; await setImmediate()) {
    const page = { prefix: "", after, limit: ITEMS_PER_BATCH };
    const entries: readonly CatalogueEntry[] =
      planner.replica(METADATA_GROUP)?.machine.list(page) ?? [];
    for (const entry of entries.filter(({ name }) => !isManagedQueue(name))) {
      for (const { group } of entry.partitions?.filter(({ stage }) => stage === "open") ?? [
        entry,
      ]) {
        const leader = planner.leaderOf(group);
        counts.set(leader, (counts.get(leader) ?? 0) + 1);
      }
    }
    after = entries[ITEMS_PER_BATCH - 1]?.name;
  }
  const nodes = planner.members.map(({ id }) => id).sort((one, other) => one - other);
  return nodes.map((node) => ({ node, queues: counts.get(node) ?? 0 }));
}

function describeOutlook({ deadInMs, outlook }: DownNode, isStopped: boolean): string {
  if (outlook === "stuck") {
    return "some of its replicas cannot move, because no other node can take them or their group has no quorum; start the node, or add another";
  }
  if (isStopped) return "its replicas stay where they are while the planner is stopped";
  if (outlook === "moving" || deadInMs === 0) return "its replicas are moving to other nodes";
  return `unless it returns within ${formatDuration(deadInMs)}, its replicas move to other nodes`;
}

function viewStep(step: PlanStep): object {
  const { kind, group, from, to, reason } = step;
  const why = reason === undefined ? "" : `, ${REASONS[reason]}`;
  return { kind, group, from, to, description: describeStep(step) + why };
}

function describeStep({ kind, group, from, to }: PlanStep): string {
  switch (kind) {
    case "found":
      return `create group ${group} on node ${to}`;
    case "move":
      if (from === undefined) return `add a replica of group ${group} on node ${to}`;
      if (to === undefined) return `remove the replica of group ${group} from node ${from}`;
      return `move a replica of group ${group} from node ${from} to node ${to}`;
    case "prefer":
      return `make node ${to} the leader of group ${group}`;
    case "promote":
      return `make node ${to} a voter of group ${group}`;
    case "demote":
      return `make node ${from} a non-voting member of group ${group}`;
  }
}
