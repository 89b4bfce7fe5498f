/**
 * Generates compound and cluster-wide faults: crashes during the restart after a disk fault, long outages, and rolling
 * disk replacement. They use separate random streams, so they do not change the basic faults of a seed.
 */
import type { Prng } from "@kqueuey/base";
import { stream } from "../random-streams.ts";
import type { RunSize } from "./draw.ts";
import type { Fault } from "./fault.ts";

/**
 * Upper bounds for the number of disk and network requests before a startup crash. Most are small, because the first
 * requests of a startup matter most. A startup rarely exceeds the largest bound.
 */
const EFFECTS_MAX = [12, 40, 120, 300];
const CRASHES_MAX = 4;
/** For how long after a disk fault ends the node's startups may still be crashed, in ms. */
const RESTART_WINDOW_MS = 1_500;
const OUTAGES_MS = [300, 3_000, 20_000, 90_000];

/** The faults after which a node restarts on an altered disk, or has to recover from its disk. */
const RECOVERY_FAULTS: ReadonlySet<Fault["kind"]> = new Set([
  "corruption",
  "wipe",
  "old-disk",
  "misdirected-write",
  "power-cut",
]);

/** The inputs of a generator. Each class has its own stream, so adding a class does not affect the others. */
interface Draw {
  readonly random: Prng;
  readonly faultyMs: number;
}

interface FaultClass {
  /** The name of the class's random stream. Changing it changes the plans of all seeds. */
  readonly name: string;
  /** The class is enabled in one of this many seeds. */
  readonly oneIn: number;
  readonly draw: (draw: Draw) => Fault;
}

const CLASSES: readonly FaultClass[] = [
  { name: "disks in turn", oneIn: 6, draw: drawRollingReplacement },
  { name: "slow disks", oneIn: 8, draw: drawSlowDisks },
  { name: "full disks", oneIn: 8, draw: drawFullDisks },
  { name: "slow reads", oneIn: 7, draw: drawSlowReads },
  { name: "many starts", oneIn: 12, draw: drawManyStarts },
];

/** Merges the additional faults into `faults` in time order. An outage shifts all later faults by its duration. */
export function drawCompoundFaults(
  seed: number,
  { faultyMs }: RunSize,
  faults: readonly Fault[],
): { readonly faults: readonly Fault[]; readonly faultyMs: number } {
  const more = drawStartupCrashFaults(stream(seed, "relapses"), faults);
  for (const { name, oneIn, draw } of CLASSES) {
    const random = stream(seed, name);
    if (random.chance(1, oneIn)) more.push(draw({ random, faultyMs }));
  }
  const all = [...faults, ...more].sort((a, b) => a.atMs - b.atMs);
  const random = stream(seed, "outage");
  if (!random.chance(1, 6)) return { faults: all, faultyMs };
  const atMs = drawTime({ random, faultyMs });
  return withOutage(all, { atMs, durationMs: random.pick(OUTAGES_MS) }, faultyMs);
}

function drawTime({ random, faultyMs }: Draw): number {
  return random.between(200, Math.max(200, faultyMs - 500));
}

/** In half of the seeds, half of the disk faults are followed by crashes during startup. */
function drawStartupCrashFaults(random: Prng, faults: readonly Fault[]): Fault[] {
  if (random.chance(1, 2)) return [];
  return faults
    .filter((fault) => RECOVERY_FAULTS.has(fault.kind) && random.chance(1, 2))
    .map((fault) => drawStartupCrashes(random, fault));
}

function drawStartupCrashes(random: Prng, { atMs, ...fault }: Fault): Fault {
  const effects = Array.from({ length: random.between(1, CRASHES_MAX) }, () =>
    random.between(1, random.pick(EFFECTS_MAX)),
  );
  const downMs = "durationMs" in fault ? fault.durationMs : 0;
  return {
    kind: "startup-crashes",
    atMs,
    effects,
    power: random.chance(2, 3),
    durationMs: downMs + RESTART_WINDOW_MS,
  };
}

function drawRollingReplacement({ random, faultyMs }: Draw): Fault {
  return {
    kind: "rolling-disk-replacement",
    atMs: random.between(1_500, Math.max(1_500, Math.floor(faultyMs / 2))),
    disk: random.pick(["old", "old", "empty"] as const),
    agoMs: random.between(500, 1_500),
    durationMs: faultyMs,
  };
}

function drawSlowDisks(draw: Draw): Fault {
  const { random } = draw;
  const slowMs = random.pick([50, 300, 700]);
  const durationMs = random.between(500, 4_000);
  return { kind: "slow-disks", atMs: drawTime(draw), slowMs, durationMs };
}

function drawFullDisks(draw: Draw): Fault {
  const { random } = draw;
  const freeBytes = random.pick([0, 4_096, 65_536]);
  const durationMs = random.between(500, 4_000);
  return { kind: "full-disks", atMs: drawTime(draw), freeBytes, durationMs };
}

function drawSlowReads(draw: Draw): Fault {
  const { random } = draw;
  const slowMs = random.pick([20, 100, 400]);
  const durationMs = random.between(500, 5_000);
  return { kind: "slow-reads", atMs: drawTime(draw), victim: "follower", slowMs, durationMs };
}

function withOutage(
  faults: readonly Fault[],
  { atMs, durationMs }: { readonly atMs: number; readonly durationMs: number },
  faultyMs: number,
): { readonly faults: readonly Fault[]; readonly faultyMs: number } {
  const before = faults.filter((fault) => fault.atMs <= atMs);
  const after = faults.filter((fault) => fault.atMs > atMs);
  const later = after.map((fault) => ({ ...fault, atMs: fault.atMs + durationMs }));
  const outage: Fault = { kind: "outage", atMs, durationMs };
  return { faults: [...before, outage, ...later], faultyMs: faultyMs + durationMs };
}

function drawManyStarts(draw: Draw): Fault {
  const { random } = draw;
  const starts = random.pick([1_000, 150_000, 1_000_000]);
  const victim = random.pick(["leader", "follower"] as const);
  return { kind: "many-starts", atMs: drawTime(draw), victim, starts, durationMs: 100 };
}
