/** Polls the workers of some queues. */
import type { ListWorkersResponse } from "@kqueuey/contract";
import { useCallback, useRef } from "react";
import { inspectApi } from "./clients.ts";
import { usePolling } from "./live.ts";
import { type Problem, problemOf } from "./problem.ts";

/** The workers of one queue, or the reason why they could not be listed. */
export interface WorkerList {
  readonly value?: ListWorkersResponse;
  readonly problem?: Problem;
}

/** The lists of workers by queue. */
export type WorkerLists = ReadonlyMap<string, WorkerList>;

/** Lists one queue at a time. A change of `queues` takes effect in the next round, or at once if there were none. */
export function useWorkerLists(queues: readonly string[], everyMs: number): WorkerLists {
  const wanted = useRef(queues);
  wanted.current = queues;
  const previous = useRef<WorkerLists>(new Map());
  const isIdle = queues.length === 0;
  const load = useCallback(
    async (signal: AbortSignal) => {
      const lists = new Map<string, WorkerList>();
      for (const queue of isIdle ? [] : wanted.current) {
        const last = previous.current.get(queue);
        // Every refusal is audited, so a refused call is not repeated.
        lists.set(queue, last?.problem?.kind === "denied" ? last : await list(queue, signal));
      }
      previous.current = lists;
      return lists;
    },
    [isIdle],
  );
  return usePolling(load, everyMs).value ?? new Map();
}

function list(queue: string, signal: AbortSignal): Promise<WorkerList> {
  return inspectApi.listWorkers({ queue }, { signal }).then(
    (value) => ({ value }),
    (error: unknown) => ({ problem: problemOf(error) }),
  );
}
