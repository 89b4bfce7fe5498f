/**
 * Public types for messages and workers. Times are in milliseconds and sizes in bytes. Calls fail with a
 * `KQueueyError`.
 */

import type { KQueueyError } from "@kqueuey/contract";
import type { RetryPolicy } from "./attribute-types.ts";
import type { CallOptions } from "./call-options.ts";
import type { ChildCounts } from "./new-message.ts";

export type { CallOptions };

/** Identifies a message that the cluster has stored. */
export interface Sent {
  /** The message id, a UUID. */
  readonly messageId: string;
  /** The message's position in its queue. Later messages have higher numbers. */
  readonly sequence: number;
  /**
   * Present and `true` if this message was dropped, because another one had the same deduplication key or, with
   * `replace: false`, the same slot. The id and sequence are then those of the other message. The client's own retries
   * do not count as duplicates. A child whose place needs no message may have the nil UUID and the sequence 0.
   */
  readonly duplicate?: boolean;
  /** Present and `true` if this message replaced the waiting message of its `slot`. */
  readonly replaced?: boolean;
  /** For a publish, the number of matching subscriptions. A duplicate makes no copies, and may lack this number. */
  readonly matched?: number;
  /**
   * For a child, the indexes of the failed places for which no message is waiting or running: its own, and for the last
   * child also those that handlers have added to its parent. Absent if there are none.
   */
  readonly unrepaired?: readonly number[];
}

/** A message of a batch that was not stored. */
export interface SendFailure {
  /** The zero-based index of the message in the batch. */
  readonly index: number;
  /** The reason why the message was not stored. */
  readonly error: KQueueyError;
}

/** Options of {@link QueueHandle.sendBatch}. */
export interface SendBatchOptions extends CallOptions {
  /** Whether the result includes the id of every message. Default: `false`, which is faster. */
  readonly ids?: boolean;
  /**
   * How failures are reported. With `"throw"` (the default), any failure rejects the call with the first error. With
   * `"return"`, the call resolves and lists the failures in its result.
   */
  readonly failures?: "throw" | "return";
  /**
   * Makes it safe for any process to repeat this call with the same messages, until 23 hours after `createdAt`. A later
   * call fails with `UNSAFE`. Save both values before the first attempt; `id` is typically a UUID. The batch can have
   * up to 1,000 messages and 4 MiB. If one of them is invalid, the others fail with `CANCELLED`. An error of the whole
   * request always rejects the call.
   */
  readonly batchKey?: { readonly id: string; readonly createdAt: Date } | undefined;
}

/** The result of {@link QueueHandle.sendBatch}. */
export interface SendBatchResult {
  /** The number of messages that were accepted, including duplicates. */
  readonly sent: number;
  /** How many of the accepted messages were dropped as duplicates. Absent if there were none. */
  readonly duplicates?: number;
  /** How many of the accepted messages replaced the waiting message of their `slot`. Absent if none did. */
  readonly replaced?: number;
  /** The number of published messages that match no subscription. Absent if there are none. */
  readonly unmatched?: number;
  /** The places that the children among the messages report as {@link Sent.unrepaired}. Absent if there are none. */
  readonly unrepaired?: readonly number[];
  /** The messages that were not stored. Always empty unless the call had `failures: "return"`. */
  readonly failures: readonly SendFailure[];
  /** With `ids: true`, one entry per message in input order. The entry of a failed message is `undefined`. */
  readonly ids: readonly (Sent | undefined)[] | undefined;
}

/** Options of {@link QueueHandle.receive}. */
export interface ReceiveOptions extends CallOptions {
  /** The maximum number of messages to return, from 1 to 1,000. Default: 1. */
  readonly maxMessages?: number;
  /**
   * How long the messages stay hidden from other consumers (their lease), from 0 to 43,200,000 ms. Default: the queue's
   * `visibilityTimeoutMs`.
   */
  readonly visibilityTimeoutMs?: number | undefined;
  /**
   * How long to wait for the first message (long polling), from 0 to 20,000 ms. Default: the queue's `receiveWaitMs`.
   */
  readonly waitMs?: number | undefined;
  /**
   * Limits the response size. The node stops adding messages once their bodies total at least this many bytes. The
   * default and maximum is 4 MiB.
   */
  readonly maxBytes?: number | undefined;
  /**
   * FIFO queues only. Receives that repeat an attempt id get the same messages, which makes it safe to retry a receive.
   * It has 1 to 128 characters.
   */
  readonly attemptId?: string | undefined;
}

