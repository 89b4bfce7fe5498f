/**
 * Detects changes to the cluster's settings, so that values derived from them can be cached instead of read on every
 * call.
 */
import type { NodeEngine } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";

/** Returns a function whose result changes whenever a setting may have changed on this node. */
export function createChangeCounter(engine: Pick<NodeEngine, "replica">): () => number {
  let seen: { readonly machine: unknown; readonly changes: number } | undefined;
  let count = 0;
  return () => {
    const machine = engine.replica(METADATA_GROUP)?.machine;
    const changes = machine?.queueChanges ?? 0;
    // Installing a snapshot replaces the state machine and resets its change counter, so both are compared.
    if (seen?.machine !== machine || seen?.changes !== changes) {
      seen = { machine, changes };
      count += 1;
    }
    return count;
  };
}

/** Memoizes `read` until `changes` returns a different number. */
export function cacheUntilChanged<T>(changes: () => number, read: () => T): () => T {
  let cached: { readonly at: number; readonly value: T } | undefined;
  return () => {
    const at = changes();
    if (cached?.at !== at) cached = { at, value: read() };
    return cached.value;
  };
}
