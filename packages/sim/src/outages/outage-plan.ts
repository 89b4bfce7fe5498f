/** Draws a series of outages that last from ten minutes to over a year. */
import type { Prng } from "@kqueuey/base";
import { stream } from "../random-streams.ts";

/** One period in which no Raft group can commit an entry. */
export interface LongOutage {
  /** All nodes lose power, or all except one do, or all machines are suspended. */
  readonly kind: "power" | "quorum" | "suspend";
  readonly durationMs: number;
  /** The step of one node's wall clock during the outage, or 0. */
  readonly clockErrorMs: number;
  /** How much later than the others one node returns. With "absent", it returns only after the queues are checked. */
  readonly lastNode: number | "absent";
}

/** A cluster and its outages. */
export interface OutagePlan {
  readonly nodes: number;
  readonly outages: readonly LongOutage[];
}

const DAY_MS = 86_400_000;
/** 30 and 60 days exceed 2^31 and 2^32 ms. */
const DURATIONS_MS = [600_000, 3 * DAY_MS, 3 * DAY_MS, 30 * DAY_MS, 60 * DAY_MS, 400 * DAY_MS];
const CLOCK_ERRORS_MS = [0, 2 * DAY_MS, 365 * DAY_MS, -2 * DAY_MS, -365 * DAY_MS];

/** Returns the long outages of a seed. */
export function drawLongOutages(seed: number): OutagePlan {
  const random = stream(seed, "long outages");
  const nodes = random.pick([1, 3, 3, 3, 3, 5]);
  const outages = Array.from({ length: random.between(1, 3) }, () => drawOutage(random, nodes));
  return { nodes, outages };
}

function drawOutage(random: Prng, nodes: number): LongOutage {
  const kind = random.pick(["power", "power", nodes > 1 ? "quorum" : "power", "suspend"] as const);
  const durationMs = random.pick(DURATIONS_MS);
  // A single node has no other clock with which to compare its own.
  if (nodes === 1) return { kind, durationMs, clockErrorMs: 0, lastNode: 0 };
  const clockErrorMs = random.pick(CLOCK_ERRORS_MS);
  // Two nodes that disagree take the earlier time, so only a third one can outvote a clock that is behind.
  const lastNode = random.pick([0, 4_000, clockErrorMs < 0 ? 300 : "absent"] as const);
  return { kind, durationMs, clockErrorMs, lastNode };
}
