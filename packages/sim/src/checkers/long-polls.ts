/**
 * Checks that receives find the messages of every partition while the cluster is calm. A partition is idle while it has
 * a message to give and grants none. No receive may wait beside an idle partition for long, and a partition may not
 * stay idle while the other partitions of its queue serve many receives.
 */
import type { History } from "../history/history.ts";
import type { CalmPeriods, Period } from "./calm-periods.ts";
import { type Checker, type RunEnd, tooLate, type Violation } from "./checker.ts";
import type { ObservedGroups } from "./observed-groups.ts";
import { type PartitionStates, partitionStatesOf } from "./partition-states.ts";
import { ViolationList } from "./violation-list.ts";

/** A receive reaches a message within a few round trips and one commit. */
const WAKE_MS = 400;
/**
 * Routes are random. With five partitions and four generations, a partition gets at least one receive in eighteen, so
 * it misses this many by chance once in ten billion times.
 */
const PASSED_OVER_MAX = 400;

/** The last attempt of a receive. */
interface Attempt extends Period {
  readonly call: number;
  readonly node: number | undefined;
  readonly hasMessages: boolean;
}

/** Compares the receives of each queue with the idle periods of its partitions. */
export class LongPolls implements Checker {
  readonly name = "long-polls";
  readonly promise = "a receive does not wait beside a message, and no partition starves";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #groups: ObservedGroups;
  readonly #calm: CalmPeriods;

  constructor(groups: ObservedGroups, calm: CalmPeriods) {
    this.#groups = groups;
    this.#calm = calm;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended({ history }: RunEnd): void {
    const attempts = attemptsOf(history);
    for (const [name, partitions] of partitionStatesOf(this.#groups)) {
      for (const partition of partitions) {
        for (const idle of idlePeriodsOf(partition)) {
          const what = this.#check(idle, attempts.get(name) ?? []);
          if (what === undefined) continue;
          this.#violations.report(
            tooLate(
              `partition ${partition.id} of ${name} had a message from ${idle.fromMs} to ${idle.untilMs}, but ${what}`,
            ),
          );
        }
      }
    }
  }

  #check(idle: Period, attempts: readonly Attempt[]): string | undefined {
    let passedOver = 0;
    for (const attempt of attempts) {
      const { call, node, hasMessages } = attempt;
      const fromMs = Math.max(idle.fromMs, attempt.fromMs);
      const untilMs = Math.min(idle.untilMs, attempt.untilMs);
      if (fromMs > untilMs) continue;
      const calm = this.#calm.within({ fromMs, untilMs });
      const slept = calm.find((period) => period.untilMs - period.fromMs >= WAKE_MS);
      if (slept !== undefined)
        return `call ${call} waited at node ${node} from ${slept.fromMs} to ${slept.untilMs}`;
      if (hasMessages && calm[0]?.fromMs === attempt.fromMs) passedOver += 1;
    }
    return passedOver > PASSED_OVER_MAX
      ? `${passedOver} receives went to other partitions`
      : undefined;
  }
}

/** Returns the receives of each queue that got a response, except those with a limit on the messages in flight. */
function attemptsOf(history: History): Map<string, Attempt[]> {
  const byQueue = new Map<string, Attempt[]>();
  for (const { invoked, completed } of history.calls()) {
    const { operation, call } = invoked;
    if (operation.kind !== "receive" || operation.inFlightMax !== undefined) continue;
    if (completed?.attemptAtMs === undefined || completed.response.kind !== "granted") continue;
    const { attemptAtMs: fromMs, atMs: untilMs, node, response } = completed;
    const attempts = byQueue.get(operation.queue) ?? [];
    byQueue.set(operation.queue, attempts);
    attempts.push({ call, node, fromMs, untilMs, hasMessages: response.messages.length > 0 });
  }
  return byQueue;
}

/** Returns the idle periods of a partition that are long enough to matter. */
function idlePeriodsOf({ states }: PartitionStates): Period[] {
  const periods: { readonly fromMs: number; untilMs: number }[] = [];
  for (const [at, { state, fromMs, untilMs }] of states.entries()) {
    if (!state.isReceivable) continue;
    const before = states[at - 1]?.state;
    const last = periods.at(-1);
    if (last !== undefined && before?.isReceivable === true && before.grants === state.grants)
      last.untilMs = untilMs;
    else periods.push({ fromMs, untilMs });
  }
  return periods.filter(({ fromMs, untilMs }) => untilMs - fromMs >= WAKE_MS);
}
