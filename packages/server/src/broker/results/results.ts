/**
 * Implements `getResult`, a long poll for one or more messages. Each message has its own wait at the leader of its
 * Raft group, which counts against the limit there. The call returns what the first waits have found and cancels the
 * others, so neither a slow job nor an unavailable partition delays a result.
 */

import { must } from "@kqueuey/base";
import { describeOutOfRange, JOB_LIMITS, KQueueyError } from "@kqueuey/contract";
import { PARTIAL_SEARCH, type ResultView } from "@kqueuey/queue";
import { mayHaveReturned } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { withChildSignal } from "../call-signal.ts";
import { callEngine, queueNotFound, unexpectedReply } from "../calls/engine-call.ts";
import { findMessage, parseMessageId, type QueueCall } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { JobResult, ResultQuery } from "../job-api.ts";
import { withPending } from "../messages/child-counts.ts";
import { senderOf } from "../messages/ownership.ts";
import { findIdOfSlot } from "./slot-lookup.ts";

interface Sought {
  readonly messageId: string;
  readonly id: Uint8Array;
}

const UNKNOWN: Omit<JobResult, "messageId"> = {
  status: "unknown",
  result: undefined,
  progress: undefined,
  failure: undefined,
};

/** Waits up to `waitMs` for any of the messages to end, and returns the status of at least one of them. */
export async function readResults(
  calls: QueueCalls,
  context: CallContext,
  queue: string,
  query: ResultQuery,
): Promise<readonly JobResult[]> {
  const messages = query.messageIds.map((text) => ({ messageId: text, id: parseMessageId(text) }));
  const problem = describeOutOfRange("wait_ms", query.waitMs, JOB_LIMITS.resultWaitMs);
  if (problem !== undefined) throw new KQueueyError("INVALID_ARGUMENT", problem);
  return calls.onQueue(context, queue, (location) =>
    withChildSignal(context.signal, (signal) => {
      const call = { context: { ...context, signal }, queue, location };
      if (query.slot !== undefined) return lookUpSlot(calls, call, query, query.slot);
      if (messages.length > 1) return lookUpBatch(calls, call, query, messages);
      return Promise.all(messages.map((message) => lookUp(calls, call, query, message)));
    }),
  );
}

async function lookUpSlot(
  calls: QueueCalls,
  call: QueueCall,
  query: ResultQuery,
  slot: string,
): Promise<JobResult[]> {
  const messageId = await findIdOfSlot(calls, call, slot);
  if (messageId === undefined) return [{ messageId: "", ...UNKNOWN }];
  return [await lookUp(calls, call, query, { messageId, id: parseMessageId(messageId) })];
}

async function lookUpBatch(
  calls: QueueCalls,
  call: QueueCall,
  query: ResultQuery,
  messages: readonly Sought[],
): Promise<JobResult[]> {
  const reply = await callEngine(calls.engine, call.location.group, {
    kind: "results",
    queueId: call.location.queueId,
    ids: messages.map(({ id }) => id),
    waitMs: query.waitMs,
    caller: call.context.signal,
  });
  if (reply.kind !== "results") throw unexpectedReply(reply);
  return firstResults(
    reply.found.map(({ index, result }) =>
      toJobResult(calls, call, query, { result, ...must(messages[index], "a requested id") }),
    ),
  );
}

async function lookUp(
  calls: QueueCalls,
  call: QueueCall,
  query: ResultQuery,
  message: Sought,
): Promise<JobResult> {
  const result = await readResultView(calls, call, message.id, query.waitMs);
  return toJobResult(calls, call, query, { result, ...message });
}

/** Asks the leader for the status of one message, which may be in any partition of the queue. */
export async function readResultView(
  { engine }: QueueCalls,
  { context, queue, location }: QueueCall,
  id: Uint8Array,
  waitMs = 0,
): Promise<ResultView> {
  const { group, queueId } = location;
  const request = { kind: "result", queueId, id, waitMs, caller: context.signal } as const;
  const reply = await callEngine(engine, group, request);
  if (reply.kind !== "result") throw unexpectedReply(reply);
  if (reply.result === undefined) throw queueNotFound(queue);
  return reply.result;
}

async function toJobResult(
  calls: QueueCalls,
  call: QueueCall,
  { checkSender }: ResultQuery,
  { messageId, id, result }: Sought & { readonly result: ResultView | undefined },
): Promise<JobResult> {
  const { context, queue, location } = call;
  if (result === undefined) throw queueNotFound(queue);
  const { status, value, progress, failure, owner, keepsResult, children } = result;
  // The message may be in a partition that this node does not know yet.
  if (mayHaveReturned(result) && location.partitions === undefined)
    await calls.confirmPartitions(context, queue, location);
  if (checkSender !== undefined && status !== "unknown") {
    if (keepsResult) checkSender(owner);
    else {
      const { response, isPartial } = await findMessage(calls, call, id);
      if (isPartial === true) return { messageId, ...UNKNOWN, failure: PARTIAL_SEARCH };
      const { message } = response;
      // The message has just ended, and keeps no result.
      if (message === undefined) return { messageId, ...UNKNOWN };
      checkSender(senderOf(message));
    }
  }
  return {
    messageId,
    status,
    result: value.length === 0 ? undefined : value,
    progress: progress === "" ? undefined : progress,
    failure: failure === "" ? undefined : failure,
    ...(children !== undefined && { children: withPending(children) }),
  };
}

/** Collects the lookups that end together with the first one. Rejects if all of those fail. */
function firstResults(lookups: readonly Promise<JobResult>[]): Promise<JobResult[]> {
  return new Promise((resolve, reject) => {
    const results: JobResult[] = [];
    let firstError: unknown;
    let ended = 0;
    const respond = (): void => {
      if (results.length > 0) resolve([...results]);
      else reject(firstError);
    };
    const onEnd = (): void => {
      ended += 1;
      if (ended === lookups.length) respond();
      // One run of the engine ends many lookups, whose promise callbacks all run before the next tick.
      else if (ended === 1) process.nextTick(respond);
    };
    const onResult = (found: JobResult): void => {
      results.push(found);
      onEnd();
    };
    const onError = (error: unknown): void => {
      firstError ??= error;
      onEnd();
    };
    for (const lookup of lookups) lookup.then(onResult, onError);
  });
}
