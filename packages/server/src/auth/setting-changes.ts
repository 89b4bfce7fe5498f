/** Whether a look into the cluster's settings, which each call would need, can be spared. */
import type { NodeEngine } from "@kqueuey/replica";
import { CATALOGUE } from "../broker/queue-directory.ts";

/** Gives another number once a setting may have changed on this node. */
export function changesOf(engine: Pick<NodeEngine, "replica">): () => number {
  let seen: { readonly machine: unknown; readonly changes: number } | undefined;
  let count = 0;
  return () => {
    const machine = engine.replica(CATALOGUE)?.machine;
    const changes = machine?.queueChanges ?? 0;
    // A copy that came from another node is another machine, which counts anew.
    if (seen?.machine !== machine || seen?.changes !== changes) {
      seen = { machine, changes };
      count += 1;
    }
    return count;
  };
}

/** What `look` gives, asked again once `changes` gives another number. */
export function untilChanged<T>(changes: () => number, look: () => T): () => T {
  let known: { readonly at: number; readonly value: T } | undefined;
  return () => {
    const at = changes();
    if (known?.at !== at) known = { at, value: look() };
    return known.value;
  };
}
