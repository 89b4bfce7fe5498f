/**
 * Checks that schedules keep running. While the cluster is calm, a tick that is due by the leader's wall clock, or a
 * schedule that has to be planned, does not wait for long. In particular, a new leader takes over the schedules.
 * A pending run does not wait for long either, and neither does a schedule that is far ahead of the leader's clock.
 * The runs of a queue that is overcharged for memory may wait longer, because that queue refuses them as it refuses
 * sends (docs/internals/budgets.md#charges).
 */
import { METADATA_GROUP } from "@kqueuey/replica";
import type { NodeView } from "../../cluster/observer.ts";
import type { CalmPeriods } from "../calm-periods.ts";
import { type Checker, tooLate, type Violation } from "../checker.ts";
import type { ObservedGroups } from "../observed-groups.ts";
import { ViolationList } from "../violation-list.ts";

/** A leader may withdraw a tick that has been pending for this long by its wall clock. */
const MISSED_AFTER_MS = 60_000;
/** A schedule may wait 15 minutes for a clock that was set back, and then for its interval. */
const AHEAD_MS_MAX = 905_000;
const SAMPLE_EVERY_MS = 50;
const OVERDUE_MS_MAX = 1_000;
/** The workers bring the target of a charge within its share in this time. */
const OVERCHARGED_MS_MAX = 15_000;

/** A state in which a tick or a run waits at one leader, and the longest calm period for which it may last. */
interface Wait {
  readonly what: string;
  readonly limitMs: number;
}

/** A period of true time in which a wait lasted. */
interface Overdue extends Wait {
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
  readonly #hasFullDisks: boolean;
  readonly #periods: Overdue[] = [];
  #open = new Map<string, Overdue>();
  #sampledMs = 0;

  constructor(groups: ObservedGroups, calm: CalmPeriods, hasFullDisks = false) {
    this.#hasFullDisks = hasFullDisks;
    this.#groups = groups;
    this.#calm = calm;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  stepped(node: NodeView, nowMs: number): void {
    this.#markMissedTicks(node);
    // A leader suspends the schedules until it learns that the disks have space again, which outlasts the fault.
    if (this.#hasFullDisks || nowMs < this.#sampledMs + SAMPLE_EVERY_MS) return;
    this.#sampledMs = nowMs;
    const open = new Map<string, Overdue>();
    for (const { what, limitMs } of this.#waits()) {
      const period = this.#open.get(what) ?? { fromMs: nowMs, untilMs: nowMs, what, limitMs };
      if (!this.#open.has(what)) this.#periods.push(period);
      period.untilMs = nowMs;
      open.set(what, period);
    }
    this.#open = open;
  }

  ended(): void {
    for (const period of this.#periods) {
      const calm = this.#calm.within(period);
      if (calm.some(({ fromMs, untilMs }) => untilMs - fromMs >= period.limitMs))
        this.#violations.report(
          tooLate(`${period.what} from ${period.fromMs} to ${period.untilMs}`),
        );
    }
  }

  /** No log entry shows the wall clock by which a leader withdraws a tick, so `schedule-ticks` needs these marks. */
  #markMissedTicks({ id }: NodeView): void {
    const { cluster, audits } = this.#groups;
    for (const run of audits.get(METADATA_GROUP)?.auditor.schedules.pending.values() ?? []) {
      run.mayBeWithdrawn ||=
        run.mode !== "manual" && cluster.wallMs(id) >= run.wallMs + MISSED_AFTER_MS;
    }
  }

  *#waits(): Iterable<Wait> {
    const { cluster, audits } = this.#groups;
    const rules = audits.get(METADATA_GROUP)?.auditor.schedules;
    const leader = cluster.leader(METADATA_GROUP);
    if (rules === undefined || leader === undefined) return;
    const leadership = cluster.leadingReplica(METADATA_GROUP)?.internals.leadership;
    const restrictions = leadership?.internals.deps.node.diskSpace.restricted.memory;
    const limitMs = OVERDUE_MS_MAX;
    for (const [number, { key, command }] of rules.pending) {
      const what = `run ${number} of ${key} was pending at node ${leader}`;
      if (restrictions?.causeOf(command.queueId) === undefined) yield { what, limitMs };
      else yield { what: `${what} while its queue was overcharged`, limitMs: OVERCHARGED_MS_MAX };
    }
    for (const [key, { isPaused, nextTickMs, version }] of rules.schedules) {
      const isWaiting = isPaused || rules.pendingOf(key).some(({ mode }) => mode !== "manual");
      if (!isWaiting && nextTickMs > cluster.wallMs(leader) + AHEAD_MS_MAX)
        yield { what: `tick ${nextTickMs} of ${key} was far ahead of node ${leader}`, limitMs };
      if (isWaiting || cluster.wallMs(leader) < nextTickMs) continue;
      const what = `tick ${nextTickMs} of ${key} (version ${version}) was due at node ${leader}`;
      yield { what, limitMs };
    }
  }
}
