/**
 * Generates the faults of a plan by swarm testing: each seed enables a random subset of fault classes and picks a rate,
 * so that every mix occurs, including single classes. Whether a fault is allowed is decided at injection time.
 */
import type { Prng } from "@kqueuey/base";
import type { CorruptionKind, Fault, FileKind, MembershipStep, Victim } from "./fault.ts";

/** The size of the run for which faults are generated. */
export interface RunSize {
  readonly nodes: number;
  readonly faultyMs: number;
}

/** The inputs of a fault generator. */
interface Draw extends RunSize {
  readonly random: Prng;
  readonly atMs: number;
}

interface FaultClass {
  /** The class is enabled in one of this many seeds. */
  readonly oneIn: number;
  readonly draw: (draw: Draw) => Fault;
}

const CLASSES: readonly FaultClass[] = [
  { oneIn: 3, draw: (on) => drawCrash(on, false) },
  { oneIn: 3, draw: (on) => drawCrash(on, true) },
  { oneIn: 5, draw: drawPowerCut },
  { oneIn: 6, draw: drawRollingRestart },
  { oneIn: 4, draw: drawPause },
  { oneIn: 4, draw: drawStall },
  { oneIn: 4, draw: drawWipe },
  { oneIn: 4, draw: drawOldDisk },
  { oneIn: 3, draw: drawCorruption },
  { oneIn: 6, draw: drawMisdirectedWrite },
  { oneIn: 5, draw: drawDiskErrors },
  { oneIn: 6, draw: drawSlowDisk },
  { oneIn: 6, draw: drawFullDisk },
  { oneIn: 4, draw: drawIsolation },
  { oneIn: 4, draw: drawSplit },
  { oneIn: 5, draw: drawBridge },
  { oneIn: 5, draw: drawCutLink },
  { oneIn: 6, draw: drawFlap },
  { oneIn: 6, draw: drawSlowLink },
  { oneIn: 3, draw: drawDegradedNetwork },
  { oneIn: 6, draw: drawBreak },
  { oneIn: 6, draw: drawClockJump },
  { oneIn: 4, draw: drawTransfer },
  { oneIn: 3, draw: drawMembership },
];

/** The maximum gap between two faults, in ms. Each seed picks one value. */
const GAPS_MS = [200, 500, 1_200, 3_000];
const FAULTS_MAX = 400;

/** Generates the faults of the whole fault phase, in time order. */
export function drawFaults(random: Prng, size: RunSize): Fault[] {
  const on = CLASSES.filter((each) => random.chance(1, each.oneIn));
  const gapMs = random.pick(GAPS_MS);
  const faults: Fault[] = [];
  if (on.length === 0) return faults;
  for (let atMs = 0; faults.length < FAULTS_MAX;) {
    atMs += random.between(1, gapMs);
    if (atMs >= size.faultyMs) break;
    faults.push(random.pick(on).draw({ ...size, random, atMs }));
  }
  return faults;
}

function drawVictim({ random, nodes }: Draw): Victim {
  return random.pick<Victim>(["leader", "follower", random.between(1, nodes)]);
}

/** Draws a duration that is usually short and occasionally long. */
function drawDuration(random: Prng): number {
  return random.between(10, random.pick([200, 1_500, 4_000]));
}

function drawSalt(random: Prng): number {
  return random.nextU32();
}

/** Draws two distinct nodes. */
function drawEnds({ random, nodes }: Draw): { readonly from: number; readonly to: number } {
  const from = random.between(1, nodes);
  const to = 1 + ((from - 1 + random.between(1, nodes - 1)) % nodes);
  return { from, to };
}

function drawCrash(on: Draw, power: boolean): Fault {
  const { random, atMs } = on;
  const effect = random.chance(1, 2) ? 0 : random.between(1, random.pick([3, 20, 200]));
  return {
    kind: "crash",
    atMs,
    victim: drawVictim(on),
    power,
    effect,
    durationMs: drawDuration(random),
  };
}

function drawPowerCut({ random, atMs }: Draw): Fault {
  return { kind: "power-cut", atMs, durationMs: drawDuration(random) };
}

function drawRollingRestart({ random, atMs }: Draw): Fault {
  const grace = random.chance(2, 3);
  return { kind: "rolling-restart", atMs, grace, durationMs: random.between(10, 300) };
}

function drawPause(on: Draw): Fault {
  return {
    kind: "pause",
    atMs: on.atMs,
    victim: drawVictim(on),
    durationMs: drawDuration(on.random),
  };
}

function drawStall(on: Draw): Fault {
  const { random, atMs } = on;
  const before = random.pick(["use-of-clock", "response"] as const);
  return { kind: "stall", atMs, victim: drawVictim(on), before, durationMs: drawDuration(random) };
}

function drawWipe(on: Draw): Fault {
  const { random, atMs } = on;
  const folder = random.pick(["", "", "wal", "groups"] as const);
  return { kind: "wipe", atMs, victim: drawVictim(on), folder, durationMs: drawDuration(random) };
}

