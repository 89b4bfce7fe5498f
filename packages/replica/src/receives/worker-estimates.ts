/**
 * Tracks each queue's workers at its leader, which all receives reach. A worker is known by its name, or else by its
 * access key and address. Several workers can share an address, so the leader also records how many of their receives
 * were open at the same time. A busy worker may not receive for hours, so it is kept while it holds a recent lease.
 */
import type { GrantedOutcome, QueueId, QueueMachine } from "@kqueuey/queue";
import type { WorkerName } from "../api/engine-request.ts";
import type { ListedWorker } from "../api/inspect-query.ts";

/** A worker is counted for one to two of these periods. It exceeds the longest wait of a receive. */
const PERIOD_MS = 30_000;
/** The number of names for all queues together. Each queue may keep its first name beyond it. */
const NAMES_MAX = 20_000;
/** The number of a worker's most recent leases that are remembered. */
const LEASES_MAX = 16;

/** The workers of a queue or partition. */
export interface WorkerCounts {
  /** The estimate for the last 30 to 60 seconds. */
  readonly recent: number;
  /** The workers that wait for this partition now, at any node. */
  readonly watching: number;
}

/** A worker of one queue. */
interface Worker {
  readonly isName: boolean;
  seenAtMs: number;
  /** A ring buffer of sequence numbers, each followed by its fencing token. */
  readonly leases: number[];
  nextLease: number;
}

/** The workers of one queue, and how many of them have given a name. */
interface Roster {
  readonly workers: Map<string, Worker>;
  named: number;
}

/** The peaks of one queue in one period. */
interface Peaks {
  unnamed: number;
  watching: number;
}

const NO_PEAKS: Readonly<Peaks> = { unnamed: 0, watching: 0 };

/** The estimates of one period of leadership. */
export class WorkerEstimates {
  readonly #machine: () => Pick<QueueMachine, "isLeased">;
  readonly #rosters = new Map<QueueId, Roster>();
  readonly #openUnnamed = new Map<QueueId, number>();
  #current = new Map<QueueId, Peaks>();
  #previous = new Map<QueueId, Peaks>();
  #nameCount = 0;
  #periodEndMs = 0;

  constructor(machine: () => Pick<QueueMachine, "isLeased">) {
    this.#machine = machine;
  }

  /** Whether further names are ignored, so that the list of a queue's workers may be incomplete. */
  get isFull(): boolean {
    return this.#nameCount >= NAMES_MAX;
  }

  /** Records a new receive, before it is counted as open. */
  onReceive(queue: QueueId, worker: string, isName: boolean, nowMs: number): void {
    const peaks = this.#peaks(queue, nowMs);
    if (!isName) peaks.unnamed = Math.max(peaks.unnamed, (this.#openUnnamed.get(queue) ?? 0) + 1);
    if (worker !== "") this.#see(queue, worker, isName, nowMs);
  }

  /** Records that a receive without a name has opened (1) or ended (-1). */
  countUnnamed(queue: QueueId, change: 1 | -1): void {
    this.#openUnnamed.set(queue, (this.#openUnnamed.get(queue) ?? 0) + change);
  }

  /** Remembers the last leases of a grant, which are those that a worker usually finishes last. */
  onGrant(
    name: string,
    grant: Pick<GrantedOutcome, "queueId" | "count" | "sequences" | "tokens">,
  ): void {
    const worker = this.#rosters.get(grant.queueId)?.workers.get(name);
    if (worker === undefined) return;
    for (let at = Math.max(0, grant.count - LEASES_MAX); at < grant.count; at++) {
      worker.leases[worker.nextLease] = grant.sequences[at] ?? 0;
      worker.leases[worker.nextLease + 1] = grant.tokens[at] ?? 0;
      worker.nextLease = (worker.nextLease + 2) % (2 * LEASES_MAX);
    }
  }

  /** Records how many workers wait for a partition. They may be the same workers that send its receives. */
  onWatch(queue: QueueId, workers: number, nowMs: number, names: readonly WorkerName[] = []): void {
    const peaks = this.#peaks(queue, nowMs);
    peaks.watching = Math.max(peaks.watching, workers);
    for (const { text, isName } of names) this.#see(queue, text, isName, nowMs);
  }

  /** Returns the estimate for a queue. */
  of(queue: QueueId, nowMs: number): number {
    this.#advance(nowMs);
    const roster = this.#rosters.get(queue);
    const current = this.#current.get(queue) ?? NO_PEAKS;
    const previous = this.#previous.get(queue) ?? NO_PEAKS;
    const receiving = (roster?.named ?? 0) + Math.max(current.unnamed, previous.unnamed);
    return Math.max(receiving, roster?.workers.size ?? 0, current.watching, previous.watching);
  }

  /** Returns up to `limit` workers of a queue, in no particular order. */
  list(queue: QueueId, limit: number, nowMs: number): readonly ListedWorker[] {
    this.#advance(nowMs);
    return [...(this.#rosters.get(queue)?.workers ?? [])].slice(0, limit).map(([name, worker]) => ({
      name,
      lastSeenAgoMs: Math.max(0, Math.round(nowMs - worker.seenAtMs)),
      isBusy: this.#isBusy(queue, worker),
    }));
  }

  #see(queue: QueueId, name: string, isName: boolean, nowMs: number): void {
    const roster = this.#rosters.get(queue) ?? { workers: new Map<string, Worker>(), named: 0 };
    const known = roster.workers.get(name);
    if (known !== undefined) known.seenAtMs = nowMs;
    else if (!this.isFull || roster.workers.size === 0) {
      roster.workers.set(name, { isName, seenAtMs: nowMs, leases: [], nextLease: 0 });
      roster.named += Number(isName);
      this.#rosters.set(queue, roster);
      this.#nameCount += 1;
    }
  }

  #isBusy(queue: QueueId, { leases }: Worker): boolean {
    const machine = this.#machine();
    for (let at = 0; at < leases.length; at += 2)
      if (machine.isLeased(queue, leases[at] ?? 0, leases[at + 1] ?? 0)) return true;
    return false;
  }

  #peaks(queue: QueueId, nowMs: number): Peaks {
    this.#advance(nowMs);
    let peaks = this.#current.get(queue);
    if (peaks === undefined) {
      peaks = { unnamed: 0, watching: 0 };
      this.#current.set(queue, peaks);
    }
    return peaks;
  }

  /** Starts a new period if one is due. */
  #advance(nowMs: number): void {
    if (nowMs < this.#periodEndMs) return;
    const isNext = nowMs < this.#periodEndMs + PERIOD_MS;
    this.#previous = isNext ? this.#current : new Map();
    this.#current = new Map();
    this.#forgetIdle(isNext ? this.#periodEndMs - PERIOD_MS : nowMs);
    this.#periodEndMs = (isNext ? this.#periodEndMs : nowMs) + PERIOD_MS;
    for (const [queue, open] of this.#openUnnamed) if (open === 0) this.#openUnnamed.delete(queue);
  }

  #forgetIdle(beforeMs: number): void {
    for (const [queue, roster] of this.#rosters) {
      for (const [name, worker] of roster.workers) {
        if (worker.seenAtMs >= beforeMs || this.#isBusy(queue, worker)) continue;
        roster.workers.delete(name);
        roster.named -= Number(worker.isName);
        this.#nameCount -= 1;
      }
      if (roster.workers.size === 0) this.#rosters.delete(queue);
    }
  }
}
