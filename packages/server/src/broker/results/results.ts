/** Implements `getResult`, a long poll that waits at the leader of the message's Raft group. */
import { describeOutOfRange, JOB_LIMITS, KQueueyError } from "@kqueuey/contract";
import { mayHaveReturned } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { callEngine, queueNotFound, unexpectedReply } from "../calls/engine-call.ts";
import { findMessage, parseMessageId } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { JobApi, JobResult } from "../job-api.ts";
import { senderOf } from "../messages/ownership.ts";

const UNKNOWN: JobResult = {
  status: "unknown",
  result: undefined,
  progress: undefined,
  failure: undefined,
};

/** Returns the status of a message, after waiting up to `waitMs` for it to end. */
export async function readResult(
  calls: QueueCalls,
  context: CallContext,
  queue: string,
  { messageId, waitMs, checkSender }: Parameters<JobApi["getResult"]>[2],
): Promise<JobResult> {
  const id = parseMessageId(messageId);
  const problem = describeOutOfRange("wait_ms", waitMs, JOB_LIMITS.resultWaitMs);
  if (problem !== undefined) throw new KQueueyError("INVALID_ARGUMENT", problem);
  return calls.onQueue(context, queue, async (location) => {
    const { group, queueId } = location;
    const reply = await callEngine(calls.engine, group, {
      kind: "result",
      queueId,
      id,
      waitMs,
      caller: context.signal,
    });
    if (reply.kind !== "result") throw unexpectedReply(reply);
    if (reply.result === undefined) throw queueNotFound(queue);
    const { status, value, progress, failure, owner, keepsResult } = reply.result;
    // The message may be in a partition that this node does not know yet.
    if (mayHaveReturned(reply.result) && location.partitions === undefined)
      await calls.confirmPartitions(context, queue, location);
    if (checkSender !== undefined) {
      if (status === "unknown") return UNKNOWN;
      if (keepsResult) checkSender(owner);
      else {
        const { message } = (await findMessage(calls, { context, queue, location }, id)).response;
        // The message has just ended, and keeps no result.
        if (message === undefined) return UNKNOWN;
        checkSender(senderOf(message));
      }
    }
    return {
      status,
      result: value.length === 0 ? undefined : value,
      progress: progress === "" ? undefined : progress,
      failure: failure === "" ? undefined : failure,
    };
  });
}
