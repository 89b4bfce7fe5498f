/**
 * Tracks whether the page shows data that could not be refreshed. Such data is stale: its figures stay on the page,
 * marked as stale, but no verdict may be derived from it.
 */
import { useEffect } from "react";
import { createStore, useStore } from "../store.ts";
import type { Problem } from "./problem.ts";

/** Describes data that is no longer current. */
export interface Staleness {
  /** The Unix time at which the data was received. */
  readonly receivedAtMs: number;
  /** Why it could not be refreshed. Undefined if its refresh was only suspended while the page was hidden. */
  readonly problem: Problem | undefined;
}

const staleData = createStore<readonly Staleness[]>([]);

/** Marks the page as stale for as long as the calling component passes a `staleness`, which must be memoised. */
export function useReportStaleness(staleness: Staleness | undefined): void {
  useEffect(() => {
    if (staleness === undefined) return undefined;
    staleData.set([...staleData.get(), staleness]);
    return () => staleData.set(staleData.get().filter((each) => each !== staleness));
  }, [staleness]);
}

/** Describes the oldest stale data on the page. Returns undefined if all data is current. */
export function usePageStaleness(): Staleness | undefined {
  return useStore(staleData).toSorted((a, b) => a.receivedAtMs - b.receivedAtMs)[0];
}
