/** Generates the plan of a nemesis run. The plan depends only on the seed and the number of faults. */

import { type Fault, type FaultTarget, FILE_KINDS, PARTITION_SHAPES } from "./fault.ts";
import { Random } from "./random.ts";

/** The cluster size, body size and faults of one run. */
export interface Plan {
  readonly seed: number;
  /** The number of nodes, 3 or 5. */
  readonly nodes: number;
  /** The approximate size of a message body. */
  readonly bodyBytes: number;
  readonly faults: readonly Fault[];
}

/** Two thirds of the clusters have three nodes, the most common size in practice. */
const SIZES = [3, 3, 5] as const;
/** Large bodies fill the log fast enough to cause checkpoints, segment reclamation and snapshots. */
const BODY_BYTES = [200, 200, 2_000, 20_000] as const;

/** Generates a plan with the given number of faults. */
export function planOf(seed: number, faults: number): Plan {
  const random = new Random(seed);
  return {
    seed,
    nodes: random.pick(SIZES),
    bodyBytes: random.pick(BODY_BYTES),
    faults: Array.from({ length: faults }, () => drawFault(random)),
  };
}

type Draw = (random: Random) => Fault;

/** Draws a random fault. All kinds are equally likely, and a third of the faults are aimed at group 0. */
export function drawFault(random: Random): Fault {
  return { ...random.pick(DRAWS)(random), metadata: random.pick([false, false, true]) };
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
