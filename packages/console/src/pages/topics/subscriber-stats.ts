/** Streams the statistics of a topic's subscribed queues, which hold the copies that their workers have failed on. */
import type { Amount } from "@kqueuey/client/shared";
import {
  type ListQueueStatsResponse,
  type QueueStats,
  RELAXED_LIMITS,
  type Subscription,
} from "@kqueuey/contract";
import { useCallback } from "react";
import { inspectApi, NO_TIMEOUT } from "../../api/clients.ts";
import { useStream } from "../../api/live.ts";
import { ownDeadLettersOf } from "../../stats/dead-letter-counts.ts";

/** The number of dead letters of each subscribed queue that the access key may see, by name. */
export type SubscriberStats = ReadonlyMap<string, Amount>;

const QUEUES_MAX = RELAXED_LIMITS.listLimit.max;

/** Returns the statistics of the first `QUEUES_MAX` subscribed queues, or undefined while there are none. */
export function useSubscriberStats(
  subscriptions: readonly Subscription[],
): SubscriberStats | undefined {
  // Each poll of the topic returns a new list, but the stream must restart only when the names change.
  const names = subscriptions
    .slice(0, QUEUES_MAX)
    .map(({ queue }) => queue)
    .join(" ");
  const watch = useCallback(
    async function* (signal: AbortSignal) {
      if (names === "") return;
      yield* inspectApi.watchQueueStats(
        { queues: names.split(" "), limit: QUEUES_MAX },
        { signal, ...NO_TIMEOUT },
      );
    },
    [names],
  );
  const { value } = useStream(watch, queuesOf);
  if (names === "" || value === undefined) return undefined;
  return new Map(value.map((stats) => [stats.queue, ownDeadLettersOf(stats)]));
}

function queuesOf({ queues }: ListQueueStatsResponse): readonly QueueStats[] {
  return queues;
}
