/** Finds the log entries that `kqueuey recover` cannot export because of a bug. */
import { describeFault, type Salvage } from "@kqueuey/server";

/** The entries of one Raft group that an export lacks. */
export interface Omission {
  readonly group: number;
  readonly problem: string;
  readonly firstEntry: number;
  readonly lastEntry: number;
  /** The queues of a data group. */
  readonly queues: readonly string[];
}

/** Lists what an export lacks because of faults. */
export function omissionsOf(salvage: Salvage): readonly Omission[] {
  return salvage.incomplete.map(({ fault, last }) => {
    const { group } = fault;
    const exported = salvage.missing.includes(group) ? 0 : salvage.lastOf(group).index;
    return {
      group,
      problem: describeFault(fault),
      firstEntry: Math.min(exported + 1, last.index),
      lastEntry: last.index,
      queues: [...new Set(salvage.queueNamesOf(group))],
    };
  });
}
