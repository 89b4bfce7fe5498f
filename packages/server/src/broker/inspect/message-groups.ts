/** Lists the backlog of a queue's message groups by name, summed over its partitions. */

import { type GroupBacklog, LISTED_GROUPS_MAX } from "@kqueuey/queue";
import { BACKLOG_KEYS_MAX } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { type Holder, holdersOf } from "../calls/holders.ts";
import { inspect, type QueueCall, unexpectedResponse } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { MessageGroup, MessageGroupList } from "../inspect-api.ts";
import { keyOf } from "../messages/fifo-messages.ts";

const LIMITS: Readonly<Record<string, MessageGroup["limitedBy"]>> = {
  "group-paused": "pause",
  "group-held": "hold",
  "group-rate": "rate",
  "group-in-flight": "in_flight",
};

/** The sections of a listing, in their order. A leader knows a paused or limited group as `parked`. */
const RANKS = { paused: 0, held: 1, parked: 2, other: 3 } as const;

/** What determines the position of a group in a listing. */
interface Position extends Pick<MessageGroup, "groupId" | "messages"> {
  readonly rank: number;
}

/** The backlog of a group in one partition, with the cluster time of that partition. */
type Part = GroupBacklog & { readonly nowMs: number | undefined };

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
      const { directory } = this.#calls;
      const { jobs } = await directory.attributesAtLeader(queue, location, context.signal);
      const paused = new Set(jobs?.pausedGroups?.map(({ group }) => group));
      const limits = new Map(jobs?.groupOverrides?.map(({ group, limit }) => [group, limit]));
      const found =
        groupId === ""
          ? await this.#candidates(call, [...paused, ...limits.keys()])
          : { ids: [groupId], hasMore: false };
      // A group can have messages in a partition that has not named it, so every partition is asked again.
      const partitions = await Promise.all(
        holdersOf(location).map((holder) => this.#backlogs(call, holder, found.ids)),
      );
      const groups = found.ids
        .map((id, at) => {
          const parts = partitions.flatMap((backlogs) => backlogs[at] ?? []);
          return sumOf({ groupId: id, isPaused: paused.has(id), limit: limits.get(id) }, parts);
        })
        .filter((group) => group.messages > 0 || positionOf(group).rank !== RANKS.other)
        .sort((a, b) => byPosition(positionOf(a), positionOf(b)));
      const hasMore = found.hasMore || groups.length > LISTED_GROUPS_MAX;
      return { groups: groups.slice(0, LISTED_GROUPS_MAX), hasMore };
    });
  }

  /** Returns the ids of the groups that the attributes name, and of those that the partitions put first. */
  async #candidates(
    { context, queue, location }: QueueCall,
    named: readonly string[],
  ): Promise<{ readonly ids: readonly string[]; readonly hasMore: boolean }> {
    const responses = await Promise.all(
      holdersOf(location).map(async ({ group, queueId }) => {
        const query = { kind: "largestGroups", queueId } as const;
        const response = await inspect(this.#calls, context, { group }, query);
        if (response.kind !== "largestGroups") throw unexpectedResponse(response, queue);
        return response;
      }),
    );
    const positions = new Map<string, Position>();
    for (const { groupId, messages, standing } of responses.flatMap(({ groups }) => groups)) {
      const known = positions.get(groupId);
      const rank = Math.min(RANKS[standing ?? "other"], known?.rank ?? RANKS.other);
      positions.set(groupId, { groupId, rank, messages: messages + (known?.messages ?? 0) });
    }
    for (const groupId of named) positions.delete(groupId);
    const first = [...positions.values()].sort(byPosition).slice(0, LISTED_GROUPS_MAX);
    return {
      ids: [...new Set(named), ...first.map(({ groupId }) => groupId)],
      hasMore: positions.size > LISTED_GROUPS_MAX || responses.some(({ hasMore }) => hasMore),
    };
  }

  async #backlogs(
    { context, queue }: QueueCall,
    { group, queueId }: Holder,
    ids: readonly string[],
  ): Promise<readonly Part[]> {
    const parts: Part[] = [];
    for (let from = 0; from < ids.length; from += BACKLOG_KEYS_MAX) {
      const keys = ids.slice(from, from + BACKLOG_KEYS_MAX).map(keyOf);
      const query = { kind: "groupBacklogs", queueId, keys } as const;
      const response = await inspect(this.#calls, context, { group }, query);
      if (response.kind !== "groupBacklogs") throw unexpectedResponse(response, queue);
      const nowMs = this.#calls.engine.clusterNow(group, this.#calls.host.monotonicMs());
      parts.push(...response.groups.map((backlog) => ({ nowMs, ...backlog })));
    }
    return parts;
  }
}

function sumOf(
  settings: Pick<MessageGroup, "groupId" | "isPaused" | "limit">,
  parts: readonly Part[],
): MessageGroup {
  const { restriction, nowMs } = parts.find((part) => part.restriction !== undefined) ?? {};
  const untilMs = settings.isPaused ? undefined : restriction?.untilMs;
  return {
    messages: parts.reduce((sum, { messages }) => sum + messages, 0),
    inFlight: parts.reduce((sum, { inFlight }) => sum + inFlight, 0),
    limitedBy: settings.isPaused ? "pause" : restriction && LIMITS[restriction.reason],
    remainingMs:
      untilMs === undefined || nowMs === undefined ? undefined : Math.max(0, untilMs - nowMs),
    ...settings,
  };
}

function positionOf({ groupId, messages, limitedBy, limit }: MessageGroup): Position {
  if (limitedBy === "pause") return { groupId, messages, rank: RANKS.paused };
  if (limitedBy === "hold") return { groupId, messages, rank: RANKS.held };
  return {
    groupId,
    messages,
    rank: (limitedBy ?? limit) === undefined ? RANKS.other : RANKS.parked,
  };
}

function byPosition(a: Position, b: Position): number {
  return a.rank - b.rank || b.messages - a.messages || (a.groupId < b.groupId ? -1 : 1);
}
