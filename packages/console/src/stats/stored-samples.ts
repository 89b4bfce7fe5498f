/** Loads the samples that the node took before the page was opened, so that a chart does not start empty. */
import { useCallback } from "react";
import { inspectApi } from "../api/clients.ts";
import { usePolling } from "../api/live.ts";
import { ALL_QUEUES, mergeSamples, type Point, samplesOf, storedPointsOf } from "./samples.ts";

/** This must be shorter than `SAMPLES_KEPT_MS`, so that the node's samples replace the live ones before those expire. */
const RELOAD_MS = 60_000;

/**
 * Returns the node's samples of a queue merged with the live ones. If the node returns none, the chart starts
 * when the page opens. The node reports zeros for the time before a queue existed, which `sinceMs` leaves out.
 */
export function useSamples(queue: string, sinceMs: bigint): readonly Point[] {
  const load = useCallback(
    async (signal: AbortSignal) => {
      const { samples } = await inspectApi.getQueueHistory(
        { queue, omitManaged: queue === ALL_QUEUES },
        { signal },
      );
      return storedPointsOf(
        samples.filter(({ atMs }) => atMs >= sinceMs),
        Date.now(),
      );
    },
    [queue, sinceMs],
  );
  const { value: stored = [] } = usePolling(load, RELOAD_MS);
  return mergeSamples(stored, samplesOf(queue));
}
