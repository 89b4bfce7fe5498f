/**
 * Tracks calls that are waiting for a connection, a leader or their next retry. Once a call has waited for a second,
 * the reason is reported to the user's `onWaiting` callback.
 */
import type { KQueueyError } from "@kqueuey/contract";
import type { Timers, Transport } from "../api/transport.ts";
import { warn } from "../async/warning.ts";

/** How long a call may wait before it is reported. */
const FIRST_REPORT_MS = 1_000;
/** The interval between reports while calls keep waiting. */
const REPORT_INTERVAL_MS = 10_000;

/** A call that can report why it is waiting. */
export interface StuckCall {
  waitReason(): KQueueyError;
}

/**
 * The waiting calls of one client. Changes in their number are also reported to the transport, for test clusters with a
 * virtual clock.
 */
export class StuckCalls {
  readonly #timers: Timers;
  readonly #transport: Transport;
  readonly #listener: ((waitReason: KQueueyError) => void) | undefined;
  /** When each call started waiting, oldest first. */
  readonly #since = new Map<StuckCall, number>();
  #cancelTimer: (() => void) | undefined;
  #silentUntilMs = 0;

  constructor(transport: Transport, listener: ((waitReason: KQueueyError) => void) | undefined) {
    this.#timers = transport.timers;
    this.#transport = transport;
    this.#listener = listener;
  }

  add(call: StuckCall): void {
    if (!this.#since.has(call)) {
      this.#since.set(call, this.#timers.nowMs());
      this.#transport.stuckCalls?.(1);
    }
    if (this.#listener !== undefined) this.#scheduleReport();
  }

  delete(call: StuckCall): void {
    if (!this.#since.delete(call)) return;
    this.#transport.stuckCalls?.(-1);
    if (this.#since.size > 0) return;
    // The timer would otherwise keep the process alive.
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
  }

  #scheduleReport(): void {
    if (this.#cancelTimer !== undefined) return;
    const [oldest] = this.#since.values();
    if (oldest === undefined) return;
    const nowMs = this.#timers.nowMs();
    const dueMs = Math.max(oldest + FIRST_REPORT_MS, this.#silentUntilMs);
    this.#cancelTimer = this.#timers.schedule(Math.max(0, dueMs - nowMs), () => {
      this.#cancelTimer = undefined;
      this.#reportIfDue();
      this.#scheduleReport();
    });
  }

  #reportIfDue(): void {
    const nowMs = this.#timers.nowMs();
    const [oldest] = this.#since;
    if (
      oldest === undefined ||
      nowMs - oldest[1] < FIRST_REPORT_MS ||
      nowMs < this.#silentUntilMs
    ) {
      return;
    }
    this.#silentUntilMs = nowMs + REPORT_INTERVAL_MS;
    try {
      this.#listener?.(oldest[0].waitReason());
    } catch (thrown) {
      // This runs in a timer, where an exception would crash the process.
      warn(thrown);
    }
  }
}
