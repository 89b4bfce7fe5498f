/** Lists the backlog of a queue's message groups by name, summed over its partitions. */

import { type GroupBacklog, LISTED_GROUPS_MAX } from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import { holdersOf } from "../calls/holders.ts";
import { inspect, type QueueCall, unexpectedResponse } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { MessageGroup, MessageGroupList } from "../inspect-api.ts";
import { keyOf } from "../messages/fifo-messages.ts";

const LIMITS: Readonly<Record<string, MessageGroup["limitedBy"]>> = {
  "group-rate": "rate",
  "group-in-flight": "in_flight",
  "group-held": "hold",
};

/** Serves the broker's call for message groups. */
export class MessageGroups {
  readonly #calls: QueueCalls;

  constructor(calls: QueueCalls) {
    this.#calls = calls;
  }

  async listMessageGroups(
    context: CallContext,
    queue: string,
    groupId: string,
  ): Promise<MessageGroupList> {
    return this.#calls.onQueue(context, queue, async (location) => {
      if (location.partitions !== undefined)
        await this.#calls.confirmLocation(context, queue, location);
      const call = { context, queue, location };
      const { ids, hasMore } =
        groupId === "" ? await this.#largest(call) : { ids: [groupId], hasMore: false };
      // A group can have messages in a partition where it is not among the largest, so every partition is asked again.
      const groups = ids.length === 0 ? [] : await this.#backlogs(call, ids);
      return { groups: groups.filter(({ messages }) => messages > 0).sort(bySize), hasMore };
    });
  }

  async #largest({
    context,
    queue,
    location,
  }: QueueCall): Promise<{ readonly ids: readonly string[]; readonly hasMore: boolean }> {
    const responses = await Promise.all(
      holdersOf(location).map(async ({ group, queueId }) => {
        const response = await inspect(
          this.#calls,
          context,
          { group },
          { kind: "largestGroups", queueId },
        );
        if (response.kind !== "largestGroups") throw unexpectedResponse(response, queue);
        return response;
      }),
    );
    const sizes = new Map<string, number>();
    for (const { groupId, messages } of responses.flatMap(({ groups }) => groups))
      sizes.set(groupId, (sizes.get(groupId) ?? 0) + messages);
    const sorted = [...sizes].map(([groupId, messages]) => ({ groupId, messages })).sort(bySize);
    return {
      ids: sorted.slice(0, LISTED_GROUPS_MAX).map(({ groupId }) => groupId),
      hasMore: sorted.length > LISTED_GROUPS_MAX || responses.some(({ hasMore }) => hasMore),
    };
  }

  async #backlogs(
    { context, queue, location }: QueueCall,
    ids: readonly string[],
  ): Promise<readonly MessageGroup[]> {
    const keys = ids.map(keyOf);
    const partitions = await Promise.all(
      holdersOf(location).map(async ({ group, queueId }) => {
        const response = await inspect(
          this.#calls,
          context,
          { group },
          { kind: "groupBacklogs", queueId, keys },
        );
        if (response.kind !== "groupBacklogs") throw unexpectedResponse(response, queue);
        const nowMs = this.#calls.engine.clusterNow(group, this.#calls.host.monotonicMs());
        return response.groups.map((backlog) => ({ nowMs, ...backlog }));
      }),
    );
    return ids.map((id, at) =>
      sumOf(
        id,
        partitions.flatMap((groups) => groups[at] ?? []),
      ),
    );
  }
}

function sumOf(
  groupId: string,
  parts: readonly (GroupBacklog & { readonly nowMs: number | undefined })[],
): MessageGroup {
  const { restriction, nowMs } = parts.find((part) => part.restriction !== undefined) ?? {};
  const untilMs = restriction?.untilMs;
  return {
    groupId,
    messages: parts.reduce((sum, { messages }) => sum + messages, 0),
    inFlight: parts.reduce((sum, { inFlight }) => sum + inFlight, 0),
    limitedBy: restriction && LIMITS[restriction.reason],
    remainingMs:
      untilMs === undefined || nowMs === undefined ? undefined : Math.max(0, untilMs - nowMs),
  };
}

type Sized = Pick<MessageGroup, "groupId" | "messages">;

function bySize(a: Sized, b: Sized): number {
  return b.messages - a.messages || (a.groupId < b.groupId ? -1 : 1);
}
