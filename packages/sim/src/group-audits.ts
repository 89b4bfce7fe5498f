/**
 * The checkers of a run. Each Raft group has its own auditor and its own checkers, which see that group's replicas and
 * the calls that were sent to it. The remaining checkers see the whole history, and with data groups the whole cluster.
 */

import type { GroupId, NodeId } from "@kqueuey/base";
import { Auditor } from "./auditor/auditor.ts";
import { CalmPeriods } from "./checkers/calm-periods.ts";
import { type Checker, describeViolation, type Violation } from "./checkers/checker.ts";
import { CrossGroupMessages } from "./checkers/cross-group-messages.ts";
import { EngineInvariants } from "./checkers/engine-invariants.ts";
import {
  type CheckerOptions,
  checkersOfGroup,
  crossGroupCheckers,
  historyCheckers,
  partitionCheckers,
} from "./checkers/index.ts";
import { ChildPlaces } from "./checkers/jobs/child-places.ts";
import { JobAudits } from "./checkers/jobs/job-audits.ts";
import { OverdueSchedules } from "./checkers/jobs/overdue-schedules.ts";
import { AppliedLog, type GroupAudit, type ObservedGroups } from "./checkers/observed-groups.ts";
import { LaneProgress } from "./checkers/topics/lane-progress.ts";
import { TopicAudits } from "./checkers/topics/topic-audits.ts";
import { GROUP, type SimCluster } from "./cluster/cluster.ts";
import type { History } from "./history/history.ts";
import { VIOLATION_PREFIX } from "./report/timeline.ts";
import { ViolationTracer } from "./report/violation-tracer.ts";

/** The collaborators of {@link GroupAudits}. They are first called after the cluster has started. */
export interface GroupAuditsDeps {
  cluster(): SimCluster;
  hasLostData(id: NodeId): boolean;
  /** Whether the nemesis has no fault in progress. */
  isFaultFree(): boolean;
  /** Whether no fault in progress affects the group. */
  isSpared(group: GroupId): boolean;
  /** Called after the step in which a checker detected a violation. */
  onViolation(violation: Violation): void;
}

/** Creates the checkers of each group, and collects their violations at the end of the run. */
export class GroupAudits implements ObservedGroups {
  readonly audits: Map<GroupId, GroupAudit> = new Map();
  /** The checkers of the topic workload, which the run ends with that workload's history. */
  readonly topics: TopicAudits | undefined;
  readonly #options: CheckerOptions;
  readonly #deps: GroupAuditsDeps;
  readonly #byGroup = new Map<GroupId, readonly Checker[]>();
  readonly #global: readonly Checker[];
  readonly #jobs: JobAudits | undefined;
  readonly #places = new ChildPlaces();

  constructor(
    options: CheckerOptions & {
      readonly hasGroups: boolean;
      readonly hasPartitions: boolean;
      readonly hasJobs: boolean;
      readonly hasTopics: boolean;
      readonly hasFullDisks: boolean;
    },
    deps: GroupAuditsDeps,
  ) {
    this.#options = options;
    this.#deps = deps;
    const calm = new CalmPeriods(this, () => deps.isFaultFree());
    this.#global = [
      new EngineInvariants((id) => this.cluster.process(id)?.engine),
      ...historyCheckers(),
      ...(options.hasGroups ? crossGroupCheckers(this) : [new CrossGroupMessages(this)]),
      ...(options.hasPartitions || options.hasJobs || options.hasTopics ? [calm] : []),
      ...(options.hasPartitions ? partitionCheckers(this, calm) : []),
      ...(options.hasJobs
        ? [new OverdueSchedules(this, calm, options.hasFullDisks), this.#places]
        : []),
      ...(options.hasTopics ? [new LaneProgress(this, (group) => deps.isSpared(group))] : []),
    ];
    this.topics = options.hasTopics ? new TopicAudits(this, calm) : undefined;
    this.#jobs = options.hasJobs ? new JobAudits(calm) : undefined;
  }

  get cluster(): SimCluster {
    return this.#deps.cluster();
  }

  hasLostData(id: NodeId): boolean {
    return this.#deps.hasLostData(id);
  }

  /** Creates the observers of a group, starting with group 0. Those of group 0 include the global checkers. */
  observersOf(group: GroupId): Checker[] {
    const auditor = new Auditor(group, this.audits.get(GROUP)?.auditor);
    const log = new AppliedLog(() => this.cluster.world.nowMs);
    this.audits.set(group, { auditor, log });
    const clock = group === GROUP ? {} : { leaderTime: () => this.#leaderTime(group) };
    const own = checkersOfGroup(auditor, { ...this.#options, ...clock });
    this.#byGroup.set(group, own);
    const ofJobs = this.#jobs?.observersOf(group, { auditor, log }) ?? [];
    const ofPlaces = this.#jobs === undefined ? [] : [this.#places.observerOf(group, auditor)];
    const ofTopics = this.topics?.observersOf(group, { auditor, log }) ?? [];
    const checkers = [
      ...own,
      ...ofJobs,
      ...ofPlaces,
      ...ofTopics,
      ...(group === GROUP ? this.#global : []),
    ];
    const tracer = new ViolationTracer(checkers, (id, violation) => {
      this.cluster.log(id, VIOLATION_PREFIX + describeViolation(violation));
      this.#deps.onViolation(violation);
    });
    return [...checkers, log, tracer];
  }

  #leaderTime(group: GroupId): number | undefined {
    const leader = this.cluster.leader(group);
    return leader === undefined ? undefined : this.cluster.engine(leader)?.clusterNow(group);
  }

  /** Ends the run for every checker, and returns their violations. */
  end(drained: boolean, history: History, jobHistory?: History): Violation[] {
    const violations: Violation[] = [];
    for (const [group, checkers] of this.#byGroup) {
      const end = { drained, nodes: this.cluster.views(group), history: history.ofGroup(group) };
      const where = group === GROUP ? "" : `group ${group}: `;
      for (const checker of checkers) {
        checker.ended?.(end);
        violations.push(
          ...checker.violations.map((each) => ({ ...each, what: where + each.what })),
        );
      }
    }
    for (const checker of this.#global) {
      checker.ended?.({ drained, nodes: this.cluster.views(), history });
      violations.push(...checker.violations);
    }
    const ofJobs = jobHistory && this.#jobs?.end(drained, jobHistory);
    return [...violations, ...(ofJobs ?? [])];
  }
}
