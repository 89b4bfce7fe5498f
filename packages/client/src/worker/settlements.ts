/**
 * Settles the messages that a worker has finished with, and reports the outcomes. To settle a message is to acknowledge
 * (tombstone) it or to release it back to the queue. A settlement is retried until the cluster answers or the worker
 * has ended.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { ReceiptOutcome } from "../api/types.ts";
import type { Deferral } from "../async/batcher.ts";
import type { DeliveredMessage } from "../consumer/delivered-message.ts";
import { groupOf } from "../consumer/receipt-groups.ts";
import {
  type ReceiptAction,
  type ReceiptOperation,
  type ReceiptRef,
  releaseAction,
} from "../consumer/receipt-operation.ts";
import type { ReceiptEntry, Receipts } from "../consumer/receipts.ts";
import type { CompletionOutcome } from "../follow-ups/completion.ts";
import type { LeaseHolder } from "../rpc/call.ts";

/** The receipt batcher and the callbacks of `Settlements`. */
export interface SettlementsDeps {
  readonly receipts: Pick<Receipts, "add" | "flush">;
  /** Called when a tombstone or release fails. */
  failed(error: KQueueyError, message: DeliveredMessage): void;
  /** Called when a handler finished after its lease had expired, so that the message is redelivered. */
  late(error: KQueueyError, message: DeliveredMessage): void;
  /** Called with the outcome of each tombstone. */
  tombstoned(message: DeliveredMessage, outcome: ReceiptOutcome["outcome"]): void;
  /** Called whenever a settlement completes. */
  ended(message: DeliveredMessage): void;
}

/** How a failed or postponed message is released. */
export interface Retry
  extends Pick<
    ReceiptOperation,
    | "ms"
    | "failure"
    | "stack"
    | "usesRetryPolicy"
    | "holdGroupMs"
    | "batchCap"
    | "hasCrashed"
    | "isInterrupted"
  > {
  readonly postpone?: true;
}

/** One pending tombstone or release. */
class Settlement implements ReceiptEntry {
  readonly action: ReceiptAction;
  readonly message: DeliveredMessage;
  readonly receipt: ReceiptRef;
  readonly ms: number;
  readonly failure: string | undefined;
  readonly stack: string | undefined;
  readonly isFinal: true | undefined;
  readonly usesRetryPolicy: boolean | undefined;
  readonly holdGroupMs: number | undefined;
  readonly batchCap: number | undefined;
  readonly hasCrashed: boolean | undefined;
  readonly isInterrupted: true | undefined;
  /** For a tombstone: true if the handler was not aborted, and so assumed that it still held the lease. */
  readonly expectsLease: boolean;
  readonly #onSettled: (() => void) | undefined;
  readonly #owner: Settlements;

  constructor(
    owner: Settlements,
    action: ReceiptAction,
    message: DeliveredMessage,
    {
      ms = 0,
      failure,
      stack,
      isFinal,
      usesRetryPolicy,
      holdGroupMs,
      batchCap,
      hasCrashed,
      isInterrupted,
      onSettled,
      expectsLease = false,
    }: Details = NO_DETAILS,
  ) {
    this.#owner = owner;
    this.#onSettled = onSettled;
    this.action = action;
    this.message = message;
    this.receipt = message.receipt;
    this.ms = ms;
    this.failure = failure;
    this.stack = stack;
    this.isFinal = isFinal;
    this.usesRetryPolicy = usesRetryPolicy;
    this.holdGroupMs = holdGroupMs;
    this.batchCap = batchCap;
    this.hasCrashed = hasCrashed;
    this.isInterrupted = isInterrupted;
    this.expectsLease = expectsLease;
  }

  get holder(): LeaseHolder | undefined {
    return this.message.holder;
  }

  settle(outcome: ReceiptOutcome): void {
    this.#onSettled?.();
    this.#owner.settled(this, outcome);
  }
}

interface Details extends Partial<Retry> {
  readonly isFinal?: true;
  readonly expectsLease?: boolean;
  /** Called when the operation has ended, whatever its outcome. */
  readonly onSettled?: () => void;
}

/** A shorter lease could expire during an adaptive deferral, because it cannot be renewed reliably. */
const ADAPTIVE_LEASE_MIN_MS = 1_000;
const NO_DETAILS: Details = {};
const EXPECTS_LEASE: Details = { expectsLease: true };

/** The pending tombstones and releases of one worker. */
export class Settlements {
  readonly #deps: SettlementsDeps;
  #pending = 0;
  #unconfirmed = 0;
  /** The number of pending tombstones by Raft group. */
  readonly #tombstones: number[] = [];
  #isFlushing = false;

