/** Warns of the counters of a Raft group that will run out. The remedy is a new cluster, so the warning is early. */
import { CLUSTER_TIME_END, ENTRY_INDEX_END } from "@kqueuey/queue";
import type { Conditions } from "./conditions.ts";

/** The rest of the log indexes lasts almost three years at 3,000 entries per second. */
const WARNING_PERCENT = 75;

interface GroupCounters {
  readonly group: number;
  readonly machine: { readonly appliedIndex: number; readonly now: number };
}

/** Updates the condition `counter.high`, which names the counter that is closest to its limit. */
export function checkCounters(
  replicas: Iterable<GroupCounters>,
  conditions: Pick<Conditions, "set">,
): void {
  let highest = WARNING_PERCENT;
  let why: string | undefined;
  for (const { group, machine } of replicas) {
    const ofIndex = machine.appliedIndex / ENTRY_INDEX_END;
    const ofTime = machine.now / CLUSTER_TIME_END;
    const percent = Math.floor(100 * Math.max(ofIndex, ofTime));
    if (percent < highest) continue;
    highest = percent;
    why = `the ${ofIndex > ofTime ? "log index" : "cluster time"} of group ${group} is at ${percent} %`;
  }
  conditions.set("counter.high", why !== undefined, { why });
}
