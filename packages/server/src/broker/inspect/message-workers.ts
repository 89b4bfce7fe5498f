/** Adds to inspected messages the workers that hold them, and those on which their attempts have failed. */
import { KQueueyError } from "@kqueuey/contract";
import type { CallContext } from "../call-context.ts";
import { CallAborter } from "../call-signal.ts";
import type { Holder } from "../calls/holders.ts";
import { inspect } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { PeekedMessage } from "../inspect-api.ts";

/** The messages have already been read, so an unavailable partition only leaves its workers unknown. */
const LOOKUP_MS_MAX = 2_000;

type Message = Pick<PeekedMessage, "messageId" | "sequence" | "state" | "job" | "heldBy">;

/** Asks the leaders of `holders`, which name only the workers of those queues or partitions. */
export async function withWorkers<T extends Message>(
  calls: QueueCalls,
  context: CallContext,
  holders: readonly Holder[],
  messages: readonly T[],
): Promise<readonly (T & Message)[]> {
  const sought = messages.map(({ messageId, sequence, state, job }) => ({
    messageId,
    sequence: state === "in_flight" ? sequence : 0,
    failedAtMs: job?.attempts.map(({ failedAtMs }) => failedAtMs) ?? [],
  }));
  const hasWorkers = sought.some(({ sequence, failedAtMs }) => sequence + failedAtMs.length > 0);
  if (!hasWorkers) return messages;
  const signal = new CallAborter();
  calls.host.after(LOOKUP_MS_MAX, () => signal.abort());
  const lookups = holders.map(async ({ group, queueId }) => {
    const query = { kind: "messageWorkers", queueId, messages: sought } as const;
    try {
      const response = await inspect(calls, { ...context, signal }, { group }, query);
      return response.kind === "messageWorkers" ? response.messages : [];
    } catch (error) {
      if (!KQueueyError.is(error) || error.code === "INTERNAL") throw error;
      return [];
    }
  });
  const responses = await Promise.all(lookups);
  return messages.map((message, at) => {
    const found = responses.flatMap((response) => response[at] ?? []);
    const heldBy = found.find((each) => each.heldBy !== undefined)?.heldBy;
    const attempts = message.job?.attempts.map((attempt, position) => {
      const worker = found.map(({ failedOn }) => failedOn[position]).find(Boolean);
      return worker === undefined ? attempt : { ...attempt, worker };
    });
    return {
      ...message,
      ...(heldBy && { heldBy }),
      ...(attempts && { job: { ...message.job, attempts } }),
    };
  });
}
