/**
 * Schedules the requests of the calls that wait for results. These long polls have their own permits, so they never
 * delay a receive. A call that gets no permit makes short polls at growing intervals instead. It therefore learns its
 * result even if slow jobs hold all permits.
 */
import type { Timers } from "../api/transport.ts";
import { whenAborted } from "../async/abort-listeners.ts";
import { noop } from "../async/noop.ts";
import { Semaphore } from "../async/semaphore.ts";

/** Together with 512 receives, these leave ordinary calls at least 256 of the 1,024 that a connection allows. */
const LONG_POLLS_MAX = 256;
/** Short polls share the permits of ordinary calls, so a send waits behind at most this many of them. */
const SHORT_POLLS_MAX = 32;
/** The pause before a short poll is this share of the time that the call has waited, within the two bounds. */
const PAUSE = { share: 0.5, minMs: 50, maxMs: 10_000 };

/** The period, in monotonic time, during which a call waits for a result. */
export interface ResultWait {
  readonly startedMs: number;
  readonly endsMs: number;
  readonly signal: AbortSignal | undefined;
}

/** Hands out the permits for one client's result polls. */
export class ResultPollScheduler {
  readonly #timers: Timers;
  readonly #long = new Semaphore(LONG_POLLS_MAX);
  readonly #short = new Semaphore(SHORT_POLLS_MAX);

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Makes the next request of a waiting call. `poll` may wait at the node only if its argument is true. */
  async run<T>(wait: ResultWait, poll: (isLong: boolean) => Promise<T>): Promise<T> {
    const { startedMs, endsMs, signal } = wait;
    const nowMs = this.#timers.nowMs();
    const pauseMs = Math.min(PAUSE.maxMs, Math.max(PAUSE.minMs, (nowMs - startedMs) * PAUSE.share));
    // The polls become more frequent again towards the deadline, so that a call does not miss a result that exists.
    const latestMs = nowMs + Math.max(PAUSE.minMs, (endsMs - nowMs) / 2);
    const permits =
      (await this.#acquire(this.#long, Math.min(endsMs, latestMs, nowMs + pauseMs), signal)) ??
      (await this.#acquire(this.#short, endsMs, signal));
    try {
      return await poll(permits === this.#long);
    } finally {
      permits?.release();
    }
  }

  /** Resolves to `permits` once the caller holds one of them, or to undefined at `untilMs` or on an abort. */
  #acquire(
    permits: Semaphore,
    untilMs: number,
    signal: AbortSignal | undefined,
  ): Promise<Semaphore | undefined> {
    return new Promise((resolve) => {
      const leftMs = untilMs - this.#timers.nowMs();
      if (leftMs <= 0 || signal?.aborted === true) {
        resolve(undefined);
        return;
      }
      let stopWaiting = noop;
      const waitingBefore = permits.waiting;
      const leaveQueue = permits.acquire(() => {
        stopWaiting();
        resolve(permits);
      });
      if (permits.waiting === waitingBefore) return;
      const giveUp = (): void => {
        leaveQueue();
        stopWaiting();
        resolve(undefined);
      };
      const cancelTimer = this.#timers.schedule(Math.ceil(leftMs), giveUp);
      const removeListener = whenAborted(signal, giveUp);
      stopWaiting = () => {
        cancelTimer();
        removeListener();
      };
    });
  }
}
