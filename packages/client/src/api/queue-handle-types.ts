/** Public types for queue handles and handlers. */

import type { CallOptions } from "./call-options.ts";
import type { Child, ChildrenOptions, RedrivenChildren } from "./child-types.ts";
import type { ChildCounts, NewMessage, RawMessage } from "./new-message.ts";
import type {
  ListSchedulesOptions,
  PutScheduleOptions,
  PutScheduleResult,
  Schedule,
  ScheduleDefinition,
  SchedulePage,
} from "./schedule-types.ts";
import type { Publishable, TopicHandle } from "./topic-types.ts";
import type {
  ExtendOptions,
  Message,
  MessagesOptions,
  Receipt,
  ReceiptOutcome,
  ReceiveOptions,
  ReleaseOptions,
  SendBatchOptions,
  SendBatchResult,
  Sent,
  WorkerHandle,
  WorkOptions,
} from "./types.ts";
import type { Uninferred } from "./uninferred.ts";

/**
 * A handle for one queue. Creating a handle sends no request.
 *
 * @typeParam Data - The type of `data` in sent messages.
 * @typeParam Received - The type of `data` in received messages. With a schema, this is the schema's output.
 * @typeParam Raw - The messages that may be sent without `data`. With a schema, there are none.
 * @typeParam Result - The type that the handlers return, and that `call` and `result` resolve to.
 */
export interface QueueHandle<
  Data = unknown,
  Received = Data,
  Raw = RawMessage<Data>,
  Result = unknown,
