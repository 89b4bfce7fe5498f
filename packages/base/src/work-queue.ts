/**
 * Spreads work over event-loop iterations, so that a flood of calls cannot delay Raft or calls of other kinds. The cost
 * of a piece of work is its fraction of the budget of one iteration. Work starts in the order of its arrival.
 */
import { Ring } from "./ring.ts";

/** New work that has waited this long is refused, because its caller might time out before the response. */
export const WORK_WAIT_MS_MAX = 1_000;
/**
 * Deadlines are this much earlier for a second after each refusal. The overload is then more than a burst, and a long
 * queue would only bring the admitted work closer to its callers' timeouts.
 */
const SHORTENING_MS = 900;
/** A refusal is cheap, but not free. */
const REFUSALS_PER_ITERATION = 512;

/** A piece of work that has to wait. */
export interface Work {
  readonly cost: number;
  readonly deadlineMs: number;
  /** Called once, to start the work or to refuse it. */
  settle(isAdmitted: boolean): void;
}

/** The waiting work of one kind. Its owner limits the memory of that work. */
export class WorkQueue {
  readonly #waiting = new Ring<Work>(Number.MAX_SAFE_INTEGER);
  readonly #hasRoom: () => boolean;
  #waitingCost = 0;
  #budget = 1;
  #spent = 0;
  #overloadedUntilMs = Number.NEGATIVE_INFINITY;

  /** No work starts while `hasRoom` returns false. */
  constructor(hasRoom: () => boolean = () => true) {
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
    this.#waiting.push(work);
    this.#waitingCost += work.cost;
  }

  /** Renews `share` of the budget, starts the work that fits into it, and refuses the other work that is overdue. */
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
    const dueMs = nowMs < this.#overloadedUntilMs ? nowMs + SHORTENING_MS : nowMs;
    for (let left = REFUSALS_PER_ITERATION; left > 0; left--) {
      const next = this.#waiting.peek();
      if (next === undefined || next.deadlineMs > dueMs) return;
      this.#overloadedUntilMs = nowMs + WORK_WAIT_MS_MAX;
      this.#settle(next, false);
    }
  }

  refuseAll(): void {
    for (let next = this.#waiting.peek(); next; next = this.#waiting.peek())
      this.#settle(next, false);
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
