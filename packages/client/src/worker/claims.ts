/**
 * Claims last attempts. The cluster grants a worker a job's last attempt provisionally, and restores the receive count
 * if that lease expires. The worker claims the attempt when a handler is free for it, and starts the handler once the
 * claim is confirmed. A job that was only prefetched therefore never becomes a dead letter.
 */
import type { KQueueyError } from "@kqueuey/contract";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import type { Receipts } from "../consumer/receipts.ts";
import type { LeaseManager } from "../leases/lease-manager.ts";

/** What `Claims` needs from the queue. */
export interface ClaimsDeps {
  readonly receipts: Pick<Receipts, "add" | "flushOnNextTick">;
  /** Validates messages against the queue's schema, if it has one. */
  readonly prepare?: (messages: DeliveredMessage[]) => Promise<unknown>;
}

/** Sends the claims of one worker. */
export class Claims {
  /** False once a policy has denied a claim. The worker then asks for ordinary leases, or it could start no job. */
  isAllowed = true;
  readonly #deps: ClaimsDeps;
  readonly #leases: LeaseManager;
  readonly #report: (error: KQueueyError, message: DeliveredMessage) => void;

  constructor(
    deps: ClaimsDeps,
    leases: LeaseManager,
    report: (error: KQueueyError, message: DeliveredMessage) => void,
  ) {
    this.#deps = deps;
    this.#leases = leases;
    this.#report = report;
  }

  /** Calls `done` when the claim has ended. If `message.needsClaim` is still set then, the job must not start. */
  claim(message: DeliveredMessage, done: () => void): void {
    // The acknowledgements of earlier jobs share the claim's write, so that they survive if this job kills the process.
    this.#deps.receipts.flushOnNextTick();
    this.#deps.receipts.add("extend", {
      receipt: message.receipt,
      ms: 0,
      keepsDeadline: true,
      isClaim: true,
      settle: (result) => {
        message.needsClaim = result.outcome !== "effective" || result.isCancelled === true;
        if (result.outcome === "error" && !message.settled) {
          this.isAllowed &&= result.error.code !== "ACCESS_DENIED";
          this.#report(result.error, message);
        }
        this.#validate(message, done);
      },
    });
  }

  /** A schema is the application's code and may kill the process, so it runs as a part of the claimed attempt. */
  #validate(message: DeliveredMessage, done: () => void): void {
    const { prepare } = this.#deps;
    if (prepare !== undefined)
      message.needsClaim ||= message.settled || !this.#leases.mayStart(message);
    if (prepare === undefined || message.needsClaim) {
      done();
      return;
    }
    message.isStarted = true;
    message.startedMs = Math.floor(this.#leases.nowMs);
    void prepare([message]).then(() => {
      message.isStarted = false;
      done();
    });
  }

  /** Claims several messages together. */
  async claimAll(messages: readonly DeliveredMessage[]): Promise<void> {
    await Promise.all(messages.map((each) => new Promise<void>((done) => this.claim(each, done))));
  }
}
