/**
 * The timeline of a worker's graceful shutdown. The worker waits for its last poll and its running handlers. Shortly
 * before the stop timeout it aborts the handlers, and then it gives up on those that ignore their signal.
 *
 * Many applications stop their workers after an uncaught error. Such a shutdown is a *crash*: it has the same timeline,
 * but its unfinished jobs use their last attempts too, or the job that causes the error would run for ever.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { Timers } from "../api/transport.ts";
import type { ExitCause, Leased, WorkerShutdown } from "../consumer/lease-batch.ts";
import { CRASH_WINDOW_MS } from "../leases/exit-hooks.ts";
import type { ErrorObservation } from "../leases/thread-host.ts";

/**
 * How long to wait for the messages that the cancelled polls may have leased. If their node has failed, the client must
 * first reach another. The length is that of a worker's default lease.
 */
const LAST_POLL_MS = 10_000;
/** Handlers are aborted this long before the stop timeout, or a tenth of the timeout before it if that is less. */
const ABORT_GRACE_MS = 1_000;
/** The end of the grace period is reserved for releases, because the process may exit as soon as `stop` resolves. */
const RELEASE_FRACTION = 1 / 4;

interface ShutdownDeps {
  readonly timers: Timers;
  /** Undefined with a custom transport. */
  readonly endObservation: ErrorObservation | undefined;
  /** Resolves when the cancelled polls can deliver no more messages. */
  drained(): Promise<void>;
  /** Whether all handlers and settlements have ended. */
  isIdle(): boolean;
  abortHandlers(reason: KQueueyError): void;
  giveUpOnHandlers(): void;
  /** Called once, when the worker is idle or the stop timeout has elapsed. */
  ended(): void;
}

/** Runs the shutdown of one worker. */
export class Shutdown implements WorkerShutdown {
  readonly #deps: ShutdownDeps;
  #state: "running" | "awaiting-poll" | "awaiting-handlers" | "ended" = "running";
  #begunMs: number | undefined;
  #isCrash = false;
  #cancelTimers: readonly (() => void)[] = [];

  constructor(deps: ShutdownDeps) {
    this.#deps = deps;
  }

  get hasBegun(): boolean {
    return this.#state !== "running";
  }

  get isCrash(): boolean {
    return this.#isCrash;
  }

  get hasEnded(): boolean {
    return this.#state === "ended";
  }

  isGracefulExit(cause: ExitCause): boolean {
    if (this.#begunMs === undefined || this.#isCrash || cause === "exception") return false;
    // A failing exit right after `stop()` comes from an error handler, and not from a deadline for the shutdown.
    return cause === "success" || this.#deps.timers.nowMs() - this.#begunMs > CRASH_WINDOW_MS;
  }

  /** A job that has outlasted the shutdown waits for the rest of its lease, as it does when the client closes. */
  exitDelayMs({ deadlineMs }: Leased): number {
    return this.hasEnded ? Math.max(0, deadlineMs - this.#deps.timers.nowMs()) : 0;
  }

  /** Begins the shutdown. The worker must have cancelled its polls. */
  begin(timeoutMs: number): void {
    const deps = this.#deps;
    const { timers } = deps;
    const graceMs = Math.min(ABORT_GRACE_MS, timeoutMs / 10);
    const text = `the worker is stopping and stopTimeoutMs (${timeoutMs} ms) has almost elapsed`;
    this.#state = "awaiting-poll";
    this.#begunMs = timers.nowMs();
    this.#isCrash = deps.endObservation !== undefined && deps.endObservation() <= CRASH_WINDOW_MS;
    this.#cancelTimers = [
      timers.schedule(Math.min(LAST_POLL_MS, timeoutMs), this.#onDrained),
      timers.schedule(timeoutMs - graceMs, () =>
        deps.abortHandlers(new KQueueyError("CANCELLED", text)),
      ),
      timers.schedule(timeoutMs - graceMs * RELEASE_FRACTION, () => deps.giveUpOnHandlers()),
      timers.schedule(timeoutMs, () => this.#end()),
    ];
    void deps.drained().then(this.#onDrained);
  }

  endIfIdle(): void {
    if (this.#state === "awaiting-handlers" && this.#deps.isIdle()) this.#end();
  }

  readonly #onDrained = (): void => {
    if (this.#state === "awaiting-poll") this.#state = "awaiting-handlers";
    this.endIfIdle();
  };

  #end(): void {
    this.#state = "ended";
    for (const cancel of this.#cancelTimers) cancel();
    this.#deps.ended();
  }
}