/**
 * A received message. It is hidden from other consumers until its lease expires. Call {@link Message.ack} when
 * it has been processed, or it is redelivered.
 */
export interface Message<Data = unknown> {
  /** The message id, a UUID. It is the same in every delivery of the message. */
  readonly id: string;
  /** The name of the queue that the message was received from. */
  readonly queue: string;
  /**
   * The body as bytes. In `work` and `messages`, it has its own buffer. The messages that `receive` returns share the
   * buffer of their response, so copy such a body before you transfer or overwrite `body.buffer`.
   */
  readonly body: Uint8Array;
  /** The body decoded as UTF-8. Invalid bytes become U+FFFD. */
  readonly text: string;
  /**
   * The body parsed as JSON. If the queue handle has a schema, this is the schema's output. Reading it throws
   * `INVALID_MESSAGE` if the body is not JSON, and an {@link InvalidDataError} if it does not match the schema.
   */
  readonly data: Data;
  /** Parses the body as JSON without validating it. Throws `INVALID_MESSAGE` if the body is not JSON. */
  json(): unknown;
  /** The message attributes. Values of type `Binary` are bytes, and all others are strings. */
  readonly attributes: Readonly<Record<string, string | Uint8Array>>;
  /** The trace header that the message was sent with, if any. */
  readonly traceHeader: string | undefined;
  /** The identity of the sender, or `"anonymous"` if the sender was not authenticated. */
  readonly sender: string;
  /** When the message was sent, as a Unix timestamp in milliseconds. */
  readonly sentAtMs: number;
  /** When the message was first received, as a Unix timestamp in milliseconds. */
  readonly firstReceivedAtMs: number;
  /** The same number as {@link MessageContext.attempt}. */
  readonly attempt: number;
  /** Whether the queue's attempts are used up if this one fails. */
  readonly isLastAttempt?: boolean | undefined;
  /**
   * Why the previous attempt to process the message failed, in up to 256 bytes. The text is kept when the message is
   * dead-lettered. It is `undefined` on the first attempt and after a worker was killed.
   */
  readonly lastError?: string | undefined;
  /**
   * A number that increases with every lease that the queue grants. Pass it to the storage that you write to, so that
   * the storage can reject writes from a consumer whose lease has expired. In a partitioned queue, it increases within
   * each partition and each FIFO message group.
   */
  readonly fencingToken: number;
  /** For a dead letter, the name of the queue that it came from. */
  readonly deadLetterSource: string | undefined;
  /** The message group, if the message was sent with one. */
  readonly groupId: string | undefined;
  /** FIFO queues only: the sequence number, 20 decimal digits that increase with each message. */
  readonly sequenceNumber: string | undefined;
  /** The deduplication key, if the message has one. A FIFO queue may have derived it from the body. */
  readonly deduplicationId: string | undefined;
  /** For a parent, the counts of its children when it was released. */
  readonly children?: ChildCounts | undefined;
  /** Whether the message is a child, for which a parent waits. */
  readonly hasParent?: boolean | undefined;
  /** Identifies this delivery of the message when it is acknowledged, extended or released. */
  readonly receiptHandle: string;
  /** Returns the milliseconds until the lease expires, as far as this process knows, or 0 if it has expired. */
  remainingMs(): number;
  /**
   * Acknowledges the message, which deletes it permanently. Resolves to `true` if this call deleted it, and to `false`
   * if the lease had already ended, in which case nothing changes.
   */
  ack(options?: CallOptions): Promise<boolean>;
  /** Sets the lease to expire `visibilityTimeoutMs` from now. Resolves to `false` if the lease had already ended. */
  extend(visibilityTimeoutMs: number, options?: ExtendOptions): Promise<boolean>;
  /**
   * Returns the message to the queue, where it becomes available after `delayMs` (default: 0). Resolves to `false` if
   * the lease had already ended.
   */
  release(options?: ReleaseOptions): Promise<boolean>;
}

