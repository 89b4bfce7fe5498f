/**
 * Tracks the handlers that keep running after they timed out or lost their lease.
 *
 * JavaScript cannot end a handler, so the worker eventually abandons one that ignores its timeout. An abandoned handler
 * no longer occupies a concurrency slot, and its message may be processed again. Each one still holds memory, so their
 * number is limited. Beyond the limit they occupy slots again, and the worker is stuck when no slot is left.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { Timers } from "../api/transport.ts";
import type { WorkerLoad } from "../consumer/worker-reporter.ts";
import type { ActiveHandler } from "./active-handlers.ts";

/** How long a handler has to end after its timeout, before it may be abandoned to free its slot. */
export const GRACE_MS = 5_000;
/** How long after the grace period a handler is abandoned even though the worker has free slots. */
const ABANDON_MS = 300_000;
/** The number of abandoned handlers that occupy no slot, as a multiple of the concurrency. */
const ABANDONED_PER_SLOT_MAX = 10;

interface OverdueHandlersDeps {
  readonly timers: Timers;
  /** Whether every concurrency slot is occupied. */
  isFull(): boolean;
  /** Called once for each handler that is abandoned. */
  abandoned(handler: ActiveHandler): void;
}

/** The overdue handlers of one worker. */
export class OverdueHandlers {
  readonly #concurrency: number;
  readonly #deps: OverdueHandlersDeps;
  /** The overdue handlers that have not been abandoned. */
  readonly #awaited = new Set<ActiveHandler>();
  /** The awaited handlers that timed out. A `needed` one is abandoned when its grace period ends. */
  readonly #timedOut = new Map<ActiveHandler, "grace" | "needed" | "hung">();
  readonly #abandoned = new Set<ActiveHandler>();
  /** The number of abandoned calls of a batch handler that are still running. Their batches continue without them. */
  #abandonedCalls = 0;

  constructor(concurrency: number, deps: OverdueHandlersDeps) {
    this.#concurrency = concurrency;
    this.#deps = deps;
  }

  /** The number of running handlers that do not occupy a slot. */
  get freedSlots(): number {
    return Math.min(this.#abandoned.size, this.#concurrency * ABANDONED_PER_SLOT_MAX);
  }

  /** Whether abandoned handlers occupy every slot. */
  get isStuck(): boolean {
    return this.#abandonedCount >= this.#concurrency * (ABANDONED_PER_SLOT_MAX + 1);
  }

  get #abandonedCount(): number {
    return this.#abandoned.size + this.#abandonedCalls;
  }

  /** Counts the jobs that occupy slots, and those among them that were aborted before the grace period. */
  loadOf(handlers: readonly ActiveHandler[], nowMs: number): WorkerLoad {
    const abandoned = Math.max(
      0,
      this.#abandonedCount - Math.floor(this.#concurrency * ABANDONED_PER_SLOT_MAX),
    );
    const load = { running: abandoned, aborted: abandoned };
    for (const handler of handlers) {
      if (!handler.message.isStarted || handler.hasEnded || this.isAbandoned(handler)) continue;
      load.running += 1;
      if (nowMs - (handler.abortedMs ?? nowMs) >= GRACE_MS) load.aborted += 1;
    }
    return load;
  }

  /** Counts an abandoned call of a batch handler until it has ended. */
  async countCall(ended: Promise<void>): Promise<void> {
    this.#abandonedCalls += 1;
    await ended;
    this.#abandonedCalls -= 1;
  }

  /** Creates the error that reports a stuck worker. */
  stuckError(): KQueueyError {
    const text =
      `the worker has stopped receiving, because ${this.#abandonedCount} handlers are still running after ` +
      "their timeout: make the handler end when its signal is aborted, and restart the process";
    return new KQueueyError("THROTTLED", text);
  }

  /** Returns the ids of the messages for which no second handler may start. */
  messageIds(): ReadonlySet<string> {
    return new Set([...this.#awaited].map(({ message }) => message.id));
  }

  isAbandoned(handler: ActiveHandler): boolean {
    return this.#abandoned.size > 0 && this.#abandoned.has(handler);
  }

  lostLease(handler: ActiveHandler): void {
    this.#awaited.add(handler);
  }

  timedOut(handler: ActiveHandler): void {
    const { timers } = this.#deps;
    this.#awaited.add(handler);
    this.#timedOut.set(handler, "grace");
    handler.cancelTimeout = timers.schedule(GRACE_MS, () => {
      if (this.#timedOut.get(handler) === "needed") this.#abandon(handler);
      else {
        this.#timedOut.set(handler, "hung");
        handler.cancelTimeout = timers.schedule(ABANDON_MS, () => this.#abandon(handler));
      }
    });
    this.reclaimSlots();
  }

  /** If no slot is free, abandons every handler that has timed out, each as soon as its grace period has ended. */
  reclaimSlots(): void {
    if (this.#timedOut.size === 0 || !this.#deps.isFull()) return;
    for (const [handler, state] of this.#timedOut) {
      if (state === "hung") this.#abandon(handler);
      else this.#timedOut.set(handler, "needed");
    }
  }

  /** Forgets a handler that has ended. */
  delete(handler: ActiveHandler): void {
    this.#awaited.delete(handler);
    this.#timedOut.delete(handler);
    this.#abandoned.delete(handler);
  }

  #abandon(handler: ActiveHandler): void {
    handler.cancelTimeout?.();
    this.delete(handler);
    this.#abandoned.add(handler);
    this.#deps.abandoned(handler);
  }
}
