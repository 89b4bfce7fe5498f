/** Generates the plan of a nemesis run. The plan depends only on the seed and the number of faults. */
import { stream } from "@kqueuey/sim";
import { drawWorkload } from "@kqueuey/stack/workload";
import { MIXED_CALLERS, type QueueLoad } from "../load/load.ts";
import { type Fault, type FaultTarget, FILE_KINDS, PARTITION_SHAPES } from "./fault.ts";

/** The cluster, load and faults of one run. */
export interface Plan {
  readonly seed: number;
  /** The number of nodes, 3 or 5. */
  readonly nodes: number;
  /** The number of edges of each node. */
  readonly edges: number;
  /** The faults are aimed at the Raft group of the first queue. */
  readonly queues: readonly QueueLoad[];
  readonly faults: readonly Fault[];
  /** Makes the run a soak, which lasts this many seconds and checks the growth of resources. */
  readonly soakS?: number;
  /** Runs on a cluster that is restored from a backup, and adds requests that wait for their results. */
  readonly isRestored?: boolean;
}

/** Two thirds of the clusters have three nodes, the most common size in practice. */
const SIZES = [3, 3, 5] as const;
/** Large bodies fill the log fast enough to cause checkpoints, segment reclamation and snapshots. */
const BODY_BYTES = [200, 200, 2_000, 20_000] as const;

/** Generates a plan with the given number of faults. The nodes have edges if the seed is odd. */
export function planOf(seed: number, count: number): Plan {
  const random = stream(seed, "real nemesis");
  const nodes = random.pick(SIZES);
  const edges = seed % 2 === 1 ? random.between(1, 2) : 0;
  const plain = plainQueues({ seed, bodyBytes: random.pick(BODY_BYTES) });
  const faults = Array.from({ length: count }, () => drawFault(random, edges));
  const drawn = drawWorkload(seed);
  const hasClockJumps = faults.some(({ kind }) => kind === "wall-clock");
  const jobs: QueueLoad = {
    ...drawn,
    // A schedule may repeat its runs after a large jump of the wall clock.
    features: drawn.features.filter((feature) => feature !== "schedule" || !hasClockJumps),
    transport: "client",
    // A real run is much longer than a simulated one, so even the slowest workers must keep up with the senders.
    sendPauseMs: 1_500,
    unusualEvery: 40,
    leaseMs: 10_000,
    mayEvict: hasClockJumps,
  };
  return { seed, nodes, edges, queues: [...plain, jobs], faults };
}

/** Returns a queue for the native API and one for the AWS SDK. Their workers abandon some jobs and release others. */
export function plainQueues(settings: QueueLoad, suffix = ""): QueueLoad[] {
  const shared: QueueLoad = { features: ["abandons", "failures"], unusualEvery: 40, ...settings };
  return [
    { ...shared, ...MIXED_CALLERS, name: `native${suffix}` },
    { ...shared, name: `sqs${suffix}`, senders: ["aws"], workers: ["sqs", "sqs"] },
  ];
}

type Random = ReturnType<typeof stream>;
type Draw = (random: Random) => Fault;

/** Draws a fault for nodes with `edges` edges each. A third of the faults are aimed at group 0. */
export function drawFault(random: Random, edges: number): Fault {
  const metadata = random.chance(1, 3);
  if (edges > 0 && random.chance(1, 5))
    return { kind: "kill-edge", target: drawTarget(random), metadata };
  return { ...random.pick(DRAWS)(random), metadata };
}

const DRAWS: readonly Draw[] = [
  (random) => ({
    kind: "kill",
    target: random.pick(["leader", "follower", "two", "all"] as const),
    durationMs: random.between(0, 3_000),
  }),
  (random) => ({ kind: "restart", target: drawTarget(random) }),
  (random) => ({
    kind: "pause",
    target: drawTarget(random),
    durationMs: random.between(100, 6_000),
  }),
  (random) => ({
    kind: "partition",
    shape: random.pick(PARTITION_SHAPES),
    durationMs: random.between(500, 6_000),
  }),
  (random) => ({
    kind: "flap",
    target: drawTarget(random),
    times: random.between(2, 6),
    everyMs: random.between(100, 1_200),
  }),
  (random) => ({
    kind: "slow-link",
    target: drawTarget(random),
    delayMs: random.between(20, 400),
    kilobitsPerSecond: random.between(200, 2_000),
    durationMs: random.between(1_000, 5_000),
  }),
  (random) => ({
    kind: "lossy-links",
    lossRate: random.between(1, 15) / 100,
    durationMs: random.between(1_000, 5_000),
  }),
  (random) => ({
    kind: "full-disk",
    target: drawTarget(random),
    durationMs: random.between(1_000, 5_000),
  }),
  (random) => ({
    kind: "slow-disk",
    target: drawTarget(random),
    writesPerSecond: random.between(10, 100),
    durationMs: random.between(1_000, 5_000),
  }),
  (random) => ({
    kind: "stalled-disk",
    target: drawTarget(random),
    durationMs: random.between(200, 4_000),
  }),
  (random) => ({
    kind: "power-loss",
    target: random.pick(["leader", "follower", "all", "all"] as const),
  }),
  (random) => ({
    kind: "corruption",
    target: drawTarget(random),
    file: random.pick(FILE_KINDS),
    method: random.pick(["flip", "flip", "truncate", "remove"] as const),
    position: random.between(0, 999) / 1_000,
  }),
  (random) => ({
    kind: "stale-restore",
    target: drawTarget(random),
    durationMs: random.between(500, 4_000),
  }),
  (random) => ({ kind: "wipe", target: drawTarget(random) }),
  (random) => ({
    kind: "wall-clock",
    target: drawTarget(random),
    offsetMs: random.pick([-86_400_000, -5_000, 5_000, 86_400_000, 3_650 * 86_400_000]),
    durationMs: random.between(1_000, 4_000),
  }),
];

function drawTarget(random: Random): FaultTarget {
  return random.pick(["leader", "leader", "follower"] as const);
}
