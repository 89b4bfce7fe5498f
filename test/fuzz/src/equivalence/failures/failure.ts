/**
 * The node failures of a program. A failure belongs to a line and names its victim by role, so it keeps its meaning
 * when shrinking removes other lines.
 */
import type { Prng } from "@kqueuey/base";
import { TICK_OFFSET_MS } from "../timing.ts";

/** A failure of one node. */
export interface Failure {
  /** A killed node restarts from its disk. A paused node keeps its memory and its connections. */
  readonly kind: "kill" | "pause";
  /** A role, or the id of a node. The writing leader is the one that has most recently had an uncommitted entry. */
  readonly victim: "the writing leader" | "the leader of group 0" | "the called node" | number;
  /** The time within a round from which `hops` counts. It is 0 for a failure during the calls of its line. */
  readonly offsetMs: number;
  /** The number of network hops before the failure. If the line needs fewer, the node fails as the line ends. */
  readonly hops: number;
  /** The time until the node restarts or resumes. */
  readonly duration: number | "until the next round";
}

/** The times within a round at which schedules tick, leases expire and messages expire. */
const TIMER_OFFSETS_MS = [TICK_OFFSET_MS, 2_000, 4_000];
/** A killed node restarts at once, during the election, during the later calls of the round, or after them. */
const DOWNTIMES_MS = [0, 20, 120, 3_000];
/** A pause during a call is below the election timeout, because the calls of a round cannot wait that long. */
const SHORT_PAUSES_MS = [20, 150];
/** A long pause starts after the timers of a round, and leaves enough time to replace the paused leaders. */
const LONG_PAUSE_OFFSET_MS = 6_000;

/** Draws the failure of a line, if it has one. `endsRound` says whether the line waits for a later round. */
export function drawFailure(random: Prng, nodes: number, endsRound: boolean): Failure | undefined {
  if (!random.chance(1, endsRound ? 2 : 4)) return undefined;
  const victim = random.pick<Failure["victim"]>([
    "the writing leader",
    "the writing leader",
    "the leader of group 0",
    "the called node",
    random.between(1, nodes),
  ]);
  const hops = random.between(0, random.pick([4, 4, 12]));
  if (endsRound && random.chance(2, 3)) {
    const kind = random.pick(["kill", "pause"] as const);
    const offsetMs = kind === "kill" ? random.pick(TIMER_OFFSETS_MS) : LONG_PAUSE_OFFSET_MS;
    return { kind, victim, offsetMs, hops, duration: "until the next round" };
  }
  return random.chance(1, 5)
    ? { kind: "pause", victim, offsetMs: 0, hops, duration: random.pick(SHORT_PAUSES_MS) }
    : { kind: "kill", victim, offsetMs: 0, hops, duration: random.pick(DOWNTIMES_MS) };
}

/** Formats a failure, as in `kill node 2 for 20 ms after 3 hops`. */
export function formatFailure({ kind, victim, offsetMs, hops, duration }: Failure): string {
  return [
    kind,
    typeof victim === "number" ? `node ${victim}` : victim,
    typeof duration === "number" ? `for ${duration} ms` : duration,
    offsetMs === 0 ? `after ${hops} hops` : `after ${offsetMs} ms and ${hops} hops`,
  ].join(" ");
}