> {
  /** The name of the queue. */
  readonly name: string;
  /** Sends one message. Resolves once a quorum of nodes has it on disk. Concurrent sends are batched automatically. */
  send(message: NewMessage<Data, Raw>, options?: CallOptions): Promise<Sent>;
  /**
   * Sends many messages in as many batches as needed. An async iterable is read no faster than its messages are sent.
   * This is the fastest way to send, because it creates no promise per message.
   */
  sendBatch(
    messages: Iterable<NewMessage<Data, Raw>> | AsyncIterable<NewMessage<Data, Raw>>,
    options?: SendBatchOptions,
  ): Promise<SendBatchResult>;
  /** Receives and leases up to `maxMessages` messages. Resolves to an empty array if none is available. */
  receive(options?: ReceiveOptions): Promise<Message<Received>[]>;
  /** Acknowledges (deletes) received messages. Resolves to one outcome per receipt, in the same order. */
  tombstone(receipts: readonly Receipt[], options?: CallOptions): Promise<ReceiptOutcome[]>;
  /** Sets the leases to expire `visibilityTimeoutMs` from now. Resolves to one outcome per receipt. */
  extend(
    receipts: readonly Receipt[],
    visibilityTimeoutMs: number,
    options?: ExtendOptions,
  ): Promise<ReceiptOutcome[]>;
  /**
   * Returns received messages to the queue, where they become available after `delayMs` (default: 0). Resolves to one
   * outcome per receipt.
   */
  release(receipts: readonly Receipt[], options?: ReleaseOptions): Promise<ReceiptOutcome[]>;
  /** Starts a worker that calls `handler` for each message. */
  work(handler: MessageHandler<Received, Result>, options?: WorkOptions): WorkerHandle;
  /**
   * Iterates over messages as they arrive. The lease of the current message is renewed until the loop requests the next
   * one, and the loop must acknowledge messages itself. Leaving the loop releases prefetched messages.
   */
  messages(options?: MessagesOptions): AsyncGenerator<Message<Received>, void, undefined>;
  /** Removes a waiting message or a dead letter. It interrupts a handler only with the option `running`. */
  cancel(target: MessageTarget | KeyTarget, options?: CancelOptions): Promise<CancelOutcome>;
  /**
   * Cancels all messages that a message group has in this queue now, and counts those that stay. If the call is
   * interrupted, the error's `details` has the counts so far, and the call can be repeated.
   */
  cancelAll(options: CancelAllOptions): Promise<CancelledMessages>;
  /** Changes when a waiting message becomes available. Its retention period restarts at the new time. */
  reschedule(
    target: MessageTarget | KeyTarget,
    to: DueTime,
    options?: RescheduleOptions,
  ): Promise<RescheduleOutcome>;
  /**
   * Returns one dead letter to the queue that it came from, with its attempts reset. Call it on that queue or on
   * the dead-letter queue.
   */
  redrive(messageId: string, options?: CallOptions): Promise<RedriveOutcome>;
  /**
   * Iterates over the unfinished descendants of a parent that waits in this queue, in whichever queue they are. If some
   * queues are unavailable or may not be inspected, it throws `UNAVAILABLE` or `ACCESS_DENIED` instead of ending.
   */
  children(parentId: string, options?: ChildrenOptions): AsyncGenerator<Child, void, undefined>;
  /**
   * Redrives the dead letters among the unfinished descendants of a parent that waits in this queue. If the call is
   * interrupted, it can be repeated.
   */
  redriveChildren(parentId: string, options?: CallOptions): Promise<RedrivenChildren>;
  /**
   * Returns the status and the result of a message that was sent with `keepResultMs`. A slot selects its newest
   * message, and a wait follows replacements. If that message has left no result, it is `unknown` with an empty id.
   */
  result<Value = Result>(target: MessageTarget, options?: ResultOptions): Promise<JobResult<Value>>;
  /**
   * Sends a message and waits for its result. Rejects with `JOB_FAILED` if the message is dead-lettered, cancelled,
   * purged or expires, and with `DEADLINE_EXCEEDED` after `timeoutMs`. A timeout does not cancel the message, whose id
   * is in the error's `details.messageId`. Give the message a `ttlMs` if it should not run after that.
   * `keepResultMs` defaults to five minutes.
   */
  call<Value = Result>(
    message: NewMessage<Data, Raw>,
    options?: CallOptions,
  ): Promise<IfDeclared<Result, JobResult<Value> & { readonly data: Value }, JobResult<Value>>>;
  /**
   * Acknowledges a received message, stores its result and sends further messages in one step. Resolves to `false`, and
   * does none of this, if the lease had already ended. A worker does the same with {@link MessageContext.send}.
   */
  complete(receipt: Receipt, completion: Completion, options?: CallOptions): Promise<boolean>;
  /** Creates or replaces a schedule. A schedule whose timing is unchanged keeps its next run. */
  putSchedule(
    name: string,
    definition: ScheduleDefinition<Data, Raw>,
    options?: PutScheduleOptions,
  ): Promise<PutScheduleResult>;
  /** Returns a schedule, or `undefined` if the queue has none with this name. */
  getSchedule(name: string, options?: CallOptions): Promise<Schedule | undefined>;
  /** Returns one page of the queue's schedules. */
  listSchedules(options?: ListSchedulesOptions): Promise<SchedulePage>;
  /** Deletes a schedule. Rejects with `SCHEDULE_NOT_FOUND` if it does not exist. */
  deleteSchedule(name: string, options?: CallOptions): Promise<void>;
  /** Pauses a schedule. Resolves to `changed: false` if it was already paused. */
  pauseSchedule(name: string, options?: CallOptions): Promise<{ readonly changed: boolean }>;
  /** Resumes a schedule without making up for the runs during the pause. */
  resumeSchedule(name: string, options?: CallOptions): Promise<{ readonly changed: boolean }>;
  /** Sends a schedule's message now, even if the schedule is paused. The next run is unchanged. */
  runSchedule(name: string, options?: CallOptions): Promise<{ readonly messageId: string }>;
}

/**
 * `Then` if the queue handle has a result type, and `Otherwise` if that type is `any`, `unknown` or `void`. The first
 * condition detects `any`.
 */
type IfDeclared<Result, Then, Otherwise> = [Result] extends [symbol]
  ? Otherwise
  : [Result] extends [object | string | number | boolean | null | undefined]
    ? Then
    : Otherwise;

