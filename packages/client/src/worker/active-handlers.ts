/** Tracks the handlers that a worker is running, and provides their abort signals. */

import { KQueueyError } from "@kqueuey/contract";
import type { MessageContext } from "../api/queue-handle-types.ts";
import type { Turn } from "../async/turns.ts";
import type { DeliveredMessage, JobHandler } from "../consumer/delivered-message.ts";
import type { Leased } from "../consumer/lease-batch.ts";
import type { FollowUps, ResultFields } from "../follow-ups/completion.ts";
import type { AbortCause, JobFacts } from "../leases/job-ending.ts";
import type { LeaseManager } from "../leases/lease-manager.ts";
import type { HandlerSpan } from "../tracing/tracing.ts";
import { rejectExtraArgument } from "../validation/unknown-options.ts";
import type { HandlerOutputs } from "./handler-outputs.ts";

/** One running handler and its context. The signal is created on first use, because most handlers never read it. */
export class ActiveHandler implements MessageContext, JobFacts, JobHandler {
  readonly message: DeliveredMessage;
  /** When the handler started, in monotonic milliseconds. */
  readonly startedMs: number;
  readonly #leases: LeaseManager;
  readonly #outputs: HandlerOutputs;
  followUps: FollowUps | undefined;
  isAcknowledged = false;
  /** Whether a batch with an unknown outcome may have stored the handler's outputs. */
  mayBeCompleted = false;
  /** The turn of a completion that has yet to start. It must be ended if the completion never does. */
  reservedTurn: Turn | undefined;
  span: HandlerSpan | undefined;
  /** Whether the handler has returned or thrown. */
  hasEnded = false;
  isFinished = false;
  /** Whether the handler has thrown, or the cluster has refused its outputs. */
  hasThrown = false;
  /** Whether the handler has ended and offered its concurrency slot, and only the cluster's response is outstanding. */
  isSettling = false;
  /** Whether the handler's duration has been recorded for prefetching. */
  isMeasured = false;
  /** Cancels the timer for the timeout or, after the timeout, for abandoning the handler. */
  cancelTimeout: (() => void) | undefined;
  /** Why the handler was aborted, if it was. */
  abortReason: KQueueyError | undefined;
  abortCause: AbortCause | undefined;
  abortedMs: number | undefined;
  #controller: AbortController | undefined;

  constructor(
    message: DeliveredMessage,
    leases: LeaseManager,
    outputs: HandlerOutputs,
    startedMs: number,
  ) {
    this.message = message;
    this.startedMs = startedMs;
    message.startedMs = Math.floor(startedMs);
    message.handler = this;
    this.#leases = leases;
    this.#outputs = outputs;
  }

  get attempt(): number {
    return this.message.attempt;
  }

  /** Programs from before this property existed assign their own `attempt`. */
  set attempt(value: number) {
    const own = { value, writable: true, enumerable: true, configurable: true };
    Object.defineProperty(this, "attempt", own);
  }

  /** This and `progress` are getters, so that they can be destructured and cost nothing until they are used. */
  get send(): MessageContext["send"] {
    return (queue, message, extra?: unknown, list?: unknown) => {
      rejectExtraArgument(extra, list);
      this.#outputs.send(this, queue, message);
    };
  }

  get progress(): MessageContext["progress"] {
    return (text) => this.#outputs.progress(this, text);
  }

  get signal(): AbortSignal {
    // A handler that blocks the event loop has no other way to learn that its lease is lost.
    this.#leases.checkLease(this.message);
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.abortReason !== undefined) this.#controller.abort(this.abortReason);
    }
    return this.#controller.signal;
  }

  get hasTakenSignal(): boolean {
    return this.#controller !== undefined;
  }

  encodeResult(value: unknown): ResultFields {
    return this.#outputs.resultFor(this.message, value);
  }

  abort(reason: KQueueyError, cause: AbortCause): void {
    if (this.abortReason !== undefined) return;
    this.abortReason = reason;
    this.abortCause = cause;
    this.abortedMs = this.#leases.nowMs;
    this.#controller?.abort(reason);
  }

  /** Called once, when the handler no longer counts as running. */
  end(): void {
    this.span?.end();
    this.cancelTimeout?.();
  }
}

/**
 * The running handlers, in an array indexed by each message's `handlerIndex`. A `Map` would be slower. With this many
 * insertions and deletions, V8 keeps replacing the map's table. Each replaced table refers to the next, so one old
 * table keeps many finished messages alive through young-generation garbage collections.
 */
export class ActiveHandlers {
  readonly #all: ActiveHandler[] = [];
  #settling = 0;

  /** The number of handlers for which `isSettling` is true. */
  get settling(): number {
    return this.#settling;
  }

  get size(): number {
    return this.#all.length;
  }

  /** The handlers in no particular order. The array is valid until the next change. */
  get all(): readonly ActiveHandler[] {
    return this.#all;
  }

  /**
   * Counts the handlers that occupy a slot. Up to `settlingMax` settling ones do not. Nor does a finished one whose
   * lease has lapsed, or an unavailable partition would keep the worker from serving the others.
   */
  occupiedSlots(settlingMax: number, lapsed: LeaseManager["lapsed"]): number {
    if (lapsed.size === 0) return this.size - Math.min(this.#settling, settlingMax);
    const counted = this.#all.filter(({ hasEnded, message }) => !hasEnded || !lapsed.has(message));
    const settling = counted.filter(({ isSettling }) => isSettling).length;
    return counted.length - Math.min(settling, settlingMax);
  }

  of(message: Leased): ActiveHandler | undefined {
    const running = this.#all[message.handlerIndex];
    return running?.message === message ? running : undefined;
  }

  /** Aborts the handler of a message that the cluster reports as cancelled. */
  cancel(message: Leased): void {
    const details = { messageId: message.id };
    const reason = new KQueueyError("CANCELLED", "the job was cancelled", { details });
    this.of(message)?.abort(reason, "cancellation");
  }

  add(running: ActiveHandler): void {
    running.message.handlerIndex = this.#all.length;
    this.#all.push(running);
  }

  setSettling(running: ActiveHandler, isSettling: boolean): void {
    if (running.isSettling === isSettling || this.of(running.message) === undefined) return;
    running.isSettling = isSettling;
    this.#settling += isSettling ? 1 : -1;
  }

  delete(running: ActiveHandler): void {
    const { message } = running;
    if (this.of(message) === undefined) return;
    this.setSettling(running, false);
    const last = this.#all.pop();
    if (last === undefined || last.message === message) return;
    last.message.handlerIndex = message.handlerIndex;
    this.#all[message.handlerIndex] = last;
  }

  clear(): void {
    this.#all.length = 0;
    this.#settling = 0;
  }
}