  constructor(deps: SettlementsDeps) {
    this.#deps = deps;
  }

  /** The number of settlements that have not completed. */
  get pending(): number {
    return this.#pending;
  }

  /** The number of tombstones that are pending or have failed. */
  get unconfirmed(): number {
    return this.#unconfirmed;
  }

  /** Counts the pending tombstones in the Raft group of a message. An unavailable partition must stop no other. */
  tombstonesBeside({ receipt }: DeliveredMessage): number {
    return this.#tombstones[groupOf(receipt)] ?? 0;
  }

  #countTombstone({ receipt }: DeliveredMessage, change: 1 | -1): void {
    const group = groupOf(receipt);
    this.#tombstones[group] = (this.#tombstones[group] ?? 0) + change;
  }

  /** Stops deferring tombstones, because the worker is now waiting for them. */
  flush(): void {
    this.#isFlushing = true;
    this.#deps.receipts.flush();
  }

  /** Deletes a message. `expectsLease` is true unless the handler had already been aborted. */
  tombstone(message: DeliveredMessage, expectsLease: boolean, onSettled?: () => void): void {
    this.#unconfirmed += 1;
    this.#countTombstone(message, 1);
    const details = expectsLease ? EXPECTS_LEASE : NO_DETAILS;
    this.#begin(
      new Settlement(this, "tombstone", message, onSettled ? { onSettled, ...details } : details),
    );
  }

  /** Reports the outcome of a `Complete` call like that of a tombstone. */
  completed(message: DeliveredMessage, outcome: CompletionOutcome, expectsLease: boolean): void {
    if (expectsLease && outcome === "stale") this.#deps.late(lateError(message), message);
    this.#deps.tombstoned(message, outcome);
  }

  /** Releases a message for a retry. */
  release(message: DeliveredMessage, retry: Retry & Pick<Details, "onSettled">): void {
    this.#begin(new Settlement(this, releaseAction(retry), message, retry));
  }

  /** Moves a message to the dead-letter queue with a final release. */
  deadLetter(message: DeliveredMessage, failure: string): void {
    this.#begin(new Settlement(this, "release", message, { failure, isFinal: true }));
  }

  /** Releases a message that no handler started, without counting the receive. */
  releaseUnprocessed(message: DeliveredMessage): void {
    this.#begin(new Settlement(this, "releaseUnprocessed", message));
  }

  #begin(settlement: Settlement): void {
    settlement.message.settled = true;
    settlement.message.ending = settlement;
    this.#pending += 1;
    const deferral = this.#isFlushing ? "none" : deferralOf(settlement.message);
    this.#deps.receipts.add(settlement.action, settlement, deferral);
  }

  /** Called by a settlement with its outcome. */
  settled({ action, message, expectsLease }: Settlement, outcome: ReceiptOutcome): void {
    this.#pending -= 1;
    // An unprocessed message that cannot be released is redelivered when its lease expires, so that error is not
    // reported.
    if (outcome.outcome === "error" && action !== "releaseUnprocessed") {
      this.#deps.failed(outcome.error, message);
    }
    if (expectsLease && outcome.outcome === "stale") this.#deps.late(lateError(message), message);
    if (action === "tombstone") {
      this.#countTombstone(message, -1);
      if (outcome.outcome !== "error") this.#unconfirmed -= 1;
      this.#deps.tombstoned(message, outcome.outcome);
    }
    this.#deps.ended(message);
  }
}

/**
 * Decides how long the tombstone of a job may wait for others. A sender may be waiting for a job that keeps a result,
 * even if its handler returned nothing. The end of a unique job frees its key, and the end of a child may release its
 * parent. A FIFO queue, and a queue that is near a limit, defer nothing.
 */
function deferralOf(message: DeliveredMessage): Deferral {
  if (message.keepsResult) return message.isResultOptional ? "brief" : "none";
  const isAwaited = message.hasParent || message.grant?.isEndAwaited !== false;
  return isAwaited || message.leaseMs < ADAPTIVE_LEASE_MIN_MS ? "brief" : "adaptive";
}

/**
 * Creates the error for a handler that finished too late, so that its message will be processed again. The worker
 * reports this because only the application knows whether that is harmful.
 */
function lateError({ id: messageId }: DeliveredMessage): KQueueyError {
  const text =
    "the handler returned after its lease had expired, so the message will be redelivered";
  return new KQueueyError("RECEIPT_STALE", text, { details: { messageId } });
}
