/**
 * The simulated clocks of a node. `World` holds true virtual time. Each node has a monotonic clock with its own rate
 * and origin, and a wall clock that can be wrong and can jump.
 */
import { type MonotonicMs, monotonic, type WallTimeMs, wallTime } from "@kqueuey/base";

/** How one node's clocks differ from true time. */
export interface ClockPlan {
  /** The drift of the monotonic clock in parts per million (negative is slow). The guarantees assume at most 500. */
  readonly driftPpm: number;
  /** The reading of the monotonic clock at the start of the simulation, in ms. */
  readonly originMs: number;
  /** The initial error of the wall clock, in ms. */
  readonly wallOffsetMs: number;
}

/** Clocks without drift or offset. */
export const TRUE_CLOCK: ClockPlan = { driftPpm: 0, originMs: 0, wallOffsetMs: 0 };

/** The true wall-clock time at the start of a simulation. */
export const WALL_EPOCH_MS = 1_700_000_000_000;

/** Converts true virtual time into one node's clock readings. */
export class NodeClocks {
  readonly #plan: ClockPlan;
  readonly #rate: number;
  #wallOffsetMs: number;

  constructor(plan: ClockPlan) {
    this.#plan = plan;
    this.#rate = 1 + plan.driftPpm / 1_000_000;
    this.#wallOffsetMs = plan.wallOffsetMs;
  }

  /** Returns the monotonic clock's reading at true time `trueMs`. */
  monotonic(trueMs: number): MonotonicMs {
    return monotonic(this.#plan.originMs + trueMs * this.#rate);
  }

  wall(trueMs: number): WallTimeMs {
    return wallTime(Math.max(0, WALL_EPOCH_MS + Math.floor(trueMs) + this.#wallOffsetMs));
  }

  /** Steps the wall clock forwards or backwards. */
  jump(byMs: number): void {
    this.#wallOffsetMs += byMs;
  }
}
