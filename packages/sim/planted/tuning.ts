/**
 * Adjustments that make a seed's plan trigger a planted bug quickly, typically a small workload on a healthy cluster
 * with one kind of fault at a steady pace. They change only the plan, so the unmodified code runs the same trials.
 */
import { TRUE_CLOCK } from "../src/cluster/clocks.ts";
import type { Fault } from "../src/faults/fault.ts";
import type { Plan } from "../src/plan.ts";
import {
  type FairPlan,
  type FifoPlan,
  plainWorkload,
  type RarePlan,
  type WorkloadPlan,
} from "../src/workload/plan.ts";

const KIB = 1024;
const VISIBILITY_TIMEOUT_MS = 600;

/** Returns a fault-free plan with a simple workload and WAL segments that fit large entries. */
export function faultFree(plan: Plan, nodes = 3): Plan {
  return {
    ...plan,
    nodes,
    faultyMs: 3_000,
    clocks: Array.from({ length: nodes }, () => TRUE_CLOCK),
    network: { delayMs: { from: 1, to: 2 }, lossPer10k: 0, duplicatePer10k: 0, reorder: false },
    disk: {
      readLatencyMs: { from: 0, to: 1 },
      writeLatencyMs: { from: 0, to: 1 },
      syncLatencyMs: { from: 1, to: 3 },
    },
    sizes: { ...plan.sizes, walSegmentBytes: 1024 * KIB },
    workload: { ...plainWorkload(VISIBILITY_TIMEOUT_MS), pauseMs: 40 },
    faults: [],
    lastingMinority: [],
  };
}

/** Returns a fault-free plan with data groups. */
export function withDataGroups(plan: Plan, nodes = 3): Plan {
  const groups = { zones: 0, deadAfterMs: 600_000, handOverAfterMs: 30_000 };
  return { ...faultFree(plan, nodes), groups };
}

/** Starts from data of an earlier feature level, and restarts all nodes at once to migrate it. */
export function withOldData(plan: Plan, level: number, deadMember?: number): Plan {
  const downMs = plan.clocks.map(() => 20);
  const oldData = { level, writingMs: 500, power: false, downMs };
  if (deadMember === undefined) return { ...plan, oldData };
  return { ...plan, oldData: { deadMember, ...oldData }, lastingMinority: [deadMember] };
}

/** A fault interval that leaves the cluster time to recover. */
export const PACE = { everyMs: 900, faultyMs: 5_500 } as const;

/** Slows all fsyncs, so that many writes are in flight at a power loss. */
export function slowDisks(plan: Plan): Plan {
  return { ...plan, disk: { ...plan.disk, syncLatencyMs: { from: 50, to: 120 } } };
}

/** Uses a queue that dead-letters its messages after two receives. */
export function withDeadLetterQueue(plan: Plan): Plan {
  const [orders] = plainWorkload(VISIBILITY_TIMEOUT_MS).queues;
  if (orders === undefined) return plan;
  const fragileOrders = { ...orders, maximumReceives: 2, deadLetterQueue: 1 };
  return withLoad(plan, { queues: [fragileOrders, { ...orders, name: "dead" }] });
}

/** Turns all queues into FIFO queues. */
export function withFifoQueues(plan: Plan, fifo: Partial<FifoPlan> = {}): Plan {
  const defaults = { deduplicationScope: "queue", groups: 3, repeatedIds: 0, attempts: 0 } as const;
  const queues = plan.workload.queues.map((queue) => ({
    ...queue,
    fifo: { ...defaults, ...fifo },
  }));
  return withLoad(plan, { queues });
}

/**
 * Adds message groups to all queues, with fairness thresholds so low that some groups soon count as noisy neighbours.
 */
export function withGroups(plan: Plan, fair: Partial<FairPlan> = {}): Plan {
  const fairness = { inFlightMin: 2, inFlightPercent: 25 };
  const defaults = { groups: 6, loud: 6_000, ungrouped: 1_000, fairness };
  const queues = plan.workload.queues.map((queue) => ({
    ...queue,
    fair: { ...defaults, ...fair },
  }));
  return withLoad(plan, { queues });
}

/** Enables rarely used features. */
export function withRare(plan: Plan, rare: Partial<RarePlan>): Plan {
  const none = { bounded: 0, inFlightMax: 1, revive: 0, otherKinds: 0, conditions: 0 };
  return withLoad(plan, { rare: { ...none, ...rare } });
}

/** Uses leases that expire during a short pause. */
export function shortLeases(plan: Plan): Plan {
  const queues = plan.workload.queues.map((queue) => ({ ...queue, visibilityTimeoutMs: 250 }));
  return withLoad(plan, { queues });
}

/** Uses a retention period of one second. */
export function withShortRetention(plan: Plan): Plan {
  const queues = plan.workload.queues.map((queue) => ({ ...queue, retentionMs: 1_000 }));
  return withLoad(plan, { queues });
}

/** Overrides fields of the workload. */
export function withLoad(plan: Plan, load: Partial<WorkloadPlan>): Plan {
  return { ...plan, workload: { ...plan.workload, ...load } };
}

/** Overrides the probabilities of client behaviours. */
export function withRates(plan: Plan, rates: Partial<WorkloadPlan["rates"]>): Plan {
  return withLoad(plan, { rates: { ...plan.workload.rates, ...rates } });
}

/** Uses small files and caches, so that checkpoints, snapshots and compaction happen early. */
export function withSmallFiles(plan: Plan): Plan {
  const sizes = {
    walSegmentBytes: 128 * KIB,
    checkpointEveryBytes: 8 * KIB,
    retainedBytesMax: 4 * KIB,
    cacheBytesMax: KIB,
  };
  return { ...plan, sizes };
}

/** Repeats the given faults every `everyMs` for `faultyMs`. */
export function withFaults(
  plan: Plan,
  pace: { readonly everyMs: number; readonly faultyMs: number },
  faultsAt: (atMs: number) => readonly Fault[],
): Plan {
  const faults: Fault[] = [];
  for (let atMs = pace.everyMs; atMs < pace.faultyMs; atMs += pace.everyMs) {
    faults.push(...faultsAt(atMs));
  }
  faults.sort((a, b) => a.atMs - b.atMs);
  return { ...plan, faultyMs: pace.faultyMs, faults };
}
