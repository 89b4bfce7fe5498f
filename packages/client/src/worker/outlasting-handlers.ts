/**
 * Returns the jobs of the handlers that outlast their worker's shutdown. An expired lease would count as a crash, and
 * an immediate release would let the job start beside its running handler.
 *
 * Such a job keeps its lease for as long as that had left, so that its handler can still finish it. The job is released
 * after that time, or with that time as its delay if the client closes first. The exit hook does the same.
 *
 * A job that must not use its attempt is postponed before the shutdown ends instead. The process may be killed at any
 * time afterwards, and the expiry of a last attempt would dead-letter the job.
 */
import type { Timers } from "../api/transport.ts";
import type { Receipts } from "../consumer/receipts.ts";
import { actionFor, isRelease, type Release, requestFor } from "../leases/job-ending.ts";
import type { LeaseManager } from "../leases/lease-manager.ts";
import type { ActiveHandler } from "./active-handlers.ts";
import type { HandlerRunner } from "./handler-runner.ts";

/** An object other than a running worker that holds leases. */
export interface LeaseOwner {
  /** Called when the client closes. The owner releases its messages and receives no further ones. */
  shutDown(): void;
}

interface OutlastingHandlersDeps {
  readonly timers: Timers;
  readonly receipts: Pick<Receipts, "add">;
  readonly leaseOwners: Set<LeaseOwner>;
}

/** The handlers of one worker that are still running at the end of its shutdown. */
export class OutlastingHandlers implements LeaseOwner {
  readonly #runner: HandlerRunner;
  readonly #leases: LeaseManager;
  readonly #deps: OutlastingHandlersDeps;
  readonly #kept = new Map<ActiveHandler, { readonly release: Release; cancelTimer(): void }>();

  constructor(runner: HandlerRunner, leases: LeaseManager, deps: OutlastingHandlersDeps) {
    this.#runner = runner;
    this.#leases = leases;
    this.#deps = deps;
  }

  /** Called shortly before the shutdown ends, so that the postponements arrive even if the process exits then. */
  giveUpOn(handlers: readonly ActiveHandler[], isCrashing: boolean): void {
    const { timers } = this.#deps;
    for (const running of handlers) {
      const { message } = running;
      const action = actionFor("running", running, isCrashing);
      const restMs = message.remainingMs();
      if (action === "releaseLapsed") this.#runner.returnLapsed(message, restMs);
      if (!isRelease(action) || !this.#leases.mayHold(message)) continue;
      if (action === "releaseUncounted") this.#release(running, action, restMs);
      else {
        const cancelTimer = timers.schedule(restMs, () => this.#release(running, action, 0));
        this.#kept.set(running, { release: action, cancelTimer });
      }
    }
  }

  /** Called when the shutdown has ended. The worker's leases are renewed until no handler keeps one. */
  closeLeases(): void {
    if (this.#kept.size === 0) this.#leases.close();
    else this.#deps.leaseOwners.add(this);
  }

  /** Forgets a handler whose job needs no further attention. */
  delete(running: ActiveHandler): void {
    this.#kept.get(running)?.cancelTimer();
    if (this.#kept.delete(running) && this.#deps.leaseOwners.delete(this)) this.closeLeases();
  }

  shutDown(): void {
    for (const [running, { release }] of this.#kept)
      this.#release(running, release, running.message.remainingMs());
  }

  /** The message does not count as settled, because the cluster may still accept a later acknowledgement. */
  #release(running: ActiveHandler, release: Release, delayMs: number): void {
    const { message } = running;
    const { action, ...request } = requestFor(release, message, delayMs);
    const settle = (): void => void this.#leases.drop(message);
    if (!message.settled) this.#deps.receipts.add(action, { settle, ...request });
    this.delete(running);
  }
}
