/**
 * A plan describes a whole run as plain data: the cluster, its clocks, network and disks, the workload and the fault
 * schedule. It is generated from a seed alone, and a saved plan reproduces the same run.
 */

import type { Prng } from "@kqueuey/base";
import type { ClockPlan } from "./cluster/clocks.ts";
import type { NetworkFaults } from "./cluster/network.ts";
import type { LatencyMs } from "./disk/disk-faults.ts";
import { drawFaults } from "./faults/draw.ts";
import { drawCompoundFaults } from "./faults/draw-compound.ts";
import type { Fault } from "./faults/fault.ts";
import { stream } from "./random-streams.ts";
import { drawFairQueues } from "./workload/fair-plan.ts";
import { drawFifoQueues } from "./workload/fifo-plan.ts";
import { drawWorkload, type WorkloadPlan } from "./workload/plan.ts";
import { drawRare } from "./workload/rare-plan.ts";
import type { TopicsPlan } from "./workload/topics/topic-plan.ts";

/** The latencies of a healthy disk. */
export interface DiskPlan {
  readonly readLatencyMs: LatencyMs;
  readonly writeLatencyMs: LatencyMs;
  readonly syncLatencyMs: LatencyMs;
}

/**
 * The storage size limits of each node. They are small, so that checkpoints, compaction and snapshots happen in short
 * runs.
 */
export interface SizePlan {
  readonly walSegmentBytes: number;
  readonly checkpointEveryBytes: number;
  readonly retainedBytesMax: number;
  readonly cacheBytesMax: number;
  /** If set, the nodes reuse buffers. Raft then caches only this much, so that entries are released in short runs. */
  readonly pooling?: { readonly tailBytesMax: number };
}

/** The settings of a cluster with data groups. */
export interface GroupsPlan {
  /** The number of zones, or 0 if each node has its own. */
  readonly zones: number;
  /** How long a node may be silent before it loses its replicas, in ms. */
  readonly deadAfterMs: number;
  /** How long a more preferred node must have been caught up before a leader hands over to it, in ms. */
  readonly handOverAfterMs: number;
  /** If true, the nodes start as a version without data groups, and the queues are created before any upgrade. */
  readonly startsAtLevel2: boolean;
}

/** Everything that determines a run. */
export interface Plan {
  readonly seed: number;
  /** The number of nodes, from 3 to 7, or to 9 with data groups. */
  readonly nodes: number;
  /** The length of the fault phase, in virtual ms. */
  readonly faultyMs: number;
  /** One per node. */
  readonly clocks: readonly ClockPlan[];
  /** The behaviour of the network when no fault is active. */
  readonly network: NetworkFaults;
  readonly disk: DiskPlan;
  readonly sizes: SizePlan;
  readonly workload: WorkloadPlan;
  /** In time order. */
  readonly faults: readonly Fault[];
  /** Nodes that stay down after the fault phase until the others have drained all queues without them. */
  readonly lastingMinority: readonly number[];
  /** Whether every start of every node has the bootstrap flag, as if it had been left in a service definition. */
  readonly bootstrap?: boolean;
  /** If absent, the cluster has only group 0. */
  readonly groups?: GroupsPlan;
  /** A second workload, which uses job control. It requires data groups. */
  readonly jobs?: WorkloadPlan;
  /** A further workload, which publishes to topics. It requires data groups. */
  readonly topics?: TopicsPlan;
}

/** The parameters that the caller chooses. Everything else is drawn from the seed. */
export interface PlanSize {
  readonly faultyMs: number;
  /** Restricts the queue types, to reproduce seeds recorded before the later types existed. */
  readonly only?: "standard" | "fifo";
  /** Omits compound and cluster-wide faults, to reproduce seeds recorded before they existed. */
  readonly withoutCompoundFaults?: boolean;
}

const KIB = 1024;
/** The clock rates of two machines differ by at most 0.1%. */
const DRIFT_PPM_MAX = 500;

