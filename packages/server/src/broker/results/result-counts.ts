/**
 * Corrects the number of results in the description of a queue whose older partitions are draining. A retried dead
 * letter can end again in a newer partition, while the older one still has its first result.
 */
import type { JobCounts, Partition, StoredMessage } from "@kqueuey/queue";
import { RESULT_IDS_MAX } from "@kqueuey/replica";
import { inspect, type QueueCall, unexpectedResponse } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";

/** Returns the counts with one result per message. It examines at most `RESULT_IDS_MAX` retried dead letters. */
export async function withDistinctResults(
  calls: QueueCalls,
  { context, queue }: Pick<QueueCall, "context" | "queue">,
  partitions: readonly Partition[],
  counts: JobCounts | undefined,
): Promise<JobCounts | undefined> {
  const newer = partitions.filter(({ generation }) => generation !== partitions[0]?.generation);
  if (counts === undefined || counts.results < 2 || newer.length === 0) return counts;
  const list = async (holders: readonly Partition[], among: readonly StoredMessage[]) => {
    const lists = holders.map(async ({ group, queueId }) => {
      const response = await inspect(
        calls,
        context,
        { group },
        { kind: "results", queueId, among },
      );
      if (response.kind !== "results") throw unexpectedResponse(response, queue);
      return response.messages;
    });
    return (await Promise.all(lists)).flat();
  };
  const retried = distinct((await list(newer, [])).slice(0, RESULT_IDS_MAX));
  if (retried.length === 0) return counts;
  const kept = await list(partitions, retried);
  // The counts were read earlier, and may not include all of these results.
  return { ...counts, results: Math.max(1, counts.results - kept.length + distinct(kept).length) };
}

function distinct(messages: readonly StoredMessage[]): StoredMessage[] {
  return [...new Map(messages.map((each) => [`${each.queueId} ${each.sequence}`, each])).values()];
}
