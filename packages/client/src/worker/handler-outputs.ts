/** Handles what a handler produces besides its outcome: follow-up messages, progress and a result. */

import {
  encodeCompleteRequest,
  errorMessage,
  type HotCompletion,
  isRecord,
  KQueueyError,
  WireWriter,
} from "@kqueuey/contract";
import type { NewMessage } from "../api/new-message.ts";
import type { Timers } from "../api/transport.ts";
import type { Turn } from "../async/turns.ts";
import type { DeliveredMessage, JobHandler } from "../consumer/delivered-message.ts";
import type { Receipts } from "../consumer/receipts.ts";
import { truncateFailure } from "../failures/failure-text.ts";
import {
  type CompletionOutcome,
  encodeResult,
  FollowUps,
  omittedResult,
  type ResultFields,
} from "../follow-ups/completion.ts";
import { BaseQueue } from "../handles/base-queue.ts";
import type { LeaseManager } from "../leases/lease-manager.ts";
import type { RenewalThread } from "../leases/renewal-thread.ts";
import type { EndSharedCall } from "../rpc/shared-calls.ts";
import { ClientTopic } from "../topics/topic.ts";
import type { Tracing } from "../tracing/tracing.ts";
import { invalidValue } from "../validation/arguments.ts";

/** The pause before an acknowledgement is repeated that the cluster had no room for. */
const NO_ROOM_PAUSE_MS = 1_000;
/** The errors of such an acknowledgement. The leader lets it wait for disk space, so it may also time out. */
const NO_ROOM_CODES: ReadonlySet<string> = new Set([
  "LIMIT_REACHED",
  "STORAGE_FULL",
  "THROTTLED",
  "DEADLINE_EXCEEDED",
]);

/** A handler with more bytes of follow-up messages keeps its slot, which bounds the memory of pending completions. */
const SMALL_OUTPUT_BYTES_MAX = 65_536;

const NO_RESULT: ResultFields = {};

/** Changes whether a handler that has ended counts against the worker's concurrency. */
export interface SlotControl<Handler> {
  freeSlot(handler: Handler): void;
  occupySlot(handler: Handler): void;
}

/** The collaborators of `HandlerOutputs`. */
export interface HandlerOutputsDeps {
  readonly receipts: Pick<Receipts, "completions">;
  readonly timers: Timers;
  readonly tracing: Tracing | undefined;
  readonly renewalThread: RenewalThread | undefined;
}

/** A handler that has started, as `HandlerOutputs` sees it. */
interface RunningHandler extends JobHandler {
  readonly message: DeliveredMessage;
  /** Undefined until the handler adds a follow-up message. */
  followUps: FollowUps | undefined;
  reservedTurn: Turn | undefined;
  mayBeCompleted: boolean;
  /** Whether the handler has returned or thrown. */
  readonly hasEnded: boolean;
  /** Why the handler was aborted, if it was. */
  readonly abortReason: KQueueyError | undefined;
  /** Cancels the timer of the handler when the worker ends. */
  cancelTimeout: (() => void) | undefined;
}

/** Passes an error to the worker's `onError`. */
type ReportError = (error: unknown, message: DeliveredMessage) => void;

/** Implements `context.send`, `context.progress` and completions for one worker. */
export class HandlerOutputs {
  readonly #deps: HandlerOutputsDeps;
  readonly #leases: LeaseManager;
  readonly #report: ReportError;
  #writer: WireWriter | undefined;

  constructor(deps: HandlerOutputsDeps, leases: LeaseManager, report: ReportError) {
    this.#report = report;
    this.#deps = deps;
    this.#leases = leases;
  }