/** Generates the plan of a seed. */
export function planOf(seed: number, size: PlanSize): Plan {
  const random = stream(seed, "plan");
  const nodes = random.pick([3, 3, 3, 3, 4, 5, 5, 6, 7]);
  const standard = drawWorkload(stream(seed, "workload plan"));
  const plan: Plan = {
    seed,
    nodes,
    faultyMs: size.faultyMs,
    clocks: Array.from({ length: nodes }, () => drawClock(random)),
    network: drawNetwork(random),
    disk: drawDisk(random),
    sizes: withoutCache(seed, drawSizes(random), size.only),
    workload: withOptionalWorkloads(seed, standard, size.only),
    // The stream's name seeds the generator: renaming it would change the faults of every seed.
    faults: drawFaults(stream(seed, "strikes"), { nodes, faultyMs: size.faultyMs }),
    lastingMinority: drawMinority(random, nodes),
  };
  return size.only === undefined && size.withoutCompoundFaults !== true
    ? withCompoundFaults(plan)
    : plan;
}

/** Makes the nodes reuse buffers in some seeds. The others keep Raft's default cache, which holds a whole run. */
export function withPooling(plan: Plan): Plan {
  const random = stream(plan.seed, "pooling");
  if (!random.chance(1, 3)) return plan;
  const pooling = { tailBytesMax: random.pick([0, 2, 32]) * KIB };
  return { ...plan, sizes: { ...plan.sizes, pooling } };
}

/** Adds compound faults and, in some seeds, a leftover bootstrap flag. */
function withCompoundFaults(plan: Plan): Plan {
  const hasBootstrapFlag = stream(plan.seed, "old flag").chance(1, 4);
  const more = drawCompoundFaults(plan.seed, plan, plan.faults);
  return { ...plan, ...more, ...(hasBootstrapFlag ? { bootstrap: true } : {}) };
}

/** Adds FIFO queues, standard queues with message groups and rare requests, each from its own random stream. */
function withOptionalWorkloads(
  seed: number,
  workload: WorkloadPlan,
  only: PlanSize["only"],
): WorkloadPlan {
  const queues = [...workload.queues];
  if (only !== "standard")
    queues.push(...drawFifoQueues(stream(seed, "fifo queues"), queues.length));
  if (only === undefined)
    queues.push(...drawFairQueues(stream(seed, "fair queues"), queues.length));
  const rare = only === undefined ? drawRare(stream(seed, "rare requests")) : undefined;
  return { ...workload, queues, ...(rare === undefined ? {} : { rare }) };
}

/** Disables the body cache in some seeds, so that every receive reads from disk. */
function withoutCache(seed: number, sizes: SizePlan, only: PlanSize["only"]): SizePlan {
  const isWithout = only === undefined && stream(seed, "no cache").chance(1, 6);
  return isWithout ? { ...sizes, cacheBytesMax: 0 } : sizes;
}

/** Draws the nodes that stay down after the fault phase. */
export function drawMinority(random: Prng, nodes: number): number[] {
  if (random.chance(1, 2)) return [];
  const ids = Array.from({ length: nodes }, (_, at) => at + 1);
  return random.shuffle(ids).slice(0, random.between(1, Math.floor((nodes - 1) / 2)));
}

/** Draws the clocks of one node. */
export function drawClock(random: Prng): ClockPlan {
  return {
    driftPpm: random.between(0, 2 * DRIFT_PPM_MAX) - DRIFT_PPM_MAX,
    originMs: random.between(0, 1_000_000_000),
    wallOffsetMs: random.chance(1, 2) ? 0 : random.between(0, 7_200_000) - 3_600_000,
  };
}

function drawNetwork(random: Prng): NetworkFaults {
  const from = random.pick([0, 1, 1, 5]);
  const to = from + random.pick([0, 1, 1, 10]);
  return { delayMs: { from, to }, lossPer10k: 0, duplicatePer10k: 0, reorder: false };
}

function drawDisk(random: Prng): DiskPlan {
  const slow = random.pick([1, 1, 1, 5]);
  return {
    readLatencyMs: { from: 0, to: slow },
    writeLatencyMs: { from: 0, to: slow },
    syncLatencyMs: { from: 1, to: 3 * slow },
  };
}

function drawSizes(random: Prng): SizePlan {
  return {
    walSegmentBytes: random.pick([128, 256, 256, 1024]) * KIB,
    checkpointEveryBytes: random.pick([8, 32, 64, 256]) * KIB,
    retainedBytesMax: random.pick([4, 16, 64, 64]) * KIB,
    cacheBytesMax: random.pick([1, 16, 64]) * KIB,
  };
}
