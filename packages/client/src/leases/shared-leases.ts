/**
 * An internal interface for `kqueuey work --lambda`, whose handlers run in other processes and may delete or extend
 * their messages through the SQS API. A worker with shared leases behaves like Lambda's poller:
 *
 * - Its leases last for the whole visibility timeout, which is also the retry delay in a queue without a retry policy.
 * - It does not abort a handler when a node reports that a lease has ended, because the handler may have ended it.
 */
import type { Leased } from "../consumer/lease-batch.ts";

const SHARED_LEASES = Symbol.for("@kqueuey/client/sharedLeases");

/** The callbacks that preserve a visibility timeout that the handler has set. */
export interface SharedLeases {
  /** A renewal, which overwrites the deadline, waits for this call. It must not reject. */
  beforeRenewal(message: Leased): Promise<void>;
  /** Returns the retry delay for a failure, if the handler has chosen one. */
  chosenDelayMs(error: unknown): number | undefined;
}

/** Returns the callbacks that are attached to a batch handler's function, if it has any. */
export function sharedLeasesOf(handler: object): SharedLeases | undefined {
  return Reflect.get(handler, SHARED_LEASES);
}
