/** Implements `getResult`, a long poll that waits at the leader of the message's Raft group. */
import { describeOutOfRange, JOB_LIMITS, KQueueyError } from "@kqueuey/contract";
import { mayHaveReturned } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { callEngine, queueNotFound, unexpectedReply } from "../engine-call.ts";
import type { JobResult } from "../job-api.ts";
import { parseMessageId } from "../message-finder.ts";
import type { QueueCalls } from "../queue-calls.ts";
import { requireJobsLevel } from "./job-level.ts";

/** Returns the status of a message, after waiting up to `waitMs` for it to end. */
export async function readResult(
  calls: QueueCalls,
  context: CallContext,
  queue: string,
  { messageId, waitMs }: { readonly messageId: string; readonly waitMs: number },
): Promise<JobResult> {
  await requireJobsLevel(calls.engine, "reading a message's result");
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
    const { status, value, progress, failure } = reply.result;
    // The message may be in a partition that this node does not know yet.
    if (mayHaveReturned(reply.result) && location.partitions === undefined)
      await calls.confirmPartitions(context, queue, location);
    return {
      status,
      result: value.length === 0 ? undefined : value,
      progress: progress === "" ? undefined : progress,
      failure: failure === "" ? undefined : failure,
    };
  });
}
