/** Reads the results of messages, with as many long polls as the caller's wait needs. */

import { isRecord, JOB_LIMITS, KQueueyError } from "@kqueuey/contract";
import { childCountsOf } from "../admin/job-details.ts";
import type { NewMessage } from "../api/new-message.ts";
import type {
  JobResult,
  JobStatus,
  MessageTarget,
  ResultOptions,
} from "../api/queue-handle-types.ts";
import type { CallOptions, Sent } from "../api/types.ts";
import { isBytes } from "../async/is-bytes.ts";
import { isPromiseLike } from "../async/promise-like.ts";
import { forwardedMessage, isReceived } from "../producer/forwarded-message.ts";
import { knownOutcome } from "../rpc/known-outcome.ts";
import type { ResultWait } from "../rpc/result-poll-scheduler.ts";
import type { RpcClient } from "../rpc/rpc-client.ts";
import {
  CALL_RULES,
  checkMessageId,
  checkOptions,
  checkValues,
  isId,
  numberInRange,
  type RulesOf,
} from "../validation/arguments.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";
import { isPending, ResultBatcher, type ResultResponse } from "./result-batcher.ts";

const RESULT: RulesOf<ResultOptions> = {
  ...CALL_RULES,
  waitMs: numberInRange(0, JOB_LIMITS.keepResultMs.max),
};
/** How long `call` keeps a result by default. The caller only needs it to outlast a failover. */
const CALL_KEEP_MS = 300_000;
/** Why `call` got no result, by the status with which the message ended. */
const FAILURES = {
  dead: "was dead-lettered",
  cancelled: "was cancelled or replaced in its slot",
  expired: "expired, because the ttlMs of its first send or its retention period had elapsed",
  unknown: "was purged, or its result is no longer kept",
} as const;
const STATUSES: readonly JobStatus[] = [
  "waiting",
  "running",
  "done",
  "dead",
  "cancelled",
  "expired",
  "unknown",
];

/** Implements `result` and `call` for one queue. */
export class Results {
  readonly #batcher: ResultBatcher;
  readonly #rpc: RpcClient;

  constructor(queue: string, rpc: RpcClient) {
    this.#batcher = new ResultBatcher(queue, rpc);
    this.#rpc = rpc;
  }

  async get<Result>(target: MessageTarget, given: ResultOptions): Promise<JobResult<Result>> {
    const { waitMs = 0, signal, timeoutMs } = checkOptions("result", given, RESULT);
    const { timers } = this.#rpc;
    const startedMs = timers.nowMs();
    const waitEndsMs = startedMs + waitMs;
    const deadlineMs = timeoutMs && startedMs + timeoutMs;
    const wait = { startedMs, endsMs: waitEndsMs, signal };
    const poll = async (messageId: string): Promise<JobResult<Result>> =>
      resultOf(messageId, await this.#poll(messageId, wait, deadlineMs));
    const awaitEnd = async (first: JobResult<Result>): Promise<JobResult<Result>> => {
      let result = first;
      while (isPending(result.status) && timers.nowMs() < waitEndsMs)
        result = await poll(result.messageId);
      return result;
    };
    if (!isSlotTarget(target)) return awaitEnd(await poll(checkMessageId(target)));
    rejectUnknownOptions("the target", target, { slot: isId });
    checkValues({ slot: target.slot }, { slot: isId });
    // The wait follows an id, and passes on to the slot's next message only if that id may have been replaced.
    for (let previousId = ""; ;) {
      const response = await this.#batcher.lookUpSlot(target.slot, { deadlineMs, signal });
      const result = await awaitEnd(resultOf(response.messageId ?? "", response));
      const mayBeReplaced = result.status === "cancelled" || result.status === "unknown";
      if (!mayBeReplaced || result.messageId === previousId || timers.nowMs() >= waitEndsMs)
        return result;
      previousId = result.messageId;
    }
  }

  /** Sends the message with `send`, and waits for its result. */
  async call<Result>(
    send: (message: NewMessage, options: CallOptions) => Promise<Sent>,
    message: NewMessage,
    given: CallOptions,
  ): Promise<JobResult<Result>> {
    const { signal, timeoutMs = this.#rpc.timeoutMs } = checkOptions("call", given, CALL_RULES);
    const { timers } = this.#rpc;
    const endsMs = timers.nowMs() + timeoutMs;
    const kept = keepingResult(message);
    const { messageId, duplicate } = await send(kept, { signal, timeoutMs });
    const timedOut = (cause?: unknown): KQueueyError => {
      const text = `timed out: message ${messageId} has no result after ${timeoutMs} ms, but it may still be processed: send it with ttlMs if it should expire when its caller gives up`;
      const details = { messageId, timeoutMs, mayHaveHappened: true };
      return new KQueueyError("DEADLINE_EXCEEDED", text, { details, cause });
    };
    const startedMs = timers.nowMs();
    let keepsResult = duplicate !== true;
    // A job that was joined while it waited keeps its result for this call, so the first poll reads the status at once.
    let hasJustJoined = duplicate === true && hasSlotWithoutKey(kept);
    while (timers.nowMs() < endsMs) {
      const wait = { startedMs, endsMs: hasJustJoined ? startedMs : endsMs, signal };
      const response = await this.#poll(messageId, wait, endsMs).catch((thrown: unknown) => {
        const error = KQueueyError.from(thrown);
        throw error.retryable || error.code === "DEADLINE_EXCEEDED"
          ? timedOut(error)
          : withMessageId(error, messageId);
      });
      const result = resultOf<Result>(messageId, response);
      const { status } = result;
      if (status === "done" && result.lastError !== undefined)
        throw resultOmitted(messageId, result.lastError);
      if (status === "done") return result;
      keepsResult ||= hasJustJoined && status === "waiting";
      hasJustJoined = false;
      if (status === "unknown" && result.lastError !== undefined)
        throw new KQueueyError("LIMIT_REACHED", result.lastError, { details: { messageId } });
      // An unknown message whose result cannot have lapsed yet was purged.
      const mayHaveLapsed = !keepsResult || timers.nowMs() - (endsMs - timeoutMs) >= keepMsOf(kept);
      if (status === "unknown" && mayHaveLapsed) throw resultExpired(messageId);
      if (!isPending(status)) throw jobFailed(messageId, status, result.lastError);
    }
    throw timedOut();
  }

