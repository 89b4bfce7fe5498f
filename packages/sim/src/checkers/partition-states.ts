/** Puts the states of all partitions of a queue on the one axis of true time, for the checkers that span partitions. */
import type { ReadableState } from "../auditor/model.ts";
import type { Period } from "./calm-periods.ts";
import type { ObservedGroups } from "./observed-groups.ts";

/** A state of a partition, from the first application of its log entry to that of the next change. */
export interface TimedState extends Period {
  readonly state: ReadableState;
}

/** The states of one partition, or of a queue that has none, oldest first. */
export interface PartitionStates {
  readonly id: number;
  readonly states: readonly TimedState[];
}

/** Returns the partitions that each queue has ever had, by the queue's label. */
export function partitionStatesOf({ audits }: ObservedGroups): Map<string, PartitionStates[]> {
  const byName = new Map<string, PartitionStates[]>();
  for (const { auditor, log } of audits.values()) {
    for (const { id, name, states } of auditor.allQueues.values()) {
      const timed = states.map((state, at) => ({
        state,
        fromMs: log.timeOf(state.index),
        untilMs: log.timeOf(states[at + 1]?.index ?? 0),
      }));
      byName.set(name, [...(byName.get(name) ?? []), { id, states: timed }]);
    }
  }
  return byName;
}
