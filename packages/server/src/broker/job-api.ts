/** The job control part of `Broker`: changing single messages, results and schedules. It mirrors jobs.proto. */

import type { HotChildCounts, KQueueyError } from "@kqueuey/contract";
import type { CallContext } from "./call-context.ts";
import type { CancelApi } from "./cancel-api.ts";
import type { DeadLetterSelection } from "./dead-letter-api.ts";
import type { ExportApi } from "./export-api.ts";
import type { GroupApi } from "./group-api.ts";
import type { NewMessage } from "./new-message.ts";

/** Names a message by its id, or the waiting message of a slot. */
export type MessageTarget =
  | { readonly messageId: string; readonly checkSender?: SenderCheck }
  | { readonly slot: string }
  | { readonly key: string; readonly checkSender?: SenderCheck };

/** What a caller knows about a message that it has listed. */
interface ListedMessage {
  /** The sequence number at which a peek has shown the message. It only saves the search for the id. */
  readonly sequence?: number;
  /** Restricts the call to these dead letters. The call's queue is their store. */
  readonly selection?: DeadLetterSelection;
}

/** The message to cancel. With `includesRunning`, it may be in flight. */
export type CancelTarget = MessageTarget & ListedMessage & { readonly includesRunning?: true };

/** The dead letter to retry. */
export type RetryTarget = ListedMessage & { readonly messageId: string };

/** Why a call did not change a message. `ChangeMessageResponse` in jobs.proto describes the values. */
export type UnchangedReason = "in_flight" | "moving" | "gone" | "not_dead_letter" | "dead_letter";

/** The result of cancelling, rescheduling or retrying a message. */
export type ChangeOutcome = "cancelled" | "rescheduled" | "retried" | UnchangedReason;

/** The root of a flow. If it is not a parent, it is cancelled in flight only with `includesRunning`. */
export type FlowTarget = ({ readonly messageId: string } | { readonly key: string }) & {
  readonly includesRunning?: true;
};

/** The result of one call of `cancelFlow`. */
export type CancelledFlow = { readonly descendants: number } & (
  | { readonly outcome: ChangeOutcome }
  /** The caller must continue with the root's id, because its key may have passed to a new flow by then. */
  | { readonly outcome: "unfinished"; readonly messageId: string }
);

/**
 * Authorizes access to a queue that a call discovers while it runs, and throws to refuse it. The broker calls it before
 * it changes anything. The `holder` is the dead-letter queue from which the message is removed, if the caller named its
 * source. The `destination` is the queue to which a retry returns the message. It is a `subscriber` instead if the
 * message has not failed in that queue: it is a topic's copy, or it was sent to a managed queue.
 */
export type QueueAccessCheck = (
  queue: string,
  role: "holder" | "destination" | "subscriber",
) => void;

/** Throws to refuse a call that may only concern the caller's own messages. `sender` is undefined if it is not known. */
export type SenderCheck = (sender: string | undefined) => void;

/** A message that is sent together with an acknowledgement. */
export interface FollowUpMessage {
  readonly queue: string;
  /** If true, `queue` names a topic, to which the message is published. */
  readonly isTopic?: boolean | undefined;
  readonly message: NewMessage;
}

/** An acknowledgement with a result and follow-up messages. */
export interface Completion {
  readonly receiptHandle: string;
  /** It is discarded unless the message was sent with `keepResultMs`. */
  readonly result?: Uint8Array | undefined;
  /** Replaces `result` with the reason why there is none. */
  readonly omissionReason?: string | undefined;
  readonly messages: readonly FollowUpMessage[];
}

/** The result of `complete`. Nothing was changed or sent unless the outcome is `effective`. */
export interface Completed {
  readonly outcome: "effective" | "gone" | "stale";
  /** The ids of the follow-up messages, in order. It is empty unless the outcome is `effective`. */
  readonly messageIds: readonly string[];
}

/** An entry of `completeBatch`. It is the same request as a `complete` whose context has its request id. */
export interface CompletionEntry extends Completion {
  readonly requestId?: string | undefined;
}

/** An entry that has failed. Its error is plain data, because an edge gets it through a pipe. */
export interface FailedCompletion extends Pick<KQueueyError, "code" | "message" | "details"> {
  readonly outcome: "error";
}

/** The result of one entry of `completeBatch`. */
export type CompletionResult = Completed | FailedCompletion;

/** The status of a message. `GetResultResponse` in jobs.proto describes the values. */
export type JobStatus =
  "waiting" | "running" | "done" | "dead" | "cancelled" | "expired" | "unknown";

/** The status of a message, and its result once it is done. */
export interface JobResult {
  readonly messageId: string;
  readonly status: JobStatus;
  /** Undefined unless the status is `done` and the result is not empty. */
  readonly result: Uint8Array | undefined;
  readonly progress: string | undefined;
  readonly failure: string | undefined;
  /** Set for a parent. */
  readonly children?: HotChildCounts;
}

