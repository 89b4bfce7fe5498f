/** Polls the cluster's verdict on the health of queues, and turns its findings into notices. */
import {
  escapeDisplayControls,
  type GetQueueHealthResponse,
  ownerOfManagedQueue,
  type QueueFinding,
} from "@kqueuey/contract";
import { useCallback } from "react";
import { inspectApi } from "../api/clients.ts";
import { type Live, usePolling } from "../api/live.ts";
import type { QueueTab } from "../routes.ts";
import { sentence } from "../text/format.ts";
import type { Finding } from "./findings.ts";

const EVERY_MS = 5_000;
/** The tabs that show the details of some kinds of finding. The others link to the statistics. */
const TABS: ReadonlyMap<string, QueueTab> = new Map([
  ["blocked", "messages"],
  ["stalled_parents", "messages"],
  ["dead_letters", "dead-letters"],
]);

/** Polls the verdict on one queue, or on all queues if `queue` is empty. A stale verdict is withheld. */
export function useQueueHealth(queue: string): Live<GetQueueHealthResponse> {
  const load = useCallback(
    (signal: AbortSignal) => inspectApi.getQueueHealth({ queue }, { signal }),
    [queue],
  );
  const health = usePolling(load, EVERY_MS, { hasFigures: false });
  return health.isStale ? { ...health, value: undefined } : health;
}

/** Returns the notices for the diagnoses and the warnings, in the cluster's order. */
export function queueNotices(findings: readonly QueueFinding[]): readonly Finding[] {
  return findings.flatMap(({ finding, cause, facts, isExpected }): readonly Finding[] => {
    if (finding === undefined || (cause === "" && finding.severity === "ok")) return [];
    const { subject, kind, what, next } = finding;
    const queue = ownerOfManagedQueue(subject) ?? subject;
    return [
      {
        severity: isExpected ? "info" : "warning",
        title: escapeDisplayControls(cause === "" ? what : `${subject}: ${cause}`),
        ...(facts !== "" && { facts: escapeDisplayControls(facts) }),
        advice: escapeDisplayControls(`Next: ${next}`),
        route: {
          page: "queue",
          queue,
          tab: TABS.get(kind) ?? "now",
          // A waiting parent counts as delayed.
          ...(kind === "stalled_parents" && { filters: { state: "delayed" } }),
        },
      },
    ];
  });
}

/** Returns the sentences that say which queues have no verdict, and why. */
export function unknownHealthOf({
  value,
  problem,
}: Pick<Live<GetQueueHealthResponse>, "value" | "problem">): readonly string[] {
  if (problem !== undefined) return [`The health of the queues is unknown. ${problem.message}`];
  return (value?.notes ?? [])
    .filter(({ kind }) => kind === "unknown")
    .map(({ what }) => sentence(what));
}