/** A message id, or the slot whose message is meant. */
export type MessageTarget = string | { readonly slot: string };

/** Selects a message by the `key` with which it was sent. */
export interface KeyTarget {
  readonly key: string;
}

/** A delay from now, or a time by this machine's clock. */
export type DueTime = { readonly delayMs: number } | { readonly at: Date };

/**
 * Why a message was not changed: a worker holds it (`in_flight`), it is on its way to another queue (`moving`), or it
 * does not exist (`gone`).
 */
export type UnchangedReason = "in_flight" | "moving" | "gone";

/** The result of {@link QueueHandle.cancel}. */
export type CancelOutcome = "cancelled" | UnchangedReason;

/** The result of {@link QueueHandle.reschedule}. A dead letter cannot be rescheduled. */
export type RescheduleOutcome = "rescheduled" | "dead_letter" | UnchangedReason;

/** The result of {@link QueueHandle.redrive}. */
export type RedriveOutcome = "redriven" | "not_dead_letter" | UnchangedReason;

/** Options of {@link QueueHandle.result}. */
export interface ResultOptions extends CallOptions {
  /**
   * How long to wait for the message to end, up to 86,400,000 ms. After that the call resolves with the status
   * `waiting` or `running`. Default: 0.
   */
  readonly waitMs?: number | undefined;
}

/**
 * The status of a message. It is `waiting` or `running` while the message exists, and then `done`, `dead`
 * (dead-lettered), `cancelled` (or replaced in its slot) or `expired`. It is `unknown` if the message was purged, if it
 * has ended without `keepResultMs`, or if its result is no longer kept. An `unknown` with a `lastError` means that the
 * search gave up, so the message may still exist.
 */
export type JobStatus =
  "waiting" | "running" | "done" | "dead" | "cancelled" | "expired" | "unknown";

/** The status and the result of a message. */
export interface JobResult<Result = unknown> {
  readonly messageId: string;
  readonly status: JobStatus;
  /** The result parsed as JSON, or `undefined` if there is none or it is not JSON. The type is not checked. */
  readonly data: Result | undefined;
  /** The result as a string, or `undefined` if there is none or it is not valid UTF-8. */
  readonly text: string | undefined;
  /** The result as bytes. It is empty if there is no result. */
  readonly body: Uint8Array;
  /** The last progress that a worker reported. */
  readonly progress: string | undefined;
  /** Why the last attempt failed or, if the job is done, why its result could not be stored. */
  readonly lastError: string | undefined;
  /** For a parent that is `waiting` or `running`, the progress of its children. It needs no `keepResultMs`. */
  readonly children?: ChildCounts | undefined;
}

/** What {@link QueueHandle.complete} does together with the acknowledgement. */
export interface Completion {
  /**
   * The result, of at most 65,536 bytes. A `Uint8Array` is stored as it is, and any other value as JSON. It is
   * discarded unless the message was sent with `keepResultMs`.
   */
  readonly result?: unknown;
  /** Up to 100 messages of at most 4 MiB in total, each with the name of its queue. */
  readonly send?: readonly { readonly queue: string; readonly message: NewMessage }[] | undefined;
  /** Messages to publish, each with the name of its topic. They count toward the limits of `send`. */
  readonly publish?:
    | readonly { readonly topic: string; readonly message: Publishable<NewMessage> }[]
    | undefined;
}