/** The messages whose results a call waits for. */
export interface ResultQuery {
  readonly messageIds: readonly string[];
  /** Replaces `messageIds`. If the slot selects no message, the only result is `unknown` and has an empty id. */
  readonly slot?: string | undefined;
  readonly waitMs: number;
  readonly checkSender?: SenderCheck;
}

/** When a schedule runs. */
export type ScheduleTiming = { readonly cron: string } | { readonly everyMs: number };

/** A schedule to put. An undefined or empty `timeZone`, `missed` or `overlap` selects the default. */
export interface ScheduleInput {
  readonly timing: ScheduleTiming;
  readonly timeZone?: string | undefined;
  readonly message: NewMessage;
  readonly missed?: string | undefined;
  readonly overlap?: string | undefined;
}

/** What a stored schedule sends, and when. */
export interface ScheduleDefinition extends ScheduleInput {
  /** Empty for a schedule with an interval. */
  readonly timeZone: string;
  readonly missed: "once" | "skip";
  readonly overlap: "allow" | "skip";
}

/** A stored schedule and its state. */
export interface Schedule {
  readonly name: string;
  readonly definition: ScheduleDefinition;
  readonly isPaused: boolean;
  /** The Unix times of the next runs, at most five. Empty while the schedule is paused. */
  readonly nextRunsMs: readonly number[];
  /** The Unix time for which the last message was scheduled. */
  readonly lastRunMs: number | undefined;
}

/** The parameters of `putSchedule`. */
export interface SchedulePut {
  readonly name: string;
  readonly definition: ScheduleInput;
  /** Leaves an existing schedule as it is. */
  readonly onlyIfMissing?: boolean | undefined;
}

/** The result of `putSchedule`. */
export interface SchedulePutResult {
  readonly outcome: "created" | "updated" | "unchanged";
  /** Undefined if the schedule was deleted in the meantime. */
  readonly schedule: Schedule | undefined;
}

/** Selects a page of schedules. */
export interface ScheduleQuery {
  /** Returns only names after this one. */
  readonly after?: string | undefined;
  /** 1 … 100. Undefined or 0 means 100. */
  readonly limit?: number | undefined;
  /** Returns only the schedule with this name, unless it is empty. */
  readonly name?: string | undefined;
}

/** One page of schedules, ordered by name. */
export interface SchedulePage {
  readonly schedules: readonly Schedule[];
  /** Undefined on the last page. */
  readonly nextAfter: string | undefined;
}

/** The broker's job control calls. */
export interface JobApi extends CancelApi, ExportApi, GroupApi {
  /** Removes a waiting message, or a dead letter that is in `queue` or came from it. */
  cancelMessage(
    context: CallContext,
    queue: string,
    target: CancelTarget,
    checkAccess?: QueueAccessCheck,
  ): Promise<ChangeOutcome>;
  /** Cancels a message and its descendants. `checkAccess` throws if the caller may not cancel in a further queue. */
  cancelFlow(
    context: CallContext,
    queue: string,
    target: FlowTarget,
    checkAccess?: (queue: string) => void,
  ): Promise<CancelledFlow>;
  /** Makes a waiting message available `delayMs` from now. A waiting parent needs `acceptsIncomplete`. */
  rescheduleMessage(
    context: CallContext,
    queue: string,
    change: {
      readonly target: MessageTarget;
      readonly delayMs: number;
      readonly acceptsIncomplete?: boolean;
    },
  ): Promise<ChangeOutcome>;
  /** Returns one dead letter to its source. `queue` is the dead-letter queue or the source. */
  retryMessage(
    context: CallContext,
    queue: string,
    target: string | RetryTarget,
    checkAccess?: QueueAccessCheck,
  ): Promise<ChangeOutcome>;
  /** Acknowledges one delivery, stores its result and sends the follow-up messages in one step. */
  complete(context: CallContext, queue: string, completion: Completion): Promise<Completed>;
  /**
   * Completes many deliveries independently of each other, and returns their results in order. If the context has a
   * request id, they may be stored as one request. Their results then have no message ids.
   */
  completeBatch(
    context: CallContext,
    queue: string,
    entries: readonly CompletionEntry[],
  ): Promise<readonly CompletionResult[]>;
  /** Waits up to `waitMs` for any of the messages to end, and returns the status of at least one of them. */
  getResult(context: CallContext, queue: string, query: ResultQuery): Promise<readonly JobResult[]>;
  putSchedule(context: CallContext, queue: string, put: SchedulePut): Promise<SchedulePutResult>;
  listSchedules(context: CallContext, queue: string, query: ScheduleQuery): Promise<SchedulePage>;
  /** Deletes a schedule, or fails with SCHEDULE_NOT_FOUND. */
  deleteSchedule(context: CallContext, queue: string, name: string): Promise<void>;
  /** Pauses or resumes a schedule. Returns false if it was already in that state. */
  pauseSchedule(
    context: CallContext,
    queue: string,
    change: { readonly name: string; readonly isPaused: boolean },
  ): Promise<boolean>;
  /** Sends a schedule's message now, even if the schedule is paused. */
  runSchedule(
    context: CallContext,
    queue: string,
    name: string,
  ): Promise<{ readonly messageId: string }>;
}
