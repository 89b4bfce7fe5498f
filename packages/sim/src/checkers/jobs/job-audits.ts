/** Runs the checkers of the job workload, which has a history of its own. */

import type { GroupId } from "@kqueuey/base";
import type { MessageId } from "../../history/event.ts";
import type { History } from "../../history/history.ts";
import type { CalmPeriods } from "../calm-periods.ts";
import type { Checker, Violation } from "../checker.ts";
import { FifoOrder } from "../fifo-order.ts";
import { GroupLock } from "../group-lock.ts";
import { LinearizableReads } from "../linearizable-reads.ts";
import { type GroupAudit, occupantsOfFollowUps } from "../observed-groups.ts";
import { PurgeOnce } from "../purge-once.ts";
import { Responses } from "../responses.ts";
import { ViolationList } from "../violation-list.ts";
import { cancelledMessages } from "./cancelled-messages.ts";
import { claimedPlaces } from "./claimed-places.ts";
import { closedParents } from "./closed-parents.ts";
import { deliveryLimits } from "./delivery-limits.ts";
import { dueTimes } from "./due-times.ts";
import { EndedClaims } from "./ended-claims.ts";
import { followUps } from "./follow-ups.ts";
import { groupChanges } from "./group-changes.ts";
import { FinishedHistory } from "./history.ts";
import { type JobCheck, jobQueuesOf, settingsOf } from "./job-facts.ts";
import { JobState } from "./job-state.ts";
import { limitStalls } from "./limit-stalls.ts";
import { maximumLength } from "./maximum-length.ts";
import { messageCosts } from "./message-costs.ts";
import { ownership } from "./ownership.ts";
import { parentRelease } from "./parent-release.ts";
import { partitionedJobs } from "./partitioned-jobs.ts";
import { pendingRuns } from "./pending-runs.ts";
import { priorityOrder } from "./priority-order.ts";
import { results } from "./results.ts";
import { retriedDeadLetters } from "./retried-dead-letters.ts";
import { scheduleTicks } from "./schedule-ticks.ts";
import { slots } from "./slots.ts";
import { timeToLive } from "./time-to-live.ts";

/** The checks that run at the end, one for each guarantee. */
export const JOB_CHECKS: readonly JobCheck[] = [
  cancelledMessages,
  dueTimes,
  retriedDeadLetters,
  slots,
  timeToLive,
  maximumLength,
  deliveryLimits,
  limitStalls,
  groupChanges,
  messageCosts,
  priorityOrder,
  scheduleTicks,
  pendingRuns,
  followUps,
  results,
  ownership,
  partitionedJobs,
  parentRelease,
  claimedPlaces,
  closedParents,
];

interface AuditedGroup extends GroupAudit {
  readonly snapshots: JobState["snapshots"];
  readonly checkers: readonly Checker[];
}

/** Creates the job checkers of each group, and collects their violations at the end of the run. */
export class JobAudits {
  readonly #calm: CalmPeriods;
  readonly #groups = new Map<GroupId, AuditedGroup>();
  readonly #occupants = new Map<MessageId, MessageId>();

  constructor(calm: CalmPeriods) {
    this.#calm = calm;
  }

  /** Returns the observers of a group. They must be notified after the checker that feeds the auditor. */
  observersOf(group: GroupId, audit: GroupAudit): readonly Checker[] {
    const { auditor } = audit;
    const state = new JobState(auditor);
    const checkers = [
      state,
      new FinishedHistory(auditor),
      new EndedClaims(auditor),
      new Responses(auditor, this.#occupants),
      new FifoOrder(auditor),
      new GroupLock(auditor),
      new LinearizableReads(auditor),
    ];
    this.#groups.set(group, { checkers, snapshots: state.snapshots, ...audit });
    return checkers;
  }

  end(drained: boolean, history: History): Violation[] {
    const violations: Violation[] = [];
    for (const [id, occupant] of occupantsOfFollowUps(this.#groups.values()))
      this.#occupants.set(id, occupant);
    for (const [group, { checkers }] of this.#groups) {
      const end = { drained, nodes: [], history: history.ofGroup(group) };
      for (const checker of checkers) {
        checker.ended?.(end);
        const where = `group ${group}, job workload: `;
        violations.push(
          ...checker.violations.map((each) => ({ ...each, what: where + each.what })),
        );
      }
    }
    const purges = new PurgeOnce({ audits: this.#groups }, "jobs");
    purges.ended({ drained, nodes: [], history });
    violations.push(...purges.violations);
    const queues = jobQueuesOf([...this.#groups.values()], history);
    const registries = [...this.#groups.values()].map(({ auditor }) => auditor.schedules);
    const calls = history.calls();
    const facts = {
      queues,
      settings: settingsOf([...this.#groups.values()], calls),
      runs: registries.flatMap(({ runs }) => runs),
      pendingRuns: registries.flatMap(({ pending }) => [...pending.values()]),
      drained,
      calls,
      calm: this.#calm,
    };
    for (const each of JOB_CHECKS) {
      const list = new ViolationList(each.name, each.promise);
      for (const what of each.check(facts)) list.report(what);
      violations.push(...list.list);
    }
    return violations;
  }
}
