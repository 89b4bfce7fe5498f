/**
 * Executes one call. The call waits for a permit (which limits the calls in flight) and for a connection. It is then
 * retried on transient errors until its timeout, and leaves its permit to other calls during each backoff. Each attempt
 * of a send also waits for the window of its connection, except in an outage.
 *
 * A retry repeats the request id, so the cluster recognises a call whose response was lost and does not execute it
 * twice. The cluster remembers request ids only for a limited window. Once most of that window has passed, a lost
 * response is reported to the caller as OUTCOME_UNKNOWN. Neither limit applies while a call `persists`.
 */

import {
  callClassOf,
  type Frame,
  hasReason,
  KQueueyError,
  METHOD,
  REQUEST_ID_WINDOW_MS,
} from "@kqueuey/contract";
import type { Transport } from "../api/transport.ts";
import { whenAborted } from "../async/abort-listeners.ts";
import { noop } from "../async/noop.ts";
import type { Connection, ResponseSink } from "../connections/connection.ts";
import type { Pool } from "../connections/pool.ts";
import type { WindowTicket } from "../connections/send-window.ts";
import { ignoresFeature, unsupportedFeatureError } from "../connections/supported-nodes.ts";
import { type Call, cancelled, type ResponseTiming, type WindowedSend } from "./call.ts";
import type { LongPoll } from "./long-poll-scheduler.ts";
import type { StuckCall, StuckCalls } from "./stuck-calls.ts";
import { timeoutError } from "./with-deadline.ts";

/** Backoff between attempts is random between 0 and a bound that doubles with each attempt. */
const BACKOFF_FIRST_MS = 20;
const BACKOFF_MAX_MS = 2_000;
/** The bound for a call that ends or renews leases, which must reach a returning cluster before they expire. */
const URGENT_BACKOFF_MAX_MS = 500;
/** The minimum length of each further timeout of a call that persists, so that a slow node has time to answer. */
const PERSISTENCE_MIN_MS = 10_000;
/** How many retries may follow a leader hint or a closed connection immediately, before backoff starts. */
const IMMEDIATE_RETRIES_MAX = 3;
/** A call whose response was lost is retried only within this time of its first attempt. */
const RETRY_WINDOW_MS = REQUEST_ID_WINDOW_MS * 0.75;

/** The errors after which a call is retried until its timeout. */
export const RETRYABLE_CODES: ReadonlySet<string> = new Set([
  "THROTTLED",
  "UNAVAILABLE",
  "OUTCOME_UNKNOWN",
  "DEADLINE_EXCEEDED",
  "STORAGE_FULL",
]);

/** A source of permits: the semaphore of a class of calls, or the scheduler for long polls. */
export interface PermitSource {
  acquire(run: () => void, call: LongPoll): () => void;
  /** If this is absent, a call keeps its permit during backoff. */
  reacquire?(run: () => void): () => void;
  release(call: LongPoll): void;
}

interface RunningOptions<A> {
  readonly timeoutMs: number;
  /** Whether the timeout restarts each time that the call gets a permit, instead of covering the whole call. */
  readonly isTimedPerPermit: boolean;
  readonly signal: AbortSignal | undefined;
  readonly permits: PermitSource;
  readonly stuck: StuckCalls | undefined;
  readonly resolve: (response: A) => void;
  readonly reject: (error: KQueueyError) => void;
  readonly onEnd: () => void;
}

/** Replaces the call once it has ended, so that its payload can be garbage-collected. */
const NO_CALL: Omit<Call<never>, "abandoned"> = {
  method: METHOD.send,
  queue: "",
  mutates: false,
  isLongPoll: false,
  write: noop,
  read: () => {
    throw new KQueueyError("INTERNAL", "the call has ended");
  },
};
const NO_OPTIONS: RunningOptions<unknown> = {
  timeoutMs: 0,
  isTimedPerPermit: false,
  signal: undefined,
  permits: { acquire: () => noop, release: noop },
  stuck: undefined,
  resolve: noop,
  reject: noop,
  onEnd: noop,
};