/** The second argument of a {@link MessageHandler}. */
export interface MessageContext {
  /** The number of this attempt, from 1. A postponed delivery does not count, and a redrive starts again at 1. */
  readonly attempt: number;
  /**
   * Aborted when the handler should stop, because the message may soon be delivered to another worker. The abort reason
   * is a `KQueueyError`. The signal is aborted:
   *
   * - shortly before a lease expires that could not be renewed;
   * - when `handlerTimeoutMs` elapses;
   * - when the job is cancelled with the option `running`;
   * - while the worker is stopping, shortly before `stopTimeoutMs` elapses.
   *
   * If a handler has read this property and returns after an abort, its work counts as unfinished. A handler that has
   * completed its work anyway calls {@link Message.ack} first.
   */
  readonly signal: AbortSignal;
  /**
   * Adds a follow-up message for a queue, given by its handle or its name, or for a topic, given by its handle. The
   * message is sent in one step with the acknowledgement after the handler has returned, and not at all if the handler
   * throws or the lease has ended. A handler may add up to 100 messages of 4 MiB in total.
   */
  readonly send: <Data = unknown, Received = Data, Raw extends RawMessage = RawMessage<Data>>(
    target:
      | Pick<QueueHandle<Data, Received, Raw>, "name" | "send">
      | Pick<TopicHandle<Data, Raw>, "name" | "publish">
      | string,
    message: Uninferred<NewMessage<Data, Raw>>,
  ) => void;
  /**
   * Reports progress, in up to 256 bytes. The latest text is sent with the next lease renewal, and is shown by
   * {@link QueueHandle.result} and `peekMessages`.
   */
  readonly progress: (text: string) => void;
}

/**
 * Processes one message. If the handler returns, the worker acknowledges the message. If it throws, the message is
 * retried after a delay, or dead-lettered at once if the error is a {@link DeadLetter}. The returned value is used only
 * if the message was sent with `keepResultMs`. See {@link Completion.result}.
 */
export type MessageHandler<Data = unknown, Result = unknown> = (
  message: Message<Data>,
  context: MessageContext,
) => HandlerResult<Result>;

/** What a handler may return on a queue handle with the result type `Result`. */
export type HandlerResult<Result> = IfDeclared<Result, Result | Promise<Result>, AnyResult>;

/** Any value. Unlike `unknown`, this type lets TypeScript infer `Promise<void>` for a returned `new Promise(…)`. */
type AnyResult = ReturnType<() => Promise<void> | void> | NonNullable<unknown> | null | undefined;

/** Options of {@link QueueHandle.reschedule}. */
export interface RescheduleOptions extends CallOptions {
  /**
   * Releases a parent although its children are not all done, so that its handler runs on incomplete work. Without this
   * option, rescheduling a waiting parent fails with `UNSAFE`. Default: `false`.
   */
  readonly acceptIncomplete?: boolean | undefined;
}

/** Options of {@link QueueHandle.cancelAll}. */
export interface CancelAllOptions extends CallOptions {
  /** The message group whose messages are cancelled. */
  readonly groupId: string;
  /** Also cancels the messages that workers hold, as the same option of `cancel` does. Default: `false`. */
  readonly running?: boolean | undefined;
  /** Also deletes the dead letters that this queue has for the group. Default: `false`. */
  readonly deadLetters?: boolean | undefined;
  /** The time limit of the whole call in milliseconds. By default, each of its requests has the client's limit. */
  readonly timeoutMs?: number | undefined;
}

/** The result of {@link QueueHandle.cancelAll}. */
export interface CancelledMessages {
  /** The number of messages that the call has cancelled, including dead letters. */
  readonly cancelled: number;
  /** The number of the group's messages that stay because a worker holds them. */
  readonly running: number;
  /** The number of the group's messages that stay because they are on their way to another queue. */
  readonly moving: number;
}

/** Options of {@link QueueHandle.cancel}. */
export interface CancelOptions extends CallOptions {
  /**
   * Also cancels a message that a worker holds. Its handler's signal is aborted within about six seconds, and the
   * message is never retried. For a slot, it cancels both messages. Default: `false`.
   */
  readonly running?: boolean | undefined;
  /**
   * Cancels a parent's whole flow: its children, their children and so on, including running jobs and dead letters.
   * If the call throws, repeat it, because the parents may stay stored without ever running. Default: `false`.
   */
  readonly descendants?: boolean | undefined;
}