function drawOldDisk({ random, atMs, nodes }: Draw): Fault {
  const agoMs = random.between(500, 6_000);
  const node = random.between(1, nodes);
  return { kind: "old-disk", atMs, node, agoMs, durationMs: drawDuration(random) };
}

const FILES: readonly FileKind[] = [
  "wal",
  "wal",
  "bodies",
  "pages",
  "manifest",
  "snapshot",
  "identity",
  "any",
];
const CORRUPTIONS: readonly CorruptionKind[] = ["flip", "flip", "cut", "misdirect", "zero"];

function drawCorruption(on: Draw): Fault {
  const { random, atMs } = on;
  return {
    kind: "corruption",
    atMs,
    victim: drawVictim(on),
    file: random.pick(FILES),
    how: random.pick(CORRUPTIONS),
    running: random.chance(1, 2),
    salt: drawSalt(random),
    durationMs: drawDuration(random),
  };
}

function drawMisdirectedWrite(on: Draw): Fault {
  const durationMs = on.random.between(50, 2_000);
  return { kind: "misdirected-write", atMs: on.atMs, victim: drawVictim(on), durationMs };
}

function drawDiskErrors(on: Draw): Fault {
  const { random, atMs } = on;
  const request = random.pick(["read", "write", "sync"] as const);
  const per10k = random.pick([30, 300, 3_000, 10_000]);
  const durationMs = drawDuration(random);
  return { kind: "disk-errors", atMs, victim: drawVictim(on), request, per10k, durationMs };
}

function drawSlowDisk(on: Draw): Fault {
  const { random, atMs } = on;
  const slowMs = random.pick([20, 100, 500, 1_500]);
  const per10k = random.pick([100, 2_000, 10_000]);
  return {
    kind: "slow-disk",
    atMs,
    victim: drawVictim(on),
    slowMs,
    per10k,
    durationMs: drawDuration(random),
  };
}

function drawFullDisk(on: Draw): Fault {
  const { random, atMs } = on;
  const freeBytes = random.pick([0, 4_096, 65_536, 524_288]);
  const durationMs = random.between(200, 4_000);
  return { kind: "full-disk", atMs, victim: drawVictim(on), freeBytes, durationMs };
}

function drawIsolation(on: Draw): Fault {
  const { random, atMs } = on;
  const ways = random.pick(["both", "in", "out"] as const);
  return { kind: "isolate", atMs, victim: drawVictim(on), ways, durationMs: drawDuration(random) };
}

function drawSplit({ random, atMs }: Draw): Fault {
  const shape = random.pick(["minority", "minority", "shards"] as const);
  return { kind: "split", atMs, shape, salt: drawSalt(random), durationMs: drawDuration(random) };
}

function drawBridge(on: Draw): Fault {
  const { random, atMs } = on;
  const salt = drawSalt(random);
  return { kind: "bridge", atMs, victim: drawVictim(on), salt, durationMs: drawDuration(random) };
}

function drawCutLink(on: Draw): Fault {
  const { random, atMs } = on;
  const both = random.chance(1, 2);
  return { kind: "cut-link", atMs, ...drawEnds(on), both, durationMs: drawDuration(random) };
}

function drawFlap(on: Draw): Fault {
  const { random, atMs } = on;
  const everyMs = random.pick([20, 150, 700]);
  return { kind: "flap", atMs, ...drawEnds(on), everyMs, durationMs: random.between(500, 4_000) };
}

function drawSlowLink(on: Draw): Fault {
  const { random, atMs } = on;
  const delayMs = random.pick([20, 150, 600, 2_000]);
  return {
    kind: "slow-link",
    atMs,
    ...drawEnds(on),
    delayMs,
    durationMs: random.between(200, 4_000),
  };
}

function drawDegradedNetwork({ random, atMs }: Draw): Fault {
  return {
    kind: "degraded-network",
    atMs,
    delayMsMax: random.pick([2, 10, 60, 200]),
    lossPer10k: random.pick([0, 50, 300, 2_000]),
    duplicatePer10k: random.pick([0, 200, 2_000]),
    reorder: random.chance(1, 2),
    durationMs: random.between(500, 5_000),
  };
}

function drawBreak(on: Draw): Fault {
  return { kind: "break-connections", atMs: on.atMs, victim: drawVictim(on) };
}

function drawClockJump(on: Draw): Fault {
  const { random, atMs } = on;
  const byMs = random.pick([10, 5_000, 3_600_000, 86_400_000]) * random.pick([1, -1]);
  return { kind: "clock-jump", atMs, victim: drawVictim(on), byMs };
}

function drawTransfer(on: Draw): Fault {
  return { kind: "transfer", atMs: on.atMs, to: drawVictim(on) };
}

function drawMembership(on: Draw): Fault {
  const { random, atMs, nodes } = on;
  const steps: MembershipStep[] = [];
  const count = random.between(1, random.pick([1, 2, nodes - 1]));
  for (let i = 0; i < count; i++) {
    steps.push({ kind: random.pick(["demote", "remove"] as const), victim: drawVictim(on) });
  }
  const promoting = random.chance(1, 2);
  return { kind: "membership", atMs, steps, promoting, durationMs: drawDuration(random) };
}
