/**
 * Checks the descriptions of queues that may have partitions. The counts must be a sum over all partitions that the
 * queue has ever had, whether or not the node knew them, of a state that each was in at some time during the call.
 */
import type { ReadableState } from "../auditor/model.ts";
import type { Period } from "./calm-periods.ts";
import type { Checker, RunEnd, Violation } from "./checker.ts";
import type { ObservedGroups } from "./observed-groups.ts";
import { type PartitionStates, partitionStatesOf } from "./partition-states.ts";
import { ViolationList } from "./violation-list.ts";

type Counts = ReadableState["counters"];

const NONE: Counts = { available: 0, inFlight: 0, delayed: 0, noisyGroups: 0, availableQuiet: 0 };

/** Compares each routed description with the models of all groups. */
export class PartitionedDepth implements Checker {
  readonly name = "partitioned-depth";
  readonly promise = "the depth of a queue is the sum of linearizable reads of all its partitions";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #groups: ObservedGroups;

  constructor(groups: ObservedGroups) {
    this.#groups = groups;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended({ history }: RunEnd): void {
    const queues = partitionStatesOf(this.#groups);
    for (const { invoked, completed } of history.calls()) {
      const { operation, call, atMs } = invoked;
      if (operation.kind !== "describe" || completed?.response.kind !== "described") continue;
      const period = { fromMs: atMs, untilMs: completed.atMs };
      const choices = (queues.get(operation.queue) ?? []).map((each) => countsIn(period, each));
      const observed = { ...NONE, ...completed.response.counters, ...completed.response.fairness };
      if (isSumOf(choices, observed)) continue;
      const had = choices.map((counts) => [...new Set(counts.map(describe))].join(" or "));
      this.#violations.report(
        `call ${call} on ${operation.queue} returned ${describe(observed)} (available/in flight/delayed/noisy ` +
          `groups/quiet), but from ${atMs} to ${completed.atMs} its partitions had ${had.join(" + ")}`,
      );
    }
  }
}

/** Returns the counts that a partition had in a period. It has no messages before its creation. */
function countsIn(period: Period, { states }: PartitionStates): Counts[] {
  const during = states.filter(
    ({ fromMs, untilMs }) => fromMs <= period.untilMs && untilMs >= period.fromMs,
  );
  const isNew = (states[0]?.fromMs ?? Number.POSITIVE_INFINITY) >= period.fromMs;
  return [...(isNew ? [NONE] : []), ...during.map(({ state }) => state.counters)];
}

/** Whether one choice from each list adds up to `total`. */
function isSumOf(choices: readonly (readonly Counts[])[], total: Counts): boolean {
  let remainders = new Map([[describe(total), total]]);
  for (const counts of choices) {
    const next = new Map<string, Counts>();
    for (const remainder of remainders.values()) {
      for (const each of counts) {
        const left = subtract(remainder, each);
        if (Math.min(...Object.values(left)) >= 0) next.set(describe(left), left);
      }
    }
    remainders = next;
  }
  return remainders.has(describe(NONE));
}

function subtract(from: Counts, part: Counts): Counts {
  return {
    available: from.available - part.available,
    inFlight: from.inFlight - part.inFlight,
    delayed: from.delayed - part.delayed,
    noisyGroups: from.noisyGroups - part.noisyGroups,
    availableQuiet: from.availableQuiet - part.availableQuiet,
  };
}

function describe({ available, inFlight, delayed, noisyGroups, availableQuiet }: Counts): string {
  return `${available}/${inFlight}/${delayed}/${noisyGroups}/${availableQuiet}`;
}
