/** Runs the checkers of the topic workload, which has a history of its own. */

import type { GroupId } from "@kqueuey/base";
import type { History } from "../../history/history.ts";
import { SUBSCRIBER_PREFIX } from "../../workload/topics/topic-plan.ts";
import type { CalmPeriods } from "../calm-periods.ts";
import type { Checker, Violation } from "../checker.ts";
import { JobState } from "../jobs/job-state.ts";
import type { GroupAudit, ObservedGroups } from "../observed-groups.ts";
import { Responses } from "../responses.ts";
import { ViolationList } from "../violation-list.ts";
import { atomicPublishes } from "./atomic-publishes.ts";
import { copyFate } from "./copy-fate.ts";
import { copyOptions } from "./copy-options.ts";
import { copyOrder } from "./copy-order.ts";
import { keptCopies } from "./kept-copies.ts";
import { LaneState } from "./lane-state.ts";
import { matchingSubscriptions } from "./matching-subscriptions.ts";
import { publishBarrier } from "./publish-barrier.ts";
import { publishedOnce } from "./published-once.ts";
import { SharedBodies } from "./shared-bodies.ts";
import { SituationProbe } from "./situation-probe.ts";
import { situationsIn } from "./situations.ts";
import { type TopicCheck, TopicFacts } from "./topic-facts.ts";

/** The checks that run at the end, one for each guarantee. */
export const TOPIC_CHECKS: readonly TopicCheck[] = [
  publishedOnce,
  matchingSubscriptions,
  atomicPublishes,
  copyFate,
  keptCopies,
  copyOrder,
  copyOptions,
  publishBarrier,
];

/** Creates the topic checkers of each group, and collects their violations at the end of the run. */
export class TopicAudits {
  readonly #groups: ObservedGroups;
  readonly #probe: SituationProbe;
  readonly #calm: CalmPeriods;
  readonly #checkers = new Map<GroupId, readonly Checker[]>();

  constructor(groups: ObservedGroups, calm: CalmPeriods) {
    this.#groups = groups;
    this.#calm = calm;
    this.#probe = new SituationProbe(groups);
  }

  /** Returns the observers of a group. They must be notified after the checker that feeds the auditor. */
  observersOf(group: GroupId, { auditor }: GroupAudit): readonly Checker[] {
    const bodies = new SharedBodies(
      auditor,
      (node) => this.#groups.cluster.replica(node, group)?.storeStats.liveBodies,
    );
    const checkers = [
      new LaneState(auditor),
      bodies,
      new JobState(auditor, SUBSCRIBER_PREFIX),
      new Responses(auditor),
    ];
    this.#checkers.set(group, checkers);
    return [...checkers, this.#probe.observerOf(group, auditor)];
  }

  /** Returns the violations, and the names of the situations that occurred. */
  end(
    drained: boolean,
    history: History,
  ): { readonly violations: Violation[]; readonly situations: string[] } {
    const violations: Violation[] = [];
    for (const [group, checkers] of this.#checkers) {
      const end = {
        drained,
        nodes: this.#groups.cluster.views(group),
        history: history.ofGroup(group),
      };
      const where = `group ${group}, topic workload: `;
      for (const checker of checkers) {
        checker.ended?.(end);
        violations.push(
          ...checker.violations.map((each) => ({ ...each, what: where + each.what })),
        );
      }
    }
    const facts = new TopicFacts(this.#groups.audits, history, this.#calm);
    for (const each of TOPIC_CHECKS) {
      const list = new ViolationList(each.name, each.promise);
      for (const what of each.check(facts)) list.report(what);
      violations.push(...list.list);
    }
    return { violations, situations: situationsIn(facts, this.#groups.cluster, this.#probe.seen) };
  }
}
