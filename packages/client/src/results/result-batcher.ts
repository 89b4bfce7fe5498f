/**
 * Combines the polls for results that start in the same event-loop iteration into shared requests.
 *
 * A node responds as soon as it has the first results, and the batcher repeats the other polls in smaller batches. If
 * jobs end one at a time, a poll is therefore part of at most three requests. A shared request is retried whole,
 * with backoff. If a partition is unavailable, or a caller leaves or times out, it is divided in the same way.
 * After any other error each poll continues alone, so that its error is its own.
 */
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  GetResultRequestSchema,
  type GetResultResponse,
  GetResultResponseSchema,
  JOB_LIMITS,
  KQueueyError,
  METHOD,
  type MessageResult,
} from "@kqueuey/contract";
import { whenAborted } from "../async/abort-listeners.ts";
import type { RpcClient } from "../rpc/rpc-client.ts";

/** A batch is split into up to this many parts when few of its jobs have ended together. */
const SPLIT_FACTOR = 8;
/** Quick retries would take the time that an overloaded node needs for the jobs themselves. */
const REFUSAL_PAUSE_MS = 1_000;

/** One caller's request for the status of a message. The times are monotonic. */
export interface ResultPoll {
  readonly messageId: string;
  /** Until when the node may wait for the message to end. It is undefined for a short poll. */
  readonly waitEndsMs: number | undefined;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
}

/** What a node reports about one message. */
export type ResultResponse = GetResultResponse | MessageResult;

/** A request without a deadline has the client's default timeout, which starts when the request gets its permit. */
interface RequestLimits extends Pick<ResultPoll, "waitEndsMs" | "signal"> {
  readonly deadlineMs: number | undefined;
}

interface Entry {
  readonly poll: ResultPoll;
  readonly resolve: (response: ResultResponse | Promise<ResultResponse>) => void;
  readonly reject: (error: unknown) => void;
}

/** Makes the requests for the results of one queue. */
export class ResultBatcher {
  readonly #queue: string;
  readonly #rpc: RpcClient;
  #waiting: Entry[] = [];

  constructor(queue: string, rpc: RpcClient) {
    this.#queue = queue;
    this.#rpc = rpc;
  }

  /** Makes a poll, in one request with the others that start now. */
  add(poll: ResultPoll): Promise<ResultResponse> {
    return new Promise((resolve, reject) => {
      if (this.#waiting.push({ poll, resolve, reject }) === 1) process.nextTick(this.#flush);
    });
  }

  /** Makes a poll in a request of its own. */
  sendAlone(poll: RequestLimits & Pick<ResultPoll, "messageId">): Promise<ResultResponse> {
    return this.#request({ messageId: poll.messageId }, poll);
  }

  /** Asks, without waiting, which message a slot selects and what its status is. */
  lookUpSlot(slot: string, limits: Omit<RequestLimits, "waitEndsMs">): Promise<GetResultResponse> {
    return this.#request({ slot }, { waitEndsMs: undefined, ...limits });
  }

  readonly #flush = (): void => {
    const long: Entry[] = [];
    const short: Entry[] = [];
    for (const entry of this.#waiting)
      (entry.poll.waitEndsMs === undefined ? short : long).push(entry);
    this.#waiting = [];
    this.#send(long, JOB_LIMITS.resultsPerCall.max);
    this.#send(short, JOB_LIMITS.resultsPerCall.max);
  };

  #send(entries: readonly Entry[], batchSize: number): void {
    for (let start = 0; start < entries.length; start += batchSize) {
      const batch = entries.slice(start, start + batchSize);
      if (batch.length > 1 && !batch.some(({ poll }) => poll.signal?.aborted))
        void this.#sendShared(batch);
      else for (const { poll, resolve } of batch) resolve(this.sendAlone(poll));
    }
  }

