/** Polls the workers of some queues, and the messages that their diagnoses need. */
import {
  type DiagnosedMessage,
  type ListWorkersResponse,
  peeksForDiagnosis,
  type QueueStats,
} from "@kqueuey/contract";
import { useCallback, useRef } from "react";
import { inspectApi } from "./clients.ts";
import { usePolling } from "./live.ts";
import { type Problem, problemOf } from "./problem.ts";

/** The workers of one queue, or the reason why they could not be listed. */
export interface WorkerList {
  readonly value?: ListWorkersResponse;
  readonly problem?: Problem;
  /** The result of the last peeks, and the states that they selected. */
  readonly peeked?: {
    readonly states: string;
    readonly atMs: number;
    readonly messages: readonly DiagnosedMessage[];
  };
}

/** Every peek is audited, so the same peeks are repeated only after this time. */
const PEEK_EVERY_MS = 60_000;

/** The lists of workers by queue. */
export type WorkerLists = ReadonlyMap<string, WorkerList>;

/**
 * Lists one queue at a time, and peeks at those that have statistics in `diagnosed`. A change of `queues` takes effect
 * in the next round, or at once if there were none.
 */
export function useWorkerLists(
  queues: readonly string[],
  everyMs: number,
  diagnosed: readonly QueueStats[] = [],
): WorkerLists {
  const wanted = useRef({ queues, diagnosed });
  wanted.current = { queues, diagnosed };
  const previous = useRef<WorkerLists>(new Map());
  const isIdle = queues.length === 0;
  const load = useCallback(
    async (signal: AbortSignal) => {
      const lists = new Map<string, WorkerList>();
      for (const queue of isIdle ? [] : wanted.current.queues) {
        const last = previous.current.get(queue);
        // Every refusal is audited, so a refused call is not repeated.
        const listed = last?.problem?.kind === "denied" ? last : await list(queue, signal);
        const stats = wanted.current.diagnosed.find((each) => each.queue === queue);
        const peeked = listed.value && stats && (await peek(stats, last?.peeked, signal));
        lists.set(queue, { ...listed, ...(peeked && { peeked }) });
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

async function peek(
  stats: QueueStats,
  last: WorkerList["peeked"],
  signal: AbortSignal,
): Promise<WorkerList["peeked"]> {
  const peeks = peeksForDiagnosis(stats);
  const [states, atMs] = [peeks.map(({ state }) => state).join(), performance.now()];
  if (states === "" || (states === last?.states && atMs < last.atMs + PEEK_EVERY_MS)) return last;
  const pages = await Promise.all(
    peeks.map((each) => inspectApi.peekMessages({ queue: stats.queue, ...each }, { signal })),
  ).catch(() => undefined);
  if (pages === undefined) return last;
  const messages = pages.flatMap((page) => page.messages);
  return { states, atMs, messages: messages.map((each) => ({ id: each.messageId, ...each })) };
}