  /** Makes the next request of a wait. `deadlineMs` is when the caller's own timeout ends, if it has one. */
  #poll(
    messageId: string,
    wait: ResultWait,
    deadlineMs: number | undefined,
  ): Promise<ResultResponse> {
    const { timers, resultPolls, timeoutMs } = this.#rpc;
    const { startedMs, signal } = wait;
    const endsMs = Math.min(wait.endsMs, deadlineMs ?? wait.endsMs);
    return resultPolls.run({ startedMs, endsMs, signal }, (isLong) => {
      const nowMs = timers.nowMs();
      if (deadlineMs !== undefined && deadlineMs <= nowMs) {
        const text = `timed out: message ${messageId} has no result yet`;
        throw new KQueueyError("DEADLINE_EXCEEDED", text, { details: { messageId } });
      }
      // A caller that does not wait has no permit from the scheduler, so only `maxCallsInFlight` limits its lookups.
      if (endsMs <= nowMs)
        return this.#batcher.sendAlone({ messageId, waitEndsMs: undefined, deadlineMs, signal });
      const waitEndsMs = isLong
        ? Math.min(wait.endsMs, nowMs + JOB_LIMITS.resultWaitMs.max)
        : undefined;
      return this.#batcher.add({
        messageId,
        waitEndsMs,
        deadlineMs: deadlineMs ?? (waitEndsMs ?? nowMs) + timeoutMs,
        signal,
      });
    });
  }
}

function isSlotTarget(target: MessageTarget): target is Exclude<MessageTarget, string> {
  return isRecord(target) && target.slot !== undefined;
}

/** Adds the default `keepResultMs`. An invalid message is returned unchanged, so that validation can report it. */
function keepingResult(message: NewMessage): NewMessage {
  if (typeof message === "string" || isBytes(message)) {
    return { body: message, keepResultMs: CALL_KEEP_MS };
  }
  if (!isRecord(message) || isPromiseLike(message)) return message;
  const keepResultMs = message.keepResultMs ?? CALL_KEEP_MS;
  if (!isReceived(message)) return { ...message, keepResultMs };
  return { ...forwardedMessage(message), keepResultMs };
}

function resultOf<Result>(messageId: string, response: ResultResponse): JobResult<Result> {
  const { result, progress, failure, children } = response;
  const text = result.case === "text" ? result.value : undefined;
  return {
    messageId,
    status: knownOutcome(response.status, STATUSES),
    data: text === undefined ? undefined : parsedIfJson<Result>(text),
    text,
    // The bytes are copied, because the response may be shared with other callers.
    body: result.case === "data" ? new Uint8Array(result.value) : new TextEncoder().encode(text),
    progress,
    lastError: failure,
    ...(children && { children: childCountsOf(children) }),
  };
}

function parsedIfJson<Result>(text: string): Result | undefined {
  try {
    return JSON.parse(text);
  } catch {
    // A worker in another language may store any text, which the caller reads as `text`.
    return undefined;
  }
}

function withMessageId(error: KQueueyError, messageId: string): KQueueyError {
  const details = { messageId, ...error.details };
  return new KQueueyError(error.code, error.message, { details, cause: error });
}

function keepMsOf(message: NewMessage): number {
  if (typeof message === "string" || isBytes(message)) return CALL_KEEP_MS;
  return Number(message.keepResultMs ?? CALL_KEEP_MS);
}

/** Whether a message can be a duplicate only because of its slot. */
function hasSlotWithoutKey(message: NewMessage): boolean {
  if (typeof message === "string" || isBytes(message)) return false;
  const { slot, key } = isReceived(message) ? forwardedMessage(message) : message;
  return slot !== undefined && (key ?? undefined) === undefined;
}

function resultExpired(messageId: string): KQueueyError {
  const text = `message ${messageId} has ended and may have succeeded, but its result is no longer kept: unless the queue was purged, set a longer keepResultMs on its first send`;
  return new KQueueyError("RESULT_EXPIRED", text, { details: { messageId, status: "unknown" } });
}

function resultOmitted(messageId: string, lastError: string): KQueueyError {
  const text = `message ${messageId} has succeeded, but its result could not be stored: ${lastError}`;
  return new KQueueyError("RESULT_EXPIRED", text, {
    details: { messageId, status: "done", lastError },
  });
}

function jobFailed(
  messageId: string,
  status: keyof typeof FAILURES,
  lastError: string | undefined,
): KQueueyError {
  const why = lastError === undefined ? "" : `; the last failure was: ${lastError}`;
  const details = { messageId, status, ...(lastError === undefined ? {} : { lastError }) };
  return new KQueueyError("JOB_FAILED", `message ${messageId} ${FAILURES[status]}${why}`, {
    details,
  });
}
