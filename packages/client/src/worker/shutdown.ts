/**
 * The timeline of a worker's graceful shutdown. The worker waits for its last poll and its running handlers. Shortly
 * before the stop timeout it aborts the handlers, and then it gives up on those that ignore their signal.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { Timers } from "../api/transport.ts";
import type { WorkerShutdown } from "../consumer/lease-batch.ts";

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
  /** Resolves when the cancelled polls can deliver no more messages. */
  drained(): Promise<void>;
  /** Whether all handlers and settlements have ended. */
  isIdle(): boolean;
  abortHandlers(reason: KQueueyError): void;
  /** Called shortly before the stop timeout, unless the cluster counts interruptions. */
  postponeLastAttempts(): void;
  /** Called once, when the worker is idle or the stop timeout has elapsed. */
  ended(): void;
}

/** Runs the shutdown of one worker. */
export class Shutdown implements WorkerShutdown {
  readonly #deps: ShutdownDeps;
  #state: "running" | "awaiting-poll" | "awaiting-handlers" | "ended" = "running";
  #countsInterruptions = false;
  #cancelTimers: readonly (() => void)[] = [];

  constructor(deps: ShutdownDeps) {
    this.#deps = deps;
  }

  get hasBegun(): boolean {
    return this.#state !== "running";
  }

  get countsInterruptions(): boolean {
    return this.#countsInterruptions;
  }

  get hasEnded(): boolean {
    return this.#state === "ended";
  }

  /** Begins the shutdown. The worker must have cancelled its polls. */
  begin(timeoutMs: number, countsInterruptions: boolean): void {
    const deps = this.#deps;
    const { timers } = deps;
    const graceMs = Math.min(ABORT_GRACE_MS, timeoutMs / 10);
    const text = `the worker is stopping and stopTimeoutMs (${timeoutMs} ms) has almost elapsed`;
    this.#state = "awaiting-poll";
    this.#countsInterruptions = countsInterruptions;
    this.#cancelTimers = [
      timers.schedule(Math.min(LAST_POLL_MS, timeoutMs), this.#onDrained),
      timers.schedule(timeoutMs - graceMs, () =>
        deps.abortHandlers(new KQueueyError("CANCELLED", text)),
      ),
      timers.schedule(timeoutMs - graceMs * RELEASE_FRACTION, () => {
        if (!countsInterruptions) deps.postponeLastAttempts();
      }),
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

/** Creates the error for a shutdown that has ended before the cluster confirmed the ends of some finished jobs. */
export function unconfirmedError(unconfirmed: number): KQueueyError {
  const jobs = unconfirmed === 1 ? "1 finished job" : `${unconfirmed} finished jobs`;
  const text = `the worker has stopped without a confirmed acknowledgement of ${jobs}, which may run again`;
  return new KQueueyError("OUTCOME_UNKNOWN", text, { details: { unconfirmed } });
}
