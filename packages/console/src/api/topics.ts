/** Finds out whether the cluster has topics. Until it has one, the console does not mention them. */
import { createContext, useContext } from "react";
import { topicApi } from "./clients.ts";
import { usePolling } from "./live.ts";

const PROBE_EVERY_MS = 15_000;

/** Tells all pages whether the access key can see a topic. */
export const HasTopicsContext = createContext(false);

/** Returns whether the access key can see a topic. */
export function useHasTopics(): boolean {
  return useContext(HasTopicsContext);
}

/** Polls for the first topic. Only the root component calls this. */
export function useTopicProbe(): boolean {
  return usePolling(probe, PROBE_EVERY_MS, { hasFigures: false }).value ?? false;
}

async function probe(signal: AbortSignal): Promise<boolean> {
  const { topics } = await topicApi.listTopics({ limit: 1, omitCounts: true }, { signal });
  return topics.length > 0;
}
