/**
 * Generates compound and cluster-wide faults: crashes during the restart after a disk fault, long outages, and rolling
 * disk replacement. They use separate random streams, so they do not change the basic faults of a seed.
 */
import type { Prng } from "@kqueuey/base";
import { stream } from "../random-streams.ts";
import type { Arena } from "./draw.ts";
import type { Strike } from "./fault.ts";

/** A startup rarely makes more requests than the largest bound, and its first requests matter most. */
const EFFECTS_MAX = [12, 40, 120, 300];
const CRASHES_MAX = 4;
/** For how long after a disk fault the resulting restarts may be crashed, in ms. */
const AFTERMATH_MS = 1_500;
const OUTAGES_MS = [300, 3_000, 20_000, 90_000];

/** The faults after which a node restarts on an altered disk, or has to recover from its disk. */
const RECOVERY_FAULTS: ReadonlySet<Strike["kind"]> = new Set([
  "damage",
  "wipe",
  "old-disk",
  "stray-write",
  "power-cut",
]);

/** The inputs of a generator. Each class has its own stream, so adding a class does not affect the others. */
interface Draw {
  readonly random: Prng;
  readonly faultyMs: number;
}

interface FaultClass {
  readonly name: string;
  /** The class is enabled in one of this many seeds. */
  readonly oneIn: number;
  readonly draw: (draw: Draw) => Strike;
}

const CLASSES: readonly FaultClass[] = [
  { name: "disks in turn", oneIn: 6, draw: drawRollingReplacement },
  { name: "slow disks", oneIn: 8, draw: drawSlowDisks },
  { name: "full disks", oneIn: 8, draw: drawFullDisks },
  { name: "slow reads", oneIn: 7, draw: drawSlowReads },
  { name: "many starts", oneIn: 12, draw: drawManyStarts },
];

/** Merges the additional faults into `faults` in time order. An outage shifts all later faults by its duration. */
export function drawMore(
  seed: number,
  { faultyMs }: Arena,
  strikes: readonly Strike[],
): { readonly strikes: readonly Strike[]; readonly faultyMs: number } {
  const more = drawRelapses(stream(seed, "relapses"), strikes);
  for (const { name, oneIn, draw } of CLASSES) {
    const random = stream(seed, name);
    if (random.chance(1, oneIn)) more.push(draw({ random, faultyMs }));
  }
  const all = [...strikes, ...more].sort((a, b) => a.atMs - b.atMs);
  const random = stream(seed, "outage");
  if (!random.chance(1, 6)) return { strikes: all, faultyMs };
  const atMs = drawTime({ random, faultyMs });
  return withOutage(all, { atMs, lastsMs: random.pick(OUTAGES_MS) }, faultyMs);
}

function drawTime({ random, faultyMs }: Draw): number {
  return random.between(200, Math.max(200, faultyMs - 500));
}

/** In half of the seeds, half of the disk faults are followed by crashes during startup. */
function drawRelapses(random: Prng, strikes: readonly Strike[]): Strike[] {
  if (random.chance(1, 2)) return [];
  return strikes
    .filter((strike) => RECOVERY_FAULTS.has(strike.kind) && random.chance(1, 2))
    .map((strike) => drawRelapse(random, strike));
}

function drawRelapse(random: Prng, { atMs, ...strike }: Strike): Strike {
  const effects = Array.from({ length: random.between(1, CRASHES_MAX) }, () =>
    random.between(1, random.pick(EFFECTS_MAX)),
  );
  const downMs = "lastsMs" in strike ? strike.lastsMs : 0;
  return {
    kind: "relapse",
    atMs,
    effects,
    power: random.chance(2, 3),
    lastsMs: downMs + AFTERMATH_MS,
  };
}

function drawRollingReplacement({ random, faultyMs }: Draw): Strike {
  return {
    kind: "disks-in-turn",
    atMs: random.between(1_500, Math.max(1_500, Math.floor(faultyMs / 2))),
    disk: random.pick(["old", "old", "empty"] as const),
    agoMs: random.between(500, 1_500),
    lastsMs: faultyMs,
  };
}

function drawSlowDisks(draw: Draw): Strike {
  const { random } = draw;
  const slowMs = random.pick([50, 300, 700]);
  const lastsMs = random.between(500, 4_000);
  return { kind: "slow-disks", atMs: drawTime(draw), slowMs, lastsMs };
}

function drawFullDisks(draw: Draw): Strike {
  const { random } = draw;
  const freeBytes = random.pick([0, 4_096, 65_536]);
  const lastsMs = random.between(500, 4_000);
  return { kind: "full-disks", atMs: drawTime(draw), freeBytes, lastsMs };
}

function drawSlowReads(draw: Draw): Strike {
  const { random } = draw;
  const slowMs = random.pick([20, 100, 400]);
  const lastsMs = random.between(500, 5_000);
  return { kind: "slow-reads", atMs: drawTime(draw), victim: "follower", slowMs, lastsMs };
}

function withOutage(
  strikes: readonly Strike[],
  { atMs, lastsMs }: { readonly atMs: number; readonly lastsMs: number },
  faultyMs: number,
): { readonly strikes: readonly Strike[]; readonly faultyMs: number } {
  const before = strikes.filter((strike) => strike.atMs <= atMs);
  const after = strikes.filter((strike) => strike.atMs > atMs);
  const later = after.map((strike) => ({ ...strike, atMs: strike.atMs + lastsMs }));
  const outage: Strike = { kind: "outage", atMs, lastsMs };
  return { strikes: [...before, outage, ...later], faultyMs: faultyMs + lastsMs };
}

function drawManyStarts(draw: Draw): Strike {
  const { random } = draw;
  const starts = random.pick([1_000, 150_000, 1_000_000]);
  const victim = random.pick(["leader", "follower"] as const);
  return { kind: "many-starts", atMs: drawTime(draw), victim, starts, lastsMs: 100 };
}