/** Options of {@link Message.release} and {@link QueueHandle.release}. */
export interface ReleaseOptions extends CallOptions {
  /** The delay before the redelivery, up to 2,592,000,000 ms (30 days). */
  readonly delayMs?: number;
  /** Suspends deliveries of the message's group for up to 86,400,000 ms. */
  readonly holdGroupMs?: number | undefined;
  /** Whether the queue's retry policy, if it has one, replaces `delayMs`. Default: `false`. */
  readonly useRetryPolicy?: boolean | undefined;
  /**
   * If `true`, this delivery does not count as an attempt. It excludes `error` and `useRetryPolicy`.
   * Default: `false`.
   */
  readonly postpone?: boolean | undefined;
  /** Why processing failed. The next consumer reads the first 256 bytes as `lastError`. */
  readonly error?: string | undefined;
}

/** Options of {@link Message.extend} and {@link QueueHandle.extend}. */
export interface ExtendOptions extends CallOptions {
  /** The progress to show in the message's result, in up to 256 bytes. */
  readonly progress?: string | undefined;
}

/** The result of acknowledging, extending or releasing one receipt. */
export type ReceiptOutcome =
  /** The operation took effect. */
  | {
      readonly outcome: "effective";
      /** Set on an extension if the message has been cancelled, so that work on it should stop. */
      readonly isCancelled?: true;
    }
  /** Nothing changed, because the message was already deleted (`gone`) or the lease had ended (`stale`). */
  | { readonly outcome: "gone" | "stale" }
  | { readonly outcome: "error"; readonly error: KQueueyError };

/** A received message or its receipt handle. */
export type Receipt = string | { readonly receiptHandle: string };

/** Options of {@link QueueHandle.work}. */
export interface WorkOptions {
  /** The maximum number of handlers that run at once, from 1 to 10,000. Default: 10. */
  readonly concurrency?: number;
  /**
   * The most messages that the worker fetches before a handler is free for them, from 0 to 10,000. By default it is
   * tuned to the speed of the handlers and the round-trip time, up to 1,000. A message that has not started within a
   * second returns to the queue. The worker prefetches nothing for slow handlers, from a queue with group limits, or
   * from a queue whose own limit is within reach.
   */
  readonly prefetch?: number;
  /**
   * The length of a lease, both initially and at each renewal, from 1,000 to 43,200,000 ms. The default is the queue's
   * visibility timeout. Once the client's background thread for lease renewal has reached the cluster, the default is
   * capped at three times the job's age, within 10,000 and 300,000 ms, so that the messages of a killed process are
   * redelivered quickly.
   */
  readonly visibilityTimeoutMs?: number | undefined;
  /** How long each long poll waits, from 0 to 20,000 ms. Default: 20,000. */
  readonly waitMs?: number;
  /**
   * The time limit of a handler in milliseconds. When it elapses, the attempt counts as failed: the worker calls
   * `onError`, aborts the handler's signal and stops renewing the lease. A handler that is still running five seconds
   * later gives up its concurrency slot as soon as the worker has no other. Default: no limit.
   */
  readonly handlerTimeoutMs?: number | undefined;
  /**
   * How long a handler may block the event loop, in milliseconds. A background thread renews the leases during that
   * time. If the event loop is blocked for longer, the process is considered hung and its messages are redelivered.
   * Default: 600,000. The value 0 disables the thread.
   */
  readonly blockedMaxMs?: number;
  /**
   * The backoff before a failed message is retried. Default: the queue's retry policy or, if it has none, 1 s, doubling
   * with each delivery up to 5 minutes.
   */
  readonly retry?: RetryDelays;
  /**
   * Returns the retry delay in milliseconds for a failed message. A delay above 30 days is shortened to that limit
   * and reported to `onError`. Use either this option or `retry`.
   */
  readonly retryDelayMs?: (message: Message, error: unknown) => number;
  /**
   * What happens to a message whose body is not JSON or does not match the queue's schema.
   *
   * - `"retry"` (default): the handler is called and fails when it reads `data`. The message is retried, because a
   *   newer worker may understand it.
   * - `"dead-letter"`: the message moves to the dead-letter queue at once, with the reason. If the queue handle has a
   *   schema, the handler is not called.
   */
  readonly invalidData?: "retry" | "dead-letter";
  /**
   * Converts a handler's error to the text that is stored with the message as `message.lastError`. The default text has
   * the error's name, code, message and causes, without the stack and with passwords and tokens redacted. Return
   * `undefined` to store nothing.
   */
  readonly errorText?: (error: unknown) => string | undefined;
  /**
   * Called when a handler throws, when a lease is lost while its handler runs, when a receive, acknowledgement or
   * release fails, when a handler finishes after its lease has expired, and when one returns after an abort with its
   * work possibly unfinished. It is not called for a handler that throws because the worker stops, even if the handler
   * rethrows the abort reason of the `signal` option. By default errors are emitted as process warnings, and so is an
   * exception or rejection of this callback.
   */
  readonly onError?: (error: unknown, message: Message | undefined) => void;
  /** Aborting the signal stops the worker, like {@link WorkerHandle.stop}. */
  readonly signal?: AbortSignal | undefined;
  /**
   * The time limit of {@link WorkerHandle.stop} in milliseconds. Default: 30,000. The signals of handlers that are
   * still running are aborted shortly before the limit: one second before it, or a tenth of the limit if that is less.
   */
  readonly stopTimeoutMs?: number;
}

