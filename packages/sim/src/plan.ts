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
import type { OutagePlan } from "./outages/outage-plan.ts";
import { stream } from "./random-streams.ts";
import { drawFairQueues } from "./workload/fair-plan.ts";
import { drawFifoQueues } from "./workload/fifo-plan.ts";
import { drawWorkload, type WorkloadPlan } from "./workload/plan.ts";
import { drawRare } from "./workload/rare-plan.ts";
import type { ShortagePlan } from "./workload/shortage/shortage-plan.ts";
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
  /** The size of the reserve file. The default is that of the product. */
  readonly reserveBytes?: number;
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
}

/** The start of a run from old data. Nodes that are pinned to an earlier feature level write it, and then all stop. */
export interface OldDataPlan {
  readonly level: number;
  /** How long the clients use the old nodes, in ms. There are no faults during this time. */
  readonly writingMs: number;
  /** Whether the old nodes lose power when they stop. */
  readonly power: boolean;
  /** For each node, the time until it starts on the current release, in ms. */
  readonly downMs: readonly number[];
  /** A node that does not start during the fault phase. */
  readonly deadMember?: number;
}

/** An operator's upgrade from the lowest served feature level to the highest. */
export interface UpgradePlan {
  /** When the upgrade begins, in ms after the start of the fault phase. */
  readonly atMs: number;
  /** The time between two restarts, and between two requests for the new level, in ms. */
  readonly pauseMs: number;
}

/** What the plans of all simulators have in common. Every subset of a plan's faults is also a valid plan. */
export interface BasePlan {
  readonly seed: number;
  readonly faults: readonly { readonly kind: string; readonly atMs: number }[];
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
  /** Whether idle nodes sleep, as servers do. The nodes of in-process test clusters do not. */
  readonly sleeps: boolean;
  /** If set, each node scrubs its data this long after a start, and then at this interval. */
  readonly scrub?: { readonly delayMs: number; readonly intervalMs: number };
  /** If set, each node erases dead bodies at this interval. The run may then end with a search of the disks. */
  readonly erasure?: { readonly intervalMs: number; readonly searchesDisks: boolean };
  /** If set, the fault phase begins with a migration to the lowest served level. */
  readonly oldData?: OldDataPlan;
  /** If set, a cluster without old data starts on the previous release. Otherwise it starts at the highest level. */
  readonly upgrade?: UpgradePlan;
  /** If set, the counters start just below this power of two. */
  readonly boundaryBits?: number;
  /** Outages of up to 400 days, which a second cluster goes through after the run. */
  readonly longOutages?: OutagePlan;
  /** If absent, the planner is disabled and the cluster has only group 0. */
  readonly groups?: GroupsPlan;
  /** A second workload, which uses job control. It requires data groups. */
  readonly jobs?: WorkloadPlan;
  /** A further workload, which publishes to topics. It requires data groups. */
  readonly topics?: TopicsPlan;
  /** If set, a further workload uses up the disk space or the memory before the fault phase. */
  readonly shortage?: ShortagePlan;
}

/** The parameters that the caller chooses. Everything else is drawn from the seed. */
export interface PlanSize {
  readonly faultyMs: number;
}

const KIB = 1024;
/** The clock rates of two machines differ by at most 0.1%. */
const DRIFT_PPM_MAX = 500;

/** Generates a plan with one Raft group. Campaigns (plans/seed-plan.ts) and tests derive their plans from it. */
export function planOf(seed: number, { faultyMs }: PlanSize): Plan {
  const random = stream(seed, "plan");
  const nodes = random.pick([3, 3, 3, 3, 4, 5, 5, 6, 7]);
  // The stream's name seeds the generator: renaming it would change the faults of every seed.
  const faults = drawFaults(stream(seed, "strikes"), { nodes, faultyMs });
  // Without the body cache, every receive reads from disk.
  const lacksCache = stream(seed, "no cache").chance(1, 6);
  return {
    seed,
    nodes,
    clocks: Array.from({ length: nodes }, () => drawClock(random)),
    network: drawNetwork(random),
    disk: drawDisk(random),
    sizes: { ...drawSizes(random), ...(lacksCache && { cacheBytesMax: 0 }) },
    workload: workloadOf(seed),
    ...drawCompoundFaults(seed, { nodes, faultyMs }, faults),
    lastingMinority: drawMinority(random, nodes),
    sleeps: seed % 2 === 0,
    ...(stream(seed, "old flag").chance(1, 4) && { bootstrap: true }),
  };
}

/** Draws standard queues, FIFO queues, fair queues and rare requests, each from its own random stream. */
function workloadOf(seed: number): WorkloadPlan {
  const workload = drawWorkload(stream(seed, "workload plan"));
  const queues = [...workload.queues];
  queues.push(...drawFifoQueues(stream(seed, "fifo queues"), queues.length));
  queues.push(...drawFairQueues(stream(seed, "fair queues"), queues.length));
  const rare = drawRare(stream(seed, "rare requests"));
  return { ...workload, queues, ...(rare !== undefined && { rare }) };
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