/** The state of one call across its attempts. */
export class RunningCall<A> implements ResponseSink, StuckCall, LongPoll {
  #call: Call<A>;
  readonly #pool: Pool;
  readonly #transport: Transport;
  #options: RunningOptions<A>;
  #ended = false;
  #hasPermit = false;
  #attempts = 0;
  #immediateRetries = 0;
  #firstSentMs: number | undefined;
  #mayHaveHappened: boolean;
  /** A node reports a send that it has stored in part as `UNAVAILABLE`, so such a send must not end with a refusal. */
  #mayBePartial = false;
  #lastError: KQueueyError | undefined;
  /** Whether the call has failed to reach a leader since its timeout last started. */
  #hasSeenOutage = false;
  #connection: Connection | undefined;
  #id: number | undefined;
  #ticket: WindowTicket | undefined;
  #cancelPermitWait: (() => void) | undefined;
  /** Cancels the wait for a connection or a backoff timer. */
  #cancelWait: () => void = noop;
  #cancelDeadline: () => void = noop;
  #endAbort: () => void = noop;

  constructor(call: Call<A>, pool: Pool, transport: Transport, options: RunningOptions<A>) {
    this.#call = call;
    this.#firstSentMs = call.uncertainSinceMs;
    this.#mayHaveHappened = call.uncertainSinceMs !== undefined;
    this.#pool = pool;
    this.#transport = transport;
    this.#options = options;
  }

  get mayDelayFailover(): boolean {
    return this.#call.mayDelayFailover === true;
  }

  get isLongPoll(): boolean {
    return this.#call.isLongPoll;
  }

  start(): void {
    const { signal, isTimedPerPermit } = this.#options;
    if (!isTimedPerPermit) this.#startTimeout();
    this.#endAbort = whenAborted(signal, this.#onAbort);
    this.#awaitPermit();
  }

