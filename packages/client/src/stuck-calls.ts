/**
 * Tracks calls that are waiting for the cluster, and reports the reason to `onWaiting` once one has waited a second.
 */
import type { KQueueyError } from "@kqueuey/contract";
import type { Timers, Transport } from "./transport.ts";
import { warn } from "./warning.ts";

/** How long a call may wait before it is reported. */
const SILENCE_MS = 1_000;
/** The interval between reports while calls keep waiting. */
const AGAIN_MS = 10_000;

/** A call that can report why it is waiting. */
export interface StuckCall {
  why(): KQueueyError;
}

/** The waiting calls of one client. It also keeps the transport informed of their number. */
export class StuckCalls {
  readonly #timers: Timers;
  readonly #transport: Transport;
  readonly #listener: ((why: KQueueyError) => void) | undefined;
  /** When each call started waiting, oldest first. */
  readonly #since = new Map<StuckCall, number>();
  #endWatch: (() => void) | undefined;
  #silentUntilMs = 0;

  constructor(transport: Transport, listener: ((why: KQueueyError) => void) | undefined) {
    this.#timers = transport.timers;
    this.#transport = transport;
    this.#listener = listener;
  }

  add(call: StuckCall): void {
    if (!this.#since.has(call)) {
      this.#since.set(call, this.#timers.nowMs());
      this.#transport.stuckCalls?.(1);
    }
    if (this.#listener !== undefined) this.#watch();
  }

  delete(call: StuckCall): void {
    if (!this.#since.delete(call)) return;
    this.#transport.stuckCalls?.(-1);
    if (this.#since.size > 0) return;
    // The timer would otherwise keep the process alive.
    this.#endWatch?.();
    this.#endWatch = undefined;
  }

  #watch(): void {
    if (this.#endWatch !== undefined) return;
    const [oldest] = this.#since.values();
    if (oldest === undefined) return;
    const nowMs = this.#timers.nowMs();
    const dueMs = Math.max(oldest + SILENCE_MS, this.#silentUntilMs);
    this.#endWatch = this.#timers.schedule(Math.max(0, dueMs - nowMs), () => {
      this.#endWatch = undefined;
      this.#look();
      this.#watch();
    });
  }

  #look(): void {
    const nowMs = this.#timers.nowMs();
    const [oldest] = this.#since;
    if (oldest === undefined || nowMs - oldest[1] < SILENCE_MS || nowMs < this.#silentUntilMs) {
      return;
    }
    this.#silentUntilMs = nowMs + AGAIN_MS;
    try {
      this.#listener?.(oldest[0].why());
    } catch (thrown) {
      // This runs in a timer, where an exception would crash the process.
      warn(thrown);
    }
  }
}
