/**
 * Streams the statistics of the queues that are currently scrolled into view in the queue list. The node does the
 * searching and sorting.
 */
import type { ListQueueStatsResponse, QueueStats } from "@kqueuey/contract";
import { useCallback, useRef } from "react";
import { inspectApi, NO_TIMEOUT } from "../../api/clients.ts";
import { type Live, useStream } from "../../api/live.ts";
import { recordSample } from "../../stats/samples.ts";
import { createStore } from "../../store.ts";
import type { RowWindow } from "./row-window.ts";

/** The columns that the list can be sorted by. */
export type Sort = "name" | "available" | "in_flight" | "delayed" | "oldest" | "sent" | "received";

/** The user's search text and sort order. */
export interface View {
  readonly search: string;
  readonly sort: Sort;
  readonly descending: boolean;
}

/** Global state, so that the search and sort order survive a visit to a queue's page. */
export const view = createStore<View>({ search: "", sort: "name", descending: false });

/** The loaded part of the queue list. */
export interface QueueList {
  /** The number of queues that match the search. */
  readonly found: number;
  /** Rows by index. A row that was scrolled out of view keeps its old values until it is loaded again. */
  readonly rows: ReadonlyMap<number, QueueStats>;
}

/** Subscribes to the rows in the given window. */
export function useQueueList(order: View, { first, count }: RowWindow): Live<QueueList> {
  const cache = useRef({ order, rows: new Map<number, QueueStats>() });
  const watch = useCallback(
    (signal: AbortSignal): AsyncIterable<ListQueueStatsResponse> => {
      // The row of a queue with `attempts` shows its dead letters.
      const request = {
        ...order,
        search: order.search.trim(),
        omitManaged: true,
        offset: first,
        limit: count,
      };
      return inspectApi.watchQueueStats(request, { signal, ...NO_TIMEOUT });
    },
    [order, first, count],
  );
  const read = useCallback(
    ({ queues, found }: ListQueueStatsResponse): QueueList => {
      // Cached rows are dropped when the search or sort order changes, because their indexes no longer apply.
      const rows = new Map(cache.current.order === order ? cache.current.rows : []);
      cache.current = { order, rows };
      const atMs = Date.now();
      for (const [index, queue] of queues.entries()) {
        rows.set(first + index, queue);
        recordSample(queue, atMs);
      }
      return { found, rows };
    },
    [order, first],
  );
  return useStream(watch, read);
}
