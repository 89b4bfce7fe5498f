/**
 * Limits the number of concurrent long polls of one client. Each poll in flight holds a permit. While other polls are
 * waiting for a permit, the oldest polls are cancelled and queue for a permit again. Every queue is therefore polled
 * regularly, however many queues there are.
 */

import type { Timers } from "../api/transport.ts";
import { noop } from "../async/noop.ts";
import { Semaphore } from "../async/semaphore.ts";

/** The maximum number of long polls in flight. */
const PERMITS_MAX = 512;
/** A poll keeps its permit at least this long, so that even a busy node has time to respond. */
const PERMIT_MIN_MS = 1_000;
/** How often permits are rotated while polls are waiting for one. */
const ROTATE_INTERVAL_MS = 250;

/** A long poll that holds a permit. */
export interface LongPoll {
  /**
   * Cancels the poll's request, returns its permit and queues for a new permit. Returns false if the poll must keep its
   * permit for now.
   */
  yieldPermit(): boolean;
}

/** Hands out the permits for one client's long polls. */
export class LongPollScheduler {
  readonly #timers: Timers;
  readonly #semaphore = new Semaphore(PERMITS_MAX);
  /** The monotonic time at which each poll got its permit, oldest first. */
  readonly #since = new Map<LongPoll, number>();
  #cancelTimer: () => void = noop;
  #isScheduled = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Whether at least half of the permits are in use. */
  get isHalfFull(): boolean {
    return this.#semaphore.taken >= PERMITS_MAX / 2;
  }

  /** Calls `run` when `poll` gets a permit. Returns a function that cancels the wait. */
  acquire(run: () => void, poll: LongPoll): () => void {
    const endWait = this.#semaphore.acquire(() => {
      this.#since.set(poll, this.#timers.nowMs());
      run();
    });
    this.#scheduleRotation();
    return () => {
      endWait();
      if (this.#semaphore.waiting === 0) this.#stopRotation();
    };
  }

  release(poll: LongPoll): void {
    this.#since.delete(poll);
    this.#semaphore.release();
    if (this.#semaphore.waiting === 0) this.#stopRotation();
  }

  #scheduleRotation(): void {
    if (this.#isScheduled || this.#semaphore.waiting === 0) return;
    this.#isScheduled = true;
    this.#cancelTimer = this.#timers.schedule(ROTATE_INTERVAL_MS, () => {
      this.#isScheduled = false;
      this.#rotate();
      this.#scheduleRotation();
    });
  }

  /** Cancels the rotation timer, which would otherwise keep the process alive. */
  #stopRotation(): void {
    this.#cancelTimer();
    this.#isScheduled = false;
  }

  #rotate(): void {
    const nowMs = this.#timers.nowMs();
    // A poll that gives up its permit joins the wait queue, so rotate only as many polls as were waiting beforehand.
    let wanted = this.#semaphore.waiting;
    for (const [poll, sinceMs] of this.#since) {
      if (wanted === 0 || nowMs - sinceMs < PERMIT_MIN_MS) return;
      if (poll.yieldPermit()) wanted -= 1;
    }
  }
}
