/** Restarts a cluster with old data on the current release, and crashes leaders while they migrate that data. */
import { LEVEL_MIN } from "@kqueuey/queue";
import type { MigrationCrash } from "../faults/fault.ts";
import type { OldDataPlan } from "../plan.ts";
import type { NemesisContext } from "./context.ts";
import { keepTrying } from "./group-faults.ts";

/** How long a leader counts as faulty from the moment when its crash is scheduled, in ms. */
const DOWN_MS = 300;

/** Stops all nodes, and starts them again without a pinned level. A dead member stays down for the fault phase. */
export function restartUnpinned(
  context: NemesisContext,
  plan: OldDataPlan,
  faultyMs: number,
): void {
  const { cluster } = context;
  context.log(undefined, `all nodes stop with data of feature level ${plan.level}`);
  cluster.pinnedLevel = undefined;
  for (const id of cluster.ids) {
    cluster.crash(id, plan.power ? "power" : "process");
    const downMs = id === plan.deadMember ? faultyMs : (plan.downMs[id - 1] ?? 0);
    context.fail(id, downMs, () => context.restart(id));
  }
}

/**
 * Waits until a group with old data has a leader, and crashes that leader. The crash destroys no durable data, so it is
 * exempt from the fault budget, which the nodes that have not started yet would often exhaust.
 */
export function crashMigratingLeader(context: NemesisContext, fault: MigrationCrash): boolean {
  const { cluster, budget } = context;
  return keepTrying(context, fault.durationMs, () => {
    const id = cluster.activeGroups
      .filter((group) => (cluster.leadingReplica(group)?.machine.level ?? LEVEL_MIN) < LEVEL_MIN)
      .flatMap((group) => cluster.leader(group) ?? [])
      .find((leader) => !budget.isFailed(leader));
    if (id === undefined) return false;
    const process = cluster.process(id);
    context.log(id, `will crash at effect ${fault.effect} of the migration`);
    cluster.crashAtEffect(id, fault.effect, fault.power ? "power" : "process");
    context.fail(id, DOWN_MS, () => {
      process?.disarm();
      context.restart(id);
    });
    return true;
  });
}