/**
 * The backoff of a worker, in the shape of a queue's {@link RetryPolicy} and with the same defaults. If `initialMs` is
 * omitted, the defaults are 1 s at first, at most 1 hour, and no jitter.
 */
export interface RetryDelays extends Partial<RetryPolicy> {
  /** The multiplier between consecutive delays, from 1 to 1,000. Default: 2. */
  readonly factor?: number | undefined;
}

/**
 * A running worker. It receives messages, runs the handler, renews leases and acknowledges messages until it is
 * stopped.
 */
export interface WorkerHandle extends AsyncDisposable {
  /**
   * Stops the worker gracefully: it stops receiving, releases prefetched messages and waits for running handlers.
   * Resolves when that is done, and at the latest after `stopTimeoutMs`. A job that this cuts short uses no attempt, up
   * to ten times. If the acknowledgements of finished jobs remain unconfirmed, `onError` gets one `OUTCOME_UNKNOWN`.
   */
  stop(): Promise<void>;
  /**
   * Stops receiving until {@link WorkerHandle.resume}, and releases the prefetched messages. Running handlers continue.
   * One that throws `new Postpone({ delayMs: 0 })` during the pause returns its message as if it had not been received.
   */
  pause(): void;
  /** Ends a pause. It has no effect on a worker that is stopping. */
  resume(): void;
  /** Resolves when the worker has stopped. It never rejects. */
  readonly finished: Promise<void>;
  /** Returns the worker's current counters. */
  stats(): WorkerStats;
}

/** The counters of a worker. Totals count from the worker's start. With a batch handler, they count messages. */
export interface WorkerStats {
  /** The number of handlers that are running now. */
  readonly running: number;
  /** The number of received messages that are waiting for a handler. */
  readonly waiting: number;
  /** The total number of handlers that returned. */
  readonly completed: number;
  /** The total number of handlers that threw or timed out. */
  readonly failed: number;
  /** The total number of leases that were lost. */
  readonly lost: number;
  /**
   * How many of the `completed` jobs may run again, because the cluster has not confirmed their acknowledgements. It is
   * present only after the worker has finished, and if there are any.
   */
  readonly unconfirmed?: number;
}

/** Options of {@link QueueHandle.messages}. */
export interface MessagesOptions {
  /** How many messages are fetched ahead of the loop, from 1 to 1,000. Default: 10. */
  readonly prefetch?: number;
  /** The length of a lease in milliseconds, initially and at each renewal. Default: the queue's visibility timeout. */
  readonly visibilityTimeoutMs?: number | undefined;
  /** How long each long poll waits, from 0 to 20,000 ms. Default: 20,000. */
  readonly waitMs?: number;
  /** Aborting the signal ends the iteration without an error. */
  readonly signal?: AbortSignal | undefined;
}
