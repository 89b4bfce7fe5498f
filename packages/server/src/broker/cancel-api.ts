/** The broker's call that cancels all messages of a message group. */
import type { CallContext } from "./call-context.ts";

/** Which messages of a queue to cancel. */
export interface CancelQuery {
  readonly groupId: string;
  /** Whether the messages in flight are cancelled too. */
  readonly includesRunning: boolean;
  /** Whether the queue's dead letters of the group are deleted too. */
  readonly includesDeadLetters: boolean;
  /** The cursor of the previous call with the same query, or "" for the first call. */
  readonly cursor: string;
}

/** The result of one call. The counts of all calls add up to those of the whole cancellation. */
export interface CancelledPage {
  readonly cancelled: number;
  /** The matching messages that stay because they are in flight. */
  readonly running: number;
  /** The matching messages that stay because they are on their way to another queue. */
  readonly moving: number;
  /** "" once the cancellation is complete. */
  readonly cursor: string;
}

/** What the caller may do in the queues that store dead letters. */
export interface StoreAccess {
  allows(store: string): boolean;
  /** Throws unless `allows` is true. */
  check(store: string): void;
}

/** The broker's calls that cancel messages by a filter. */
export interface CancelApi {
  /** Cancels up to 1,000 of the messages that the queue had at the first call. Repeat it until the cursor is empty. */
  cancelMessages(
    context: CallContext,
    queue: string,
    query: CancelQuery,
    access?: StoreAccess,
  ): Promise<CancelledPage>;
}