  /** Adds a follow-up message for a queue handle, a queue name or a topic handle. */
  send(
    handler: RunningHandler,
    queue: string | { readonly name: string },
    message: NewMessage,
  ): void {
    if (handler.hasEnded) {
      const text =
        "context.send was called after the handler had ended: await the work that calls it";
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    if (isSettledByHandler(handler)) {
      const text =
        "context.send was called after the message had been acknowledged or released: add follow-up messages first";
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    if (typeof queue !== "string" && !isRecord(queue)) {
      throw invalidValue("the first argument of context.send", queue, "a queue or its name");
    }
    const traced = this.#deps.tracing?.followUp(message, handler.message) ?? message;
    handler.followUps ??= new FollowUps(this.#deps.timers);
    handler.followUps.add(
      // A handle may come from another copy of this package, so its class does not identify a topic.
      typeof queue !== "string" && "publishBatch" in queue ? "topic" : "queue",
      typeof queue === "string" ? queue : queue.name,
      queue instanceof BaseQueue || queue instanceof ClientTopic ? queue.serialise(traced) : traced,
      traced,
    );
  }

  /** Records progress for the next lease renewal. */
  progress({ message }: RunningHandler, text: string): void {
    if (typeof text !== "string") throw invalidValue("the progress", text, "a string");
    // Progress has the same size limit as a failure reason.
    this.#leases.setProgress(message, truncateFailure(text));
  }

  /** Encodes a result if a sender may want it. A value that cannot be stored is replaced by the reason for that. */
  resultFor(message: DeliveredMessage, value: unknown): ResultFields {
    if (!message.keepsResult) return NO_RESULT;
    try {
      return { result: encodeResult(value) };
    } catch (error) {
      if (!message.isResultOptional) this.#report(omittedResultError(error), message);
      return omittedResult(errorMessage(error));
    }
  }

  /**
   * Lets the renewal thread complete a job if the main thread blocks before it has done so, because a caller may be
   * waiting for the result. Only one of the two calls can take effect. Returns undefined if the thread cannot do it.
   */
  share(
    { queue, receiptHandle }: DeliveredMessage,
    { result, omissionReason, followUps = [], requestId = "" }: Partial<HotCompletion> = {},
  ): EndSharedCall | undefined {
    const calls = this.#deps.renewalThread?.calls;
    if (calls === undefined) return undefined;
    this.#writer ??= new WireWriter();
    const completion = { receiptHandle, result, omissionReason, followUps, requestId };
    encodeCompleteRequest(this.#writer, queue, completion);
    return calls.add("Complete", this.#writer.take());
  }

  /**
   * Acknowledges the message of a handler that returned `value`, together with its outputs. While the cluster has no
   * room for them, it keeps trying until the handler is aborted, so that its work is not repeated. The handler
   * then occupies a slot again, so that the worker stops starting jobs that it cannot complete.
   */
  async complete<Handler extends RunningHandler>(
    handler: Handler,
    value: unknown,
    slots: SlotControl<Handler>,
  ): Promise<CompletionOutcome> {
    const { message, followUps } = handler;
    const { receiptHandle, holder } = message;
    const output = this.resultFor(message, value);
    // The turn lasts through all attempts, so that no later job overtakes this one during a pause.
    const turn = handler.reservedTurn ?? this.#deps.receipts.completions.takeTurn(followUps);
    handler.reservedTurn = undefined;
    try {
      for (let attempt = 1; ; attempt++) {
        const request = {
          receiptHandle,
          requestId: this.#deps.receipts.completions.nextRequestId(),
          holder,
          handler,
          turn,
          result: output.result,
          omissionReason: output.omissionReason,
          followUps: followUps === undefined ? [] : await followUps.all(),
        };
        message.completion = request;
        const outcome = this.#deps.receipts.completions.complete(request);
        const isSmall = (followUps?.bytes ?? 0) <= SMALL_OUTPUT_BYTES_MAX;
        const isAwaited = message.keepsResult && this.#deps.renewalThread !== undefined;
        // The thread would not keep the order of turns. A result that it lacks must not wait behind the next handler.
        const mayShare = isAwaited && isSmall && turn === undefined;
        const endShared = mayShare ? this.share(message, request) : undefined;
        const keepsSlot = isAwaited && endShared === undefined && !message.isResultOptional;
        if (attempt === 1 && isSmall && !keepsSlot) slots.freeSlot(handler);
        try {
          const answer = await outcome;
          endShared?.();
          return answer;
        } catch (error) {
          endShared?.();
          slots.occupySlot(handler);
          const hasNoRoom = error instanceof KQueueyError && NO_ROOM_CODES.has(error.code);
          if (!hasNoRoom || handler.abortReason !== undefined) throw error;
          if (attempt === 1) this.#report(error, message);
        }
        await new Promise<void>((resolve) => {
          const cancel = this.#deps.timers.schedule(NO_ROOM_PAUSE_MS, resolve);
          handler.cancelTimeout = () => {
            cancel();
            turn?.end();
          };
        });
      }
    } finally {
      turn?.end();
    }
  }
}

function isSettledByHandler({ message, isAcknowledged }: RunningHandler): boolean {
  return isAcknowledged || (message.settled && message.ending === undefined);
}

function omittedResultError(cause: unknown): KQueueyError {
  const { code, message } = KQueueyError.from(cause);
  return new KQueueyError(code, `the job is completed without its result: ${message}`, { cause });
}

/**
 * Whether a handler that returned `value` has outputs that no acknowledgement has stored yet, and so needs a
 * completion. Any other message gets a plain acknowledgement.
 */
export function hasOutputs(handler: RunningHandler, value: unknown): boolean {
  const { message } = handler;
  const wantsResult = message.keepsResult && !(message.isResultOptional && message.settled);
  const followUps = handler.isAcknowledged && message.settled ? undefined : handler.followUps;
  return (followUps !== undefined && followUps.size > 0) || (value !== undefined && wantsResult);
}

/** Creates the error for outputs that are discarded, because the handler settled its message itself. */
export function discardedOutputsError({ message, isAcknowledged }: RunningHandler): KQueueyError {
  const loss = isAcknowledged
    ? "acknowledged the message itself, so the result that it returned afterwards was discarded"
    : "released the message, so its result and follow-up messages were discarded";
  const text = `the handler ${loss}: let the handler return instead`;
  return new KQueueyError("INVALID_ARGUMENT", text, { details: { messageId: message.id } });
}

/** Creates the error for outputs that the cluster did not store, because the acknowledgement was not effective. */
export function lostOutputsError({ id: messageId }: DeliveredMessage): KQueueyError {
  const text =
    "the result and follow-up messages were not stored, because the worker no longer held the message";
  return new KQueueyError("RECEIPT_STALE", text, { details: { messageId } });
}

/** Creates the error for a completion that was not effective. Its own earlier attempt may have removed the message. */
export function ineffectiveCompletionError(
  { message, mayBeCompleted }: RunningHandler,
  outcome: CompletionOutcome,
): KQueueyError {
  if (outcome !== "gone" || !mayBeCompleted) return lostOutputsError(message);
  const text =
    "the message is gone, and the worker cannot tell whether its own unanswered attempt has stored the result and follow-up messages";
  return new KQueueyError("OUTCOME_UNKNOWN", text, { details: { messageId: message.id } });
}

/** Creates the error for a handler that returned after an abort, so that its work may be unfinished. */
export function unfinishedError(
  abortReason: KQueueyError | undefined,
  hadOutputs: boolean,
): KQueueyError {
  const outputs = hadOutputs ? ", and its result and follow-up messages were discarded" : "";
  const text =
    `the handler returned after its signal was aborted, so its work counts as unfinished${outputs}: throw if it is ` +
    "unfinished, and otherwise call message.ack(), or queue.complete if there is a result";
  return new KQueueyError("CANCELLED", text, { cause: abortReason });
}
