/**
 * Spreads work over event-loop iterations, so that a flood of calls cannot delay Raft or calls of other kinds. The cost
 * of a piece of work is its fraction of the budget of one iteration. Work starts in the order of its arrival.
 *
 * A queue has *caught up* while its oldest work has waited only briefly. A *backlog* lasts until the queue has caught
 * up again. Each backlog is treated as a burst, which may wait, until it has lasted too long or has kept growing.
 *
 * The time for a burst counts from the start of the backlog, and not from the arrival of each call. A burst reaches a
 * transport and its leader at nearly the same time, so their waits overlap instead of adding up.
 */
import { Ring } from "./ring.ts";

/** How long work may wait before it is refused. */
export interface WaitLimits {
  /** Work that has waited this long is overdue. It is refused unless it belongs to a burst. */
  readonly waitMs: number;
  /** How long a backlog may last and still count as a burst. */
  readonly burstMs: number;
  /** Replaces `waitMs` from a refusal until the queue has caught up, so that admitted calls do not time out. */
  readonly overloadWaitMs: number;
}

/** The limits for new work, such as sends. */
export const NEW_WORK_WAITS: WaitLimits = { waitMs: 1_000, burstMs: 5_000, overloadWaitMs: 200 };

/** A queue has caught up if its oldest work has waited for less than this part of `overloadWaitMs`. */
const CAUGHT_UP_SHARE = 1 / 4;
/**
 * A backlog is no burst if it grows by more than this factor after its oldest work has become overdue. Work that
 * arrives at any even rate, and that takes five times `waitMs` in total, grows by a factor of at most 1.25.
 */
const BURST_GROWTH_MAX = 1.5;
/** A refusal is cheap, but not free. */
const REFUSALS_PER_ITERATION = 512;

/** A piece of work that has to wait. */
export interface Work {
  readonly cost: number;
  readonly arrivedMs: number;
  /** Called once, to start the work or to refuse it. */
  settle(isAdmitted: boolean): void;
}

/** The waiting work of one kind. Its owner limits the memory of that work. */
export class WorkQueue {
  readonly #waiting = new Ring<Work>(Number.MAX_SAFE_INTEGER);
  readonly #limits: WaitLimits;
  readonly #hasRoom: () => boolean;
  #waitingCost = 0;
  #budget = 1;
  #spent = 0;
  /** When the current backlog began. */
  #backlogSinceMs = 0;
  /** The waiting cost when the current backlog first had overdue work, or undefined until then. */
  #costWhenOverdue: number | undefined;
  /** Whether work of the current backlog has been refused. */
  #isOverloaded = false;

  /** No work starts while `hasRoom` returns false. */
  constructor(limits: WaitLimits, hasRoom: () => boolean = () => true) {
    this.#limits = limits;
    this.#hasRoom = hasRoom;
  }

  get size(): number {
    return this.#waiting.size;
  }

  /** The number of iterations that the waiting work needs. */
  get waitingCost(): number {
    return this.#waitingCost;
  }

  /** The part of the current budget that has been used. */
  get spent(): number {
    return this.#spent;
  }

  /** Whether work is waiting only for the next iteration. */
  get isDue(): boolean {
    return this.size > 0 && this.#hasRoom();
  }

  /** Charges the cost and returns true if work may start at once. Otherwise the caller adds it. */
  tryStart(cost: number): boolean {
    if (this.size > 0 || !this.#fits(cost)) return false;
    this.charge(cost);
    return true;
  }

  /** Charges a cost that became known only when the work ran. */
  charge(cost: number): void {
    this.#spent += cost;
  }

  add(work: Work): void {
    const waitedMs = work.arrivedMs - (this.#waiting.peek() ?? work).arrivedMs;
    if (waitedMs < this.#limits.overloadWaitMs * CAUGHT_UP_SHARE) {
      this.#backlogSinceMs = work.arrivedMs;
      this.#costWhenOverdue = undefined;
      this.#isOverloaded = false;
    }
    this.#waiting.push(work);
    this.#waitingCost += work.cost;
  }

  /** Renews `share` of the budget, starts the work that fits into it, and refuses overdue work in an overload. */
  run(nowMs: number, share = 1): void {
    this.#budget = share;
    this.#spent = 0;
    for (
      let next = this.#waiting.peek();
      next && this.#fits(next.cost);
      next = this.#waiting.peek()
    ) {
      this.charge(next.cost);
      this.#settle(next, true);
    }
    this.#isOverloaded ||= this.#detectOverload(nowMs);
    if (!this.#isOverloaded) return;
    for (let left = REFUSALS_PER_ITERATION; left > 0; left--) {
      const next = this.#waiting.peek();
      if (next === undefined || nowMs - next.arrivedMs < this.#limits.overloadWaitMs) return;
      this.#settle(next, false);
    }
  }

  refuseAll(): void {
    for (let next = this.#waiting.peek(); next; next = this.#waiting.peek())
      this.#settle(next, false);
  }

  /** Returns true if work is overdue, and the backlog is more than a burst. */
  #detectOverload(nowMs: number): boolean {
    const oldest = this.#waiting.peek();
    if (oldest === undefined || nowMs - oldest.arrivedMs < this.#limits.waitMs) return false;
    this.#costWhenOverdue ??= this.#waitingCost;
    const hasGrown = this.#waitingCost > this.#costWhenOverdue * BURST_GROWTH_MAX;
    return hasGrown || nowMs - this.#backlogSinceMs >= this.#limits.burstMs;
  }

  #fits(cost: number): boolean {
    return (this.#spent === 0 || this.#spent + cost <= this.#budget) && this.#hasRoom();
  }

  #settle(first: Work, isAdmitted: boolean): void {
    this.#waiting.shift();
    this.#waitingCost = this.size === 0 ? 0 : this.#waitingCost - first.cost;
    first.settle(isAdmitted);
  }
}