  yieldPermit(): boolean {
    // If a response may have been lost, the call must keep retrying the same request until it gets one.
    if (this.#id === undefined || this.#mayHaveHappened) return false;
    if (this.#call.mayYieldPermit?.() !== true) return false;
    this.#abandon();
    this.#firstSentMs = undefined;
    this.#attempts = 0;
    this.#immediateRetries = 0;
    this.#lastError = undefined;
    if (this.#options.isTimedPerPermit) this.#cancelDeadline();
    this.#hasPermit = false;
    this.#options.permits.release(this);
    this.#awaitPermit();
    return true;
  }

  #startTimeout(timeoutMs = this.#options.timeoutMs): void {
    this.#hasSeenOutage = false;
    this.#cancelDeadline = this.#transport.timers.schedule(timeoutMs, () => this.#onTimeout());
  }

  #awaitPermit(): void {
    const { isTimedPerPermit, permits } = this.#options;
    try {
      this.#cancelPermitWait = permits.acquire(() => {
        this.#hasPermit = true;
        if (isTimedPerPermit) this.#startTimeout();
        this.#call.begin?.();
        this.#attempt(undefined);
      }, this);
    } catch (error) {
      this.fail(KQueueyError.from(error));
    }
  }

  waitReason(): KQueueyError {
    return this.#lastError ?? this.#pool.unreachableError();
  }

  /** Rejects the call and cancels its request if one is in flight. */
  fail(error: KQueueyError): void {
    if (this.#ended) return;
    this.#abandon();
    this.#end().reject(error);
  }

  response({ bytes, payloadStart: start, leaderUrl, partitions }: Frame): void {
    const connection = this.#connection;
    this.#id = undefined;
    this.#ticket?.window.confirm(this.#ticket);
    const isLeader = this.#call.seeksLeader === true && leaderUrl === undefined;
    if (connection !== undefined && (isLeader || this.#lastError?.code === "UNAVAILABLE")) {
      this.#pool.learnRoute(this.#call.queue, this.#call.partitionKey, connection);
    }
    if (leaderUrl !== undefined) this.#learnLeader(leaderUrl, partitions);
    let response: A;
    try {
      response = this.#call.read(bytes, start, this.#timing(connection));
    } catch (cause) {
      const message =
        "the node's response could not be decoded: check that the client and the server are compatible versions";
      this.fail(new KQueueyError("INTERNAL", message, { cause }));
      return;
    }
    this.#end().resolve(response);
  }

  #learnLeader(leaderUrl: string, partitions: number): void {
    const { queue, partitionKey } = this.#call;
    if (partitions === 0 || partitionKey === undefined) this.#pool.learnLeader(queue, leaderUrl);
    else this.#pool.learnPartitionLeader(queue, partitionKey, partitions, leaderUrl);
  }

  failed(error: KQueueyError, mayHaveHappened: boolean): void {
    const connection = this.#connection;
    this.#id = undefined;
    this.#mayHaveHappened ||= mayHaveHappened;
    this.#mayBePartial ||= this.#call.send !== undefined && error.code === "UNAVAILABLE";
    const mayDrop = this.#call.isOptional === true && !this.#mayHaveHappened;
    if (!RETRYABLE_CODES.has(error.code) || (mayDrop && error.code === "THROTTLED")) {
      this.fail(error);
      return;
    }
    this.#lastError = error;
    if (!isRefusal(error)) this.#recordOutage();
    this.#call.attemptFailed?.(error);
    this.#leaveWindow();
    this.#options.stuck?.add(this);
    const { leaderUrl, retryAfterMs } = error.details;
    const hinted = typeof leaderUrl === "string";
    if (hinted) this.#pool.learnLeader(this.#call.queue, leaderUrl);
    else if (connection !== undefined && error.code === "UNAVAILABLE") {
      this.#pool.forgetLeader(this.#call.queue, connection);
    }
    if (this.#call.spansPartitions === true && hasReason(error, "partition-unavailable")) {
      this.fail(error);
      return;
    }
    if (this.#tooLateToRetry() && this.#call.persists?.() !== true) {
      const message =
        "the response was lost, and it is too late to retry safely: the call may have taken effect";
      this.fail(new KQueueyError("OUTCOME_UNKNOWN", message, { cause: error }));
      return;
    }
    const isImmediate =
      (hinted || connection?.closed === true) && this.#immediateRetries < IMMEDIATE_RETRIES_MAX;
    if (isImmediate) this.#immediateRetries += 1;
    const pauseMs = isRefusal(error) ? (this.#call.refusalPauseMs ?? 0) : 0;
    const delayMs = isImmediate
      ? 0
      : this.#backoff(typeof retryAfterMs === "number" ? retryAfterMs : pauseMs);
    const avoid = error.code === "UNAVAILABLE" && !hinted ? connection : undefined;
    this.#cancelWait = this.#transport.timers.schedule(delayMs, () => this.#retry(avoid));
    const { permits } = this.#options;
    if (isImmediate || permits.reacquire === undefined) return;
    this.#hasPermit = false;
    permits.release(this);
  }

  #retry(avoid: Connection | undefined): void {
    if (this.#hasPermit) this.#attempt(avoid);
    else {
      this.#cancelPermitWait = this.#options.permits.reacquire?.(() => {
        this.#hasPermit = true;
        this.#attempt(avoid);
      });
    }
  }

  #recordOutage(): void {
    this.#hasSeenOutage = true;
    if (callClassOf(this.#call.method) !== "ordinary") this.#pool.addUrgentCall(this);
  }

  /** Whether the cluster has answered that it has no room for the outputs of this completion. */
  get #isRefusedCompletion(): boolean {
    return callClassOf(this.#call.method) === "completion" && isRefusal(this.#lastError);
  }

  #attempt(avoid: Connection | undefined): void {
    if (this.#ended) return;
    if (this.#options.signal?.aborted === true) {
      // The signal is shared. Its abort cancelled another call first, and that call's permit passed to this call before
      // this call was notified.
      this.#onAbort();
      return;
    }
    const { queue, method, partitionKey, newFeature, mayDelayFailover, send } = this.#call;
    const connection = this.#pool.pick(queue, avoid, partitionKey, mayDelayFailover);
    if (connection === undefined) {
      const rejection = this.#pool.configurationError();
      if (rejection !== undefined) {
        this.fail(rejection);
        return;
      }
      this.#options.stuck?.add(this);
      this.#recordOutage();
      this.#cancelWait = this.#pool.whenUsable(() => this.#attempt(undefined));
      this.#leaveWindow();
      return;
    }
    this.#cancelWait = noop;
    if (newFeature !== undefined && ignoresFeature(connection.protocolVersion, newFeature)) {
      this.#failUnsupported(unsupportedFeatureError(newFeature, connection.url));
      return;
    }
    if (send !== undefined && !this.#passWindow(send, connection)) return;
    this.#connection = connection;
    let id: number | undefined;
    try {
      id = connection.request(method, (writer) => this.#call.write(writer), this);
    } catch (error) {
      this.fail(KQueueyError.from(error));
      return;
    }
    if (id === undefined) {
      const message = `the connection to ${connection.url} has reached its limit of calls in flight`;
      this.failed(new KQueueyError("THROTTLED", message), false);
      return;
    }
    this.#id = id;
    this.#attempts += 1;
    this.#firstSentMs ??= this.#transport.timers.nowMs();
    // A long poll that has been sent is waiting for a message, not for the cluster.
    if (this.#call.isLongPoll) this.#options.stuck?.delete(this);
  }

  /** A refusal says that nothing has changed, which is not known once a newer node has had the request. */
  #failUnsupported(cause: KQueueyError): void {
    const message = `the call may have taken effect, and cannot be retried, because ${cause.message}`;
    const isUncertain = this.#call.mutates && this.#mayHaveHappened;
    this.fail(isUncertain ? new KQueueyError("OUTCOME_UNKNOWN", message, { cause }) : cause);
  }

  /** Returns true if the send may be written now. Otherwise the window repeats the attempt, or the call has ended. */
  #passWindow(send: WindowedSend, { sendWindow }: Connection): boolean {
    // An uncertain attempt must be repeated while the cluster still remembers its request id.
    const hasFailed = this.#lastError !== undefined && !isRefusal(this.#lastError);
    const isExempt = this.#mayHaveHappened || this.#mayBePartial || hasFailed || send.isExempt;
    if (isExempt || this.#ticket?.window !== sendWindow) this.#leaveWindow();
    if (!isExempt) {
      send.onEnter(sendWindow);
      this.#ticket ??= sendWindow.enter(send, () => this.#attempt(undefined));
    }
    if (send.bytes > 0) return this.#ticket?.state !== "waiting";
    this.fail(new KQueueyError("CANCELLED", "every send of the batch has ended"));
    return false;
  }

  #leaveWindow(): void {
    const ticket = this.#ticket;
    this.#ticket = undefined;
    ticket?.window.leave(ticket);
  }

  #backoff(atLeastMs: number): number {
    const isUrgent = callClassOf(this.#call.method) !== "ordinary" && !this.#isRefusedCompletion;
    const maxMs = isUrgent ? URGENT_BACKOFF_MAX_MS : BACKOFF_MAX_MS;
    const bound = Math.min(maxMs, BACKOFF_FIRST_MS * 2 ** Math.min(this.#attempts, 16));
    // Add jitter to the delay that the node requested, so that its clients do not all retry at once.
    return atLeastMs + bound * this.#transport.random();
  }

  #tooLateToRetry(): boolean {
    if (!this.#call.mutates || !this.#mayHaveHappened || this.#firstSentMs === undefined) {
      return false;
    }
    return this.#transport.timers.nowMs() - this.#firstSentMs > RETRY_WINDOW_MS;
  }

  #timing(connection: Connection | undefined): ResponseTiming {
    const nowMs = this.#transport.timers.nowMs();
    const firstSentMs = this.#firstSentMs ?? nowMs;
    // A response cannot be older than its request.
    const roundTripMs = Math.min(connection?.responseAgeMs ?? 0, nowMs - firstSentMs);
    return { firstSentMs, roundTripMs };
  }

  #onTimeout(): void {
    const { timeoutMs } = this.#options;
    if (this.#call.persists?.() === true && (this.#hasSeenOutage || !this.#isRefusedCompletion)) {
      this.#persist();
      return;
    }
    this.#ticket?.window.expire(this.#ticket);
    const last = this.#lastError;
    const isBehindSends = this.#ticket?.state === "waiting";
    const hasStarted = (this.#hasPermit && !isBehindSends) || last !== undefined;
    const isUncertain = this.#mayHaveHappened || (this.#mayBePartial && isRefusal(last));
    if (this.#id === undefined && !isUncertain && hasStarted) {
      // No request is in flight and no attempt can have taken effect. Report why the last attempt failed, or that no
      // node is reachable, because either is more useful than a timeout error.
      this.fail(last ?? this.#pool.unreachableError());
      return;
    }
    // The last error names what is unavailable, such as one partition, and many callers log only the message.
    const why = last === undefined ? "" : `; an earlier attempt failed with: ${last.message}`;
    const waited = isBehindSends
      ? "timed out behind sends of this client that the node has not answered"
      : `timed out after ${timeoutMs} ms behind other calls of this client; see maxCallsInFlight`;
    const message = hasStarted ? `timed out: no response within ${timeoutMs} ms${why}` : waited;
    const details = { timeoutMs, mayHaveHappened: this.#firstSentMs !== undefined };
    const options = last === undefined ? { details } : { details, cause: last };
    this.fail(new KQueueyError("DEADLINE_EXCEEDED", message, options));
  }

  /** Starts the timeout again, and replaces the attempt in flight, which its node may never answer. */
  #persist(): void {
    const { timeoutMs } = this.#options;
    if (isRefusal(this.#lastError)) this.#lastError = undefined;
    if (this.#id !== undefined) {
      this.#abandon();
      this.failed(timeoutError(timeoutMs), true);
    }
    if (!this.#ended) this.#startTimeout(Math.max(timeoutMs, PERSISTENCE_MIN_MS));
  }

  readonly #onAbort = (): void => {
    const { signal } = this.#options;
    if (signal !== undefined) this.fail(cancelled(signal));
  };

  /** Cancels the request on the node, and tells the call how its last attempt ends. */
  #abandon(): void {
    const call = this.#call;
    const connection = this.#connection;
    const id = this.#id;
    const late = call.abandoned?.();
    this.#id = undefined;
    if (id === undefined || connection === undefined) {
      late?.(undefined);
      return;
    }
    const ticket = this.#ticket;
    if (ticket !== undefined) {
      // The node still has to process the send, so it occupies the window until the node has answered it.
      this.#ticket = undefined;
      connection.cancel(id, (end) => {
        if (!(end instanceof KQueueyError)) ticket.window.confirm(ticket);
        ticket.window.leave(ticket);
      });
      return;
    }
    connection.cancel(
      id,
      late &&
        ((end) =>
          late(
            end instanceof KQueueyError
              ? end
              : call.read(end.bytes, end.payloadStart, {
                  ...this.#timing(connection),
                  isLate: true,
                }),
          )),
    );
  }

  /** Releases the call's resources and returns the functions that settle its promise. */
  #end(): Pick<RunningOptions<A>, "resolve" | "reject"> {
    const options = this.#options;
    this.#ended = true;
    if (!this.#hasPermit) this.#cancelPermitWait?.();
    this.#cancelWait();
    this.#cancelDeadline();
    this.#endAbort();
    this.#leaveWindow();
    if (this.#hasPermit) {
      this.#hasPermit = false;
      options.permits.release(this);
    }
    options.stuck?.delete(this);
    this.#pool.removeUrgentCall(this);
    options.onEnd();
    // Maps and sets that held this object keep it alive until a full garbage collection. Drop the call's payload now,
    // so that it can be collected earlier.
    this.#call = NO_CALL;
    this.#options = NO_OPTIONS;
    return options;
  }
}

/** Whether a retryable error means that the cluster is reachable, but is overloaded or full. */
export function isRefusal(error: KQueueyError | undefined): boolean {
  return error?.code === "THROTTLED" || error?.code === "STORAGE_FULL";
}
