/**
 * Maps the fencing tokens of one queue to workers. The tokens of a grant are consecutive, so a grant takes one record.
 * A lease can end in many ways, so every read asks the state machine which of the recorded leases still exist.
 */
import type { Worker, WorkerProcess } from "./worker-estimates.ts";

/** The leases that the tables of a Raft group remember. Each queue may keep one grant beyond it. */
export const LEASES_MAX = 250_000;
/** The memory of a grant, in leases. */
const GRANT_WEIGHT = 4;
const SWEEP_GRANTS_MIN = 32;
/** Up to this usage, expired leases are kept too, because an SQS renewal can revive one and names no worker. */
const REVIVABLE_USAGE_MAX = 10_000;

type LeaseTest = (sequence: number, token: number) => boolean;

/** The leases of one receive, or a single lease that the leader has learned of later. */
export interface Grant {
  readonly firstToken: number;
  readonly atMs: number;
  /** It is 0 if it is unknown. */
  readonly leaseMs: number;
  sequences: readonly number[];
  unacknowledged: number;
  worker: Worker | undefined;
  process: WorkerProcess | undefined;
  /** For each renewed lease, when its job started or was last reported as waiting. */
  renewals: ({ readonly atMs: number; readonly isWaiting: boolean } | undefined)[] | undefined;
}

/** Returns the earliest time at which a job of a grant can have started. */
export function startOf(grant: Grant, at: number): number {
  return grant.renewals?.[at]?.atMs ?? grant.atMs;
}

/** The grants of one queue, ordered by fencing token. */
export class GrantTable {
  readonly #usage: { leases: number };
  readonly #isLeased: LeaseTest;
  readonly #mayRevive: LeaseTest;
  #grants: Grant[] = [];
  #addsUntilSweep = SWEEP_GRANTS_MIN;

  /** All tables of a Raft group share `usage`. */
  constructor(usage: { leases: number }, isLeased: LeaseTest, mayRevive: LeaseTest) {
    this.#usage = usage;
    this.#isLeased = isLeased;
    this.#mayRevive = mayRevive;
  }

  /** Records a grant whose tokens are not in the table, unless the memory is used up. */
  add(
    worker: Worker | undefined,
    {
      firstToken,
      atMs,
      leaseMs,
      sequences,
    }: Pick<Grant, "firstToken" | "atMs" | "leaseMs" | "sequences">,
  ): void {
    this.#addsUntilSweep -= 1;
    if (this.#addsUntilSweep === 0) this.sweep();
    if (this.#usage.leases >= LEASES_MAX && this.#grants.length > 0) return;
    this.#usage.leases += sequences.length + GRANT_WEIGHT;
    const grant = {
      firstToken,
      atMs,
      leaseMs,
      sequences,
      unacknowledged: sequences.length,
      worker,
      process: worker?.process,
      renewals: undefined,
    };
    const position = this.#positionAfter(firstToken);
    if (position === this.#grants.length) this.#grants.push(grant);
    else this.#grants.splice(position, 0, grant);
  }

  find(token: number): Grant | undefined {
    const position = this.#positionAfter(token);
    const grant = position === 0 ? undefined : this.#grants[position - 1];
    return grant && token < grant.firstToken + grant.sequences.length ? grant : undefined;
  }

  /** Empties a grant with its last acknowledgement, so that a sweep need not look up its messages. */
  acknowledge(grant: Grant, count: number): void {
    grant.unacknowledged -= count;
    if (grant.unacknowledged > 0) return;
    this.#usage.leases -= grant.sequences.length;
    grant.sequences = [];
    grant.renewals = undefined;
  }

  /** Returns the grants with a current lease. Removes the others, unless a late renewal may still restore a lease. */
  sweep(): readonly Grant[] {
    const held: Grant[] = [];
    this.#grants = this.#grants.filter((grant) => {
      if (hasLease(grant, this.#isLeased)) {
        held.push(grant);
        return true;
      }
      if (this.#usage.leases <= REVIVABLE_USAGE_MAX && hasLease(grant, this.#mayRevive))
        return true;
      this.#usage.leases -= grant.sequences.length + GRANT_WEIGHT;
      return false;
    });
    this.#addsUntilSweep = this.#grants.length + SWEEP_GRANTS_MIN;
    return held;
  }

  /**
   * Visits the current leases. Where no renewal says whether a job has started, a worker is assumed to fill its free
   * handlers in the order of delivery. A job that was waiting may have started once another job has ended.
   * `only` restricts the visit to the leases of some processes.
   */
  forEachLease(
    visit: (grant: Grant, at: number, isWaiting: boolean) => void,
    only?: ReadonlySet<WorkerProcess | undefined>,
  ): void {
    const started = new Map<WorkerProcess | undefined, number>();
    const grants = only ? this.#grants.filter(({ process }) => only.has(process)) : this.sweep();
    for (const grant of grants) {
      const { process, worker, sequences, firstToken } = grant;
      const handlers = process ? process.concurrency - process.aborted : Number.POSITIVE_INFINITY;
      let running = started.get(process) ?? 0;
      sequences.forEach((sequence, at) => {
        if (!this.#isLeased(sequence, firstToken + at)) return;
        const renewal = grant.renewals?.[at];
        const isKnown =
          renewal && (!renewal.isWaiting || renewal.atMs > (worker?.outcomes.endedAtMs ?? 0));
        const isWaiting = isKnown ? renewal.isWaiting : running >= handlers;
        if (!isWaiting) running += 1;
        visit(grant, at, isWaiting);
      });
      started.set(process, running);
    }
  }

  #positionAfter(token: number): number {
    let low = 0;
    for (let high = this.#grants.length; low < high;) {
      const middle = (low + high) >>> 1;
      if ((this.#grants[middle]?.firstToken ?? 0) <= token) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function hasLease({ sequences, firstToken }: Grant, test: LeaseTest): boolean {
  return sequences.some((sequence, at) => test(sequence, firstToken + at));
}
