/**
 * Checks that a backup captures all groups at one instant. There must be a moment in true time at which every group had
 * applied all the changes in its snapshot and none of the later ones. Otherwise a job that a worker forwards from one
 * queue to another could be missing from both.
 */
import type { Checker, Violation } from "./checker.ts";
import type { GroupAudit, ObservedGroups } from "./observed-groups.ts";
import { ViolationList } from "./violation-list.ts";

/** The period in which a group's queues were as its snapshot has them. */
interface Period {
  readonly group: number;
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Compares the snapshot indexes of each backup with the times at which the groups applied their entries. */
export class BackupInstant implements Checker {
  readonly name = "backup-instant";
  readonly promise = "a backup holds the state of all groups at one instant";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #groups: ObservedGroups;

  constructor(groups: ObservedGroups) {
    this.#groups = groups;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  ended(): void {
    const { cluster, audits } = this.#groups;
    for (const { beganMs, indexes } of cluster.backups) {
      // A group without a snapshot is restored as empty.
      const periods = [...audits].map(([group, audit]) => ({
        group,
        ...periodOf(audit, indexes.get(group) ?? 0),
      }));
      const what = findGap(periods, beganMs);
      if (what !== undefined) this.#violations.report(`the backup begun at ${beganMs} ${what}`);
    }
  }
}

function periodOf({ auditor, log }: GroupAudit, index: number): Omit<Period, "group"> {
  const isChange = (at: number): boolean => (auditor.at(at)?.queues.length ?? 0) > 0;
  let [last, next] = [index, Math.max(index + 1, auditor.firstIndex)];
  while (last >= auditor.firstIndex && !isChange(last)) last -= 1;
  while (next <= auditor.index && !isChange(next)) next += 1;
  // A snapshot's own entry ends the hold. It may be later than the instant, but only lets timers expire.
  const fromMs = last === 0 ? 0 : log.timeOf(last === index ? index - 1 : last);
  return { fromMs, untilMs: log.timeOf(next) };
}

function findGap(periods: readonly Period[], beganMs: number): string | undefined {
  const first = periods.reduce((a, b) => (b.untilMs < a.untilMs ? b : a));
  const lacks = `lacks a change of group ${first.group} at ${first.untilMs}`;
  if (first.untilMs < beganMs) return lacks;
  const later = periods.find(({ fromMs }) => fromMs > first.untilMs);
  return later && `${lacks}, but has a change of group ${later.group} at ${later.fromMs}`;
}