  async #sendShared(batch: readonly Entry[]): Promise<void> {
    const polls = batch.map(({ poll }) => poll);
    const stop = polls.some(({ signal }) => signal) ? new AbortController() : undefined;
    const listeners = polls.map(({ signal }) => whenAborted(signal, () => stop?.abort()));
    const messageIds = [...new Set(polls.map(({ messageId }) => messageId))];
    const waitEndsMs = earliest(polls.map((poll) => poll.waitEndsMs));
    const deadlineMs = earliest(polls.map((poll) => poll.deadlineMs));
    try {
      const limits = { waitEndsMs, deadlineMs, signal: stop?.signal };
      this.#onResponse(batch, await this.#request({ messageIds }, limits));
    } catch (error) {
      this.#onFailure(batch, error);
    } finally {
      for (const remove of listeners) remove();
    }
  }

  #onResponse(batch: readonly Entry[], { results }: GetResultResponse): void {
    const nowMs = this.#rpc.timers.nowMs();
    const byId = new Map(results.map((result) => [result.messageId, result]));
    const remaining: Entry[] = [];
    for (const entry of batch) {
      const { messageId, waitEndsMs = nowMs } = entry.poll;
      const result = byId.get(messageId);
      // The request may have ended with the shorter wait of another poll.
      if (result === undefined || (isPending(result.status) && nowMs < waitEndsMs))
        remaining.push(entry);
      else entry.resolve(result);
    }
    const ended = batch.length - remaining.length;
    this.#send(remaining, Math.max(ended, Math.ceil(batch.length / SPLIT_FACTOR)));
  }

  #onFailure(batch: readonly Entry[], error: unknown): void {
    // A timer may fire up to a millisecond early.
    const dueMs = this.#rpc.timers.nowMs() + 1;
    const mayBeTimeout =
      KQueueyError.is(error) && (error.retryable || error.code === "DEADLINE_EXCEEDED");
    const remaining: Entry[] = [];
    for (const entry of batch) {
      if (mayBeTimeout && entry.poll.deadlineMs <= dueMs) entry.reject(error);
      else remaining.push(entry);
    }
    const isTransient = mayBeTimeout || batch.some(({ poll }) => poll.signal?.aborted);
    this.#send(remaining, isTransient ? Math.ceil(batch.length / SPLIT_FACTOR) : 1);
  }

  #request(
    ids:
      | { readonly messageId: string }
      | { readonly messageIds: string[] }
      | { readonly slot: string },
    { waitEndsMs, deadlineMs, signal }: RequestLimits,
  ): Promise<GetResultResponse> {
    const { timers } = this.#rpc;
    const queue = this.#queue;
    const isShared = "messageIds" in ids;
    const isLongPoll = waitEndsMs !== undefined;
    const timeUntil = (endsMs: number): number => Math.max(0, Math.ceil(endsMs - timers.nowMs()));
    const waitLeft = (): number =>
      isLongPoll ? Math.min(JOB_LIMITS.resultWaitMs.max, timeUntil(waitEndsMs)) : 0;
    return this.#rpc.call(
      {
        method: METHOD.getResult,
        queue,
        mutates: false,
        isLongPoll,
        hasPermit: isLongPoll,
        spansPartitions: isShared,
        refusalPauseMs: REFUSAL_PAUSE_MS,
        permitTimeoutMs: this.#rpc.timeoutMs,
        write: (writer) => {
          const request = create(GetResultRequestSchema, { queue, waitMs: waitLeft(), ...ids });
          writer.raw(toBinary(GetResultRequestSchema, request));
        },
        read: (bytes, start) => fromBinary(GetResultResponseSchema, bytes.subarray(start)),
      },
      {
        signal,
        timeoutMs: deadlineMs === undefined ? undefined : Math.max(1, timeUntil(deadlineMs)),
      },
    );
  }
}

/** Whether a message with this status has yet to end. */
export function isPending(status: string): status is "waiting" | "running" {
  return status === "waiting" || status === "running";
}

function earliest(times: readonly (number | undefined)[]): number | undefined {
  const defined = times.filter((time) => time !== undefined);
  return defined.length === 0 ? undefined : Math.min(...defined);
}
