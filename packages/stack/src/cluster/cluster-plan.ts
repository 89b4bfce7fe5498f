/** The part of a plan that describes the cluster, as plain data, with its generator and its simplifications. */
import { isDeepStrictEqual } from "node:util";
import { must } from "@kqueuey/base";
import {
  type Fault,
  type GroupsPlan,
  HEALTHY_NETWORK,
  type Plan,
  planOf,
  stream,
  withDataGroups,
} from "@kqueuey/sim";

/** Everything that determines a cluster. A node without an entry in `clocks` has true clocks. */
export interface ClusterPlan
  extends Pick<Plan, "seed" | "nodes" | "clocks" | "network" | "disk" | "sizes" | "sleeps"> {
  readonly groups: GroupsPlan;
  /** The number of edges of each node. */
  readonly edges: number;
  /** Whether every call needs an access key. */
  readonly secured: boolean;
  /** The memory budget of each node. By default there is none. */
  readonly memoryBytes?: number;
  /** Whether a leader has only one send in flight, and refuses the others after a few milliseconds. */
  readonly hasLowCapacity?: boolean;
  /** Replaces the caps of local caches and read-only searches, in the nodes and in the clients. */
  readonly cacheCap?: number;
}

const MIB = 1_048_576;

/** One node on healthy hardware, with files so large that a short run writes no checkpoint. */
export const PLAIN_CLUSTER: ClusterPlan = {
  seed: 1,
  nodes: 1,
  clocks: [],
  network: HEALTHY_NETWORK,
  disk: {
    readLatencyMs: { from: 0, to: 0 },
    writeLatencyMs: { from: 0, to: 0 },
    syncLatencyMs: { from: 1, to: 2 },
  },
  sizes: {
    walSegmentBytes: MIB,
    checkpointEveryBytes: MIB,
    retainedBytesMax: MIB,
    cacheBytesMax: MIB,
    reserveBytes: MIB,
  },
  sleeps: true,
  groups: { zones: 0, deadAfterMs: 600_000, handOverAfterMs: 30_000 },
  edges: 0,
  secured: false,
};

/** Draws the hardware of a cluster and the faults of its nemesis. The fault phase may become longer than requested. */
export function drawCluster(
  seed: number,
  { nodes, faultyMs }: Pick<Plan, "nodes" | "faultyMs">,
): ClusterPlan & Pick<Plan, "faultyMs" | "faults"> {
  const plan = withDataGroups(planOf(seed, { faultyMs }), faultyMs, Math.max(3, nodes));
  const { network, disk, sizes, faults } = plan;
  const cluster = { ...PLAIN_CLUSTER, seed, nodes, clocks: plan.clocks.slice(0, nodes), disk };
  if (nodes < 3) return { ...cluster, faultyMs, faults: drawClusterWideFaults(seed, faultyMs) };
  const groups = must(plan.groups, "the settings of data groups");
  return { ...cluster, network, sizes, groups, faultyMs: plan.faultyMs, faults };
}

/** The fault budget of a cluster without redundancy allows only faults that destroy no durable data. */
function drawClusterWideFaults(seed: number, faultyMs: number): Fault[] {
  const random = stream(seed, "cluster-wide faults");
  return Array.from({ length: random.pick([0, 0, 1, 2]) }, (): Fault => {
    const period = { atMs: random.between(1, faultyMs - 1), durationMs: random.between(50, 2_000) };
    if (random.chance(2, 3)) return { kind: "power-cut", ...period };
    return { kind: "slow-disks", ...period, slowMs: random.pick([20, 200]) };
  }).sort((a, b) => a.atMs - b.atMs);
}

/** Returns the variants of a plan in which one more setting is that of the plain cluster. */
export function simplerClusters<P extends ClusterPlan>(plan: P): P[] {
  const settings = ["nodes", "edges", "secured", "clocks", "network", "disk", "sizes"] as const;
  return settings
    .filter((name) => !isDeepStrictEqual(plan[name], PLAIN_CLUSTER[name]))
    .map((name) => ({ ...plan, [name]: PLAIN_CLUSTER[name] }));
}
