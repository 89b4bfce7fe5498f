/**
 * Checks that schedules keep running. While the cluster is calm, a tick that is due by the leader's wall clock, or a
 * schedule that has to be planned, does not wait for long. In particular, a new leader takes over the schedules.
 */
import type { CalmPeriods } from "../calm-periods.ts";
import type { Checker, NodeView, Violation } from "../checker.ts";
import type { ObservedGroups } from "../observed-groups.ts";
import { ViolationList } from "../violation-list.ts";

const SAMPLE_EVERY_MS = 50;
const OVERDUE_MS_MAX = 1_000;

/** A period of true time in which one tick was due at one leader. */
interface Overdue {
  readonly what: string;
  readonly fromMs: number;
  untilMs: number;
}

/** Samples the schedules of the model after the steps of the nodes. */
export class OverdueSchedules implements Checker {
  readonly name = "overdue-schedules";
  readonly promise = "the leader fires a schedule that is due";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #groups: ObservedGroups;
  readonly #calm: CalmPeriods;
  readonly #periods: Overdue[] = [];
  #open = new Map<string, Overdue>();
  #sampledMs = 0;

  constructor(groups: ObservedGroups, calm: CalmPeriods) {
    this.#groups = groups;
    this.#calm = calm;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  stepped(_node: NodeView, nowMs: number): void {
    if (nowMs < this.#sampledMs + SAMPLE_EVERY_MS) return;
    this.#sampledMs = nowMs;
    const open = new Map<string, Overdue>();
    for (const what of this.#due()) {
      const period = this.#open.get(what) ?? { what, fromMs: nowMs, untilMs: nowMs };
      if (!this.#open.has(what)) this.#periods.push(period);
      period.untilMs = nowMs;
      open.set(what, period);
    }
    this.#open = open;
  }

  ended(): void {
    for (const period of this.#periods) {
      const calm = this.#calm.within(period, undefined);
      if (calm.some(({ fromMs, untilMs }) => untilMs - fromMs >= OVERDUE_MS_MAX))
        this.#violations.report(`${period.what} from ${period.fromMs} to ${period.untilMs}`);
    }
  }

  *#due(): Iterable<string> {
    const { cluster, audits } = this.#groups;
    for (const [group, { auditor }] of audits) {
      for (const queue of auditor.rules.queues.values()) {
        for (const [name, { isPaused, nextTickMs, version }] of queue.jobs.schedules) {
          const leader = isPaused ? undefined : cluster.leader(group);
          if (leader === undefined || cluster.wallMs(leader) < nextTickMs) continue;
          yield `tick ${nextTickMs} of ${name} (version ${version}) in ${queue.name} was due at node ${leader}`;
        }
      }
    }
  }
}
