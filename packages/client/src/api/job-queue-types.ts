/**
 * The client, queue handle and handler context with job control. They extend the earlier interfaces, which gain no
 * required members, so that existing implementations and test doubles of those keep compiling.
 */
import type { CallOptions } from "./call-options.ts";
import type { KQueueyClient } from "./client-types.ts";
import type { QueueHistoryOptions, QueueSample } from "./inspect-types.ts";
import type { NewMessage, RawMessage } from "./new-message.ts";
import type {
  ListSchedulesOptions,
  PutScheduleOptions,
  PutScheduleResult,
  Schedule,
  ScheduleDefinition,
  SchedulePage,
} from "./schedule-types.ts";
import type { InputOf, OutputOf, StandardSchema } from "./standard-schema.ts";
import type {
  Handler,
  HandlerContext,
  Message,
  Queue,
  Receipt,
  Worker,
  WorkOptions,
} from "./types.ts";

/** What {@link createClient} returns: a {@link KQueueyClient} whose queue handles have job control. */
export interface JobClient extends KQueueyClient {
  /** Returns a handle that validates data with a Standard Schema. See {@link Client.queue}. */
  queue<S extends StandardSchema>(
    name: string,
    options: { readonly schema: S },
  ): JobQueue<InputOf<S>, OutputOf<S>, never>;
  /** Returns a handle for the named queue without checking that the queue exists. See {@link Client.queue}. */
  queue<Data = unknown>(name: string): JobQueue<Data>;
  /**
   * Returns the statistics that the responding node has sampled in the last hour, oldest first. The history is kept in
   * memory, so it is shorter after a restart.
   */
  queueHistory(options?: QueueHistoryOptions): Promise<readonly QueueSample[]>;
}

/** A queue handle with job control. The added methods reject with `UNSUPPORTED` below feature level 5. */
export interface JobQueue<Data = unknown, Received = Data, Raw = RawMessage<Data>>
  extends Queue<Data, Received, Raw> {
  /** Starts a worker that calls `handler` for each message. */
  work(handler: JobHandler<Received>, options?: WorkOptions): Worker;
  /** Removes a waiting message or a dead letter. It never interrupts a handler. */
  cancel(target: MessageTarget, options?: CallOptions): Promise<CancelOutcome>;
  /** Changes when a waiting message becomes available. The new time must be within its retention period. */
  reschedule(target: MessageTarget, to: DueTime, options?: CallOptions): Promise<RescheduleOutcome>;
  /**
   * Returns one dead letter to the queue that it came from, with its receive count reset. Call it on that queue or on
   * the dead-letter queue.
   */
  retry(messageId: string, options?: CallOptions): Promise<RetryOutcome>;
  /** Returns the status and the result of a message that was sent with `keepResultMs`. */
  result<Result = unknown>(messageId: string, options?: ResultOptions): Promise<JobResult<Result>>;
  /**
   * Sends a message and waits for its result. Rejects with `JOB_FAILED` if the message is dead-lettered, cancelled,
   * purged or expires, and with `DEADLINE_EXCEEDED` after `timeoutMs`. A timeout does not cancel the message, whose id
   * is in the error's `details.messageId`. `keepResultMs` defaults to five minutes.
   */
  call<Result = unknown>(
    message: NewMessage<Data, Raw>,
    options?: CallOptions,
  ): Promise<JobResult<Result>>;
  /**
   * Acknowledges a received message, stores its result and sends further messages in one step. Resolves to `false`, and
   * does none of this, if the lease had already ended. A worker does the same with {@link JobContext.send}.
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

/** A message id, or the slot whose waiting message is meant. */
export type MessageTarget = string | { readonly slot: string };

/** A delay from now, or a time by this machine's clock. */
export type DueTime = { readonly delayMs: number } | { readonly at: Date };

/**
 * Why a message was not changed: a worker holds it (`in_flight`), it is on its way to another queue (`moving`), or it
 * does not exist (`gone`).
 */
export type UnchangedReason = "in_flight" | "moving" | "gone";

/** The result of {@link JobQueue.cancel}. */
export type CancelOutcome = "cancelled" | UnchangedReason;

/** The result of {@link JobQueue.reschedule}. A dead letter cannot be rescheduled. */
export type RescheduleOutcome = "rescheduled" | "dead_letter" | UnchangedReason;

/** The result of {@link JobQueue.retry}. Only a dead letter can be retried. */
export type RetryOutcome = "retried" | "not_dead_letter" | UnchangedReason;

/** Options of {@link JobQueue.result}. */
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
 * has ended without `keepResultMs`, or if its result is no longer kept.
 */
export type JobStatus =
  | "waiting"
  | "running"
  | "done"
  | "dead"
  | "cancelled"
  | "expired"
  | "unknown";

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
  /** Why the last attempt failed. */
  readonly lastError: string | undefined;
}

/** What {@link JobQueue.complete} does together with the acknowledgement. */
export interface Completion {
  /**
   * The result, of at most 65,536 bytes. A `Uint8Array` is stored as it is, and any other value as JSON. It is
   * discarded unless the message was sent with `keepResultMs`.
   */
  readonly result?: unknown;
  /** Up to 100 messages of at most 4 MiB in total, each with the name of its queue. */
  readonly send?: readonly { readonly queue: string; readonly message: NewMessage }[] | undefined;
}

/** Like `NoInfer`, which TypeScript has only from version 5.4. */
type Uninferred<T> = [T][T extends unknown ? 0 : never];

/** The second argument of a {@link JobHandler}. */
export interface JobContext extends HandlerContext {
  /**
   * Adds a follow-up message for a queue, given by its handle or its name. The message is sent in one step with the
   * acknowledgement after the handler has returned, and not at all if the handler throws or the lease has ended. A
   * handler may add up to 100 messages of 4 MiB in total.
   */
  readonly send: <Data = unknown, Received = Data, Raw extends RawMessage = RawMessage<Data>>(
    queue: Queue<Data, Received, Raw> | string,
    message: Uninferred<NewMessage<Data, Raw>>,
  ) => void;
  /**
   * Reports progress, in up to 256 bytes. The latest text is sent with the next lease renewal, and is shown by
   * {@link JobQueue.result} and `peekMessages`.
   */
  readonly progress: (text: string) => void;
}

/**
 * A {@link Handler} that can send follow-up messages, report progress and return a result. The returned value is used
 * only if the message was sent with `keepResultMs`. See {@link Completion.result}.
 */
export type JobHandler<Data = unknown> = (
  message: Message<Data>,
  context: JobContext,
) => HandlerResult;

/** Any value. Unlike `unknown`, this type lets TypeScript infer `Promise<void>` for a returned `new Promise(…)`. */
type HandlerResult = ReturnType<Handler> | NonNullable<unknown> | null | undefined;
