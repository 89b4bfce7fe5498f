/** Public types for handlers that process several messages in one call. */

import type { MessageContext } from "./queue-handle-types.ts";
import type { Message } from "./types.ts";

/**
 * Processes one or more messages. If the handler returns, the worker acknowledges all messages except those that were
 * marked with {@link BatchContext.fail} or {@link BatchContext.retryAlone}.
 *
 * If it throws, the worker aborts the call's signal, and discards its marks, results and follow-up messages. The
 * messages are delivered again in batches of half the size. Only a message that fails alone uses an attempt. A thrown
 * {@link Postpone}, and the delay of a thrown {@link RetryLater}, apply to all messages of the call.
 */
export type BatchHandler<Data = unknown, Result = unknown> = (
  messages: Message<Data>[],
  batch: BatchContext<Result>,
) => unknown;

/** The second argument of a {@link BatchHandler}. Its functions throw `INVALID_ARGUMENT` for any other message. */
export interface BatchContext<Result = unknown> {
  /**
   * Aborted when {@link MessageContext.signal} would be for any of the messages, and when the handler throws, or
   * returns after `retryAlone`. If a handler has read this property and returns after an abort, the call counts as if
   * it had thrown.
   */
  readonly signal: AbortSignal;
  /**
   * Treats one message as if its own handler had thrown `error`, which may be a {@link DeadLetter}, a
   * {@link RetryLater} or a {@link Postpone}. The later messages of its FIFO group return to the queue without using an
   * attempt, so the handler should skip them.
   */
  readonly fail: (message: Message, error: unknown) => void;
  /**
   * Repeats a message in a call of its own without using an attempt, and then the later messages of its FIFO group. If
   * the message is already alone, it fails with `error`.
   */
  readonly retryAlone: (message: Message, error: unknown) => void;
  /** Sets the result of a message, which is stored if the message was sent with `keepResultMs`. */
  readonly setResult: (message: Message, result: Result) => void;
  /** Returns the context for the follow-up messages and the progress of one message. */
  readonly job: (message: Message) => MessageContext;
}

/** Options of {@link batchHandler}. */
export interface BatchHandlerOptions {
  /** The maximum number of messages in a batch, from 1 to 1,000. Default: 100. */
  readonly maxMessages?: number | undefined;
  /**
   * How long a batch may wait for more messages after its first one, up to 300,000 ms. It does not wait under an
   * in-flight limit that is below `maxMessages`. Default: 0.
   */
  readonly maxWaitMs?: number | undefined;
  /** The maximum total size of the bodies in a batch. A larger message runs alone. Default: 4 MiB. */
  readonly maxBytes?: number | undefined;
}
