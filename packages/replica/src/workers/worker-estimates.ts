/**
 * Tracks each queue's workers at its leader, which all receives reach. A worker is known by its name, or else by its
 * access key and address. Several workers can share an address, so the leader also records how many of their receives
 * were open at the same time. A busy worker may not receive for hours, so it is kept while it holds a lease.
 */
import type { QueueId } from "@kqueuey/queue";
import type { WorkerName } from "../api/engine-request.ts";
import { OutcomeTally } from "./outcome-tally.ts";

/** A worker is counted for one to two of these periods. It exceeds the longest wait of a receive. */
const PERIOD_MS = 30_000;
/** The number of names for all queues together. Each queue may keep its first name beyond it. */
const NAMES_MAX = 20_000;

/** The workers of a queue or partition. */
export interface WorkerCounts {
  /** The estimate for the last 30 to 60 seconds. */
  readonly recent: number;
  /** The workers that wait for this partition now, at any node. */
  readonly watching: number;
}

/** The last report of a worker's process. A worker that restarts under the same name gets a new object. */
export interface WorkerProcess {
  startedAtMs: number;
  reportedAtMs: number;
  concurrency: number;
  aborted: number;
}

/** A worker of one queue. */
export interface Worker {
  readonly name: string;
  readonly isName: boolean;
  readonly outcomes: OutcomeTally;
  host: string;
  seenAtMs: number;
  process: WorkerProcess | undefined;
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

/** Returns the host of a worker that has not reported one. Names default to `host:pid`, and else to `key@address`. */
export function hostInName(name: string, isName: boolean): string {
  return name.replace(isName ? /:\d+$/ : /^.*@/, "") || name;
}

/** The estimates of one period of leadership. */
export class WorkerEstimates {
  readonly #findBusy: () => ReadonlySet<Worker | undefined>;
  readonly #rosters = new Map<QueueId, Roster>();
  readonly #openUnnamed = new Map<QueueId, number>();
  #current = new Map<QueueId, Peaks>();
  #previous = new Map<QueueId, Peaks>();
  #nameCount = 0;
  #periodEndMs = 0;

  /** `findBusy` is called once in each period, and returns the workers that hold a message. */
  constructor(findBusy: () => ReadonlySet<Worker | undefined>) {
    this.#findBusy = findBusy;
  }

  /** Whether further names are ignored, so that the list of a queue's workers may be incomplete. */
  get isFull(): boolean {
    return this.#nameCount >= NAMES_MAX;
  }

  /** Records a new receive, before it is counted as open. */
  onReceive(queue: QueueId, worker: string, isName: boolean, nowMs: number): void {
    const peaks = this.#peaks(queue, nowMs);
    if (!isName) peaks.unnamed = Math.max(peaks.unnamed, (this.#openUnnamed.get(queue) ?? 0) + 1);
    this.see(queue, worker, isName, nowMs);
  }

  /** Records that a receive without a name has opened (1) or ended (-1). */
  countUnnamed(queue: QueueId, change: 1 | -1): void {
    this.#openUnnamed.set(queue, (this.#openUnnamed.get(queue) ?? 0) + change);
  }

  /** Records how many workers wait for a partition. They may be the same workers that send its receives. */
  onWatch(queue: QueueId, workers: number, nowMs: number, names: readonly WorkerName[] = []): void {
    const peaks = this.#peaks(queue, nowMs);
    peaks.watching = Math.max(peaks.watching, workers);
    for (const { text, isName } of names) this.see(queue, text, isName, nowMs);
  }

  /** Returns the estimate for a queue. */
  of(queue: QueueId, nowMs: number): number {
    this.advance(nowMs);
    const roster = this.#rosters.get(queue);
    const current = this.#current.get(queue) ?? NO_PEAKS;
    const previous = this.#previous.get(queue) ?? NO_PEAKS;
    const receiving = (roster?.named ?? 0) + Math.max(current.unnamed, previous.unnamed);
    return Math.max(receiving, roster?.workers.size ?? 0, current.watching, previous.watching);
  }

  /** Returns the queues that have workers. */
  queues(): QueueId[] {
    return [...this.#rosters.keys()];
  }

  /** Returns the workers of a queue by name. */
  workersOf(queue: QueueId): ReadonlyMap<string, Worker> {
    return this.#rosters.get(queue)?.workers ?? new Map();
  }

  /** Records a call of a worker. Returns undefined if there is no room for the worker. */
  see(queue: QueueId, name: string, isName: boolean, seenAtMs: number): Worker | undefined {
    if (name === "") return undefined;
    const roster = this.#rosters.get(queue) ?? { workers: new Map<string, Worker>(), named: 0 };
    let worker = roster.workers.get(name);
    if (worker !== undefined) worker.seenAtMs = Math.max(worker.seenAtMs, seenAtMs);
    else if (!this.isFull || roster.workers.size === 0) {
      const host = hostInName(name, isName);
      worker = { name, isName, outcomes: new OutcomeTally(), host, seenAtMs, process: undefined };
      roster.workers.set(name, worker);
      roster.named += Number(isName);
      this.#rosters.set(queue, roster);
      this.#nameCount += 1;
    }
    return worker;
  }

  /** Removes a worker, unless a later worker has taken its name. */
  forget(queue: QueueId, worker: Worker): void {
    const roster = this.#rosters.get(queue);
    if (roster?.workers.get(worker.name) !== worker) return;
    roster.workers.delete(worker.name);
    roster.named -= Number(worker.isName);
    this.#nameCount -= 1;
    if (roster.workers.size === 0) this.#rosters.delete(queue);
  }

  #peaks(queue: QueueId, nowMs: number): Peaks {
    this.advance(nowMs);
    let peaks = this.#current.get(queue);
    if (peaks === undefined) {
      peaks = { unnamed: 0, watching: 0 };
      this.#current.set(queue, peaks);
    }
    return peaks;
  }

  /** Starts a new period if one is due. */
  advance(nowMs: number): void {
    if (nowMs < this.#periodEndMs) return;
    const isNext = nowMs < this.#periodEndMs + PERIOD_MS;
    this.#previous = isNext ? this.#current : new Map();
    this.#current = new Map();
    this.#forgetIdle(isNext ? this.#periodEndMs - PERIOD_MS : nowMs);
    this.#periodEndMs = (isNext ? this.#periodEndMs : nowMs) + PERIOD_MS;
    for (const [queue, open] of this.#openUnnamed) if (open === 0) this.#openUnnamed.delete(queue);
  }

  #forgetIdle(beforeMs: number): void {
    const busy = this.#findBusy();
    for (const [queue, roster] of this.#rosters) {
      for (const worker of roster.workers.values())
        if (worker.seenAtMs < beforeMs && !busy.has(worker)) this.forget(queue, worker);
    }
  }
}
