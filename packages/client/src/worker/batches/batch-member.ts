/**
 * A message from the time at which it joins a batch until it is settled. The worker tracks it like the message of a
 * running handler, so lost leases, cancellations and the shutdown reach it in the same way.
 */

import type { KQueueyError } from "@kqueuey/contract";
import { noop } from "../../async/noop.ts";
import type { AbortCause } from "../../leases/job-ending.ts";
import { ActiveHandler } from "../active-handlers.ts";

/** One message of a batch. */
export class BatchMember extends ActiveHandler {
  /** The message's index in its batch. */
  position = 0;
  /** Whether the message's group has been put on hold, so that the call must not get the message. */
  isOnHold = false;
  /** Aborts the call that has this message. */
  abortCall: (reason: KQueueyError, cause: AbortCause) => void = noop;
  /** Resolves when the message has been acknowledged, or released by the handler, to whether it was deleted. */
  readonly deleted: Promise<boolean> = new Promise((resolve) => this.message.whenSettled(resolve));
  #resolveEnded: () => void = noop;
  /** Resolves when the message needs no further attention. */
  readonly ended: Promise<void> = new Promise((resolve) => {
    this.#resolveEnded = resolve;
  });

  /** Whether the message has been settled or cancelled, has lost its lease, or belongs to a worker that is stopping. */
  get isWithdrawn(): boolean {
    return this.message.settled || this.abortCause !== undefined;
  }

  override abort(reason: KQueueyError, cause: AbortCause): void {
    super.abort(reason, cause);
    this.abortCall(reason, cause);
  }

  override end(): void {
    this.reservedTurn?.end();
    this.#resolveEnded();
  }
}
