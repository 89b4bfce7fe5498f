/**
 * What this node knows about every data group, including those of which it has no replica. The table only directs
 * calls: a node that is wrongly listed as a leader refuses them. See docs/internals/groups/routing.md.
 */
import type { ClusterTimeMs, GroupId, MonotonicMs, NodeId, Term } from "@kqueuey/base";
import { majoritySize } from "@kqueuey/raft";
import { ClusterClock } from "../clock/cluster-clock.ts";
import { STATUS_EVERY_MS } from "../health/peer-status.ts";
import type { Layout } from "../layout/layout.ts";
import type { GroupsReport, LeaderReport } from "../wire/group-report.ts";

/** A node that has not reported for this long may be paused or partitioned, and is no longer listed as a leader. */
const LEADER_EXPIRES_MS = 4 * STATUS_EVERY_MS;

/** The leader of a data group, and what it last reported. */
export interface GroupLeader extends LeaderReport {
  readonly node: NodeId;
  readonly term: Term;
}

interface RecordedReport {
  readonly report: GroupsReport;
  readonly atMs: number;
  isExpired: boolean;
}

/** The latest report of each connected node, this one included, and the leaders that follow from them. */
export class GroupTable {
  readonly #reports = new Map<NodeId, RecordedReport>();
  readonly #clocks = new Map<GroupId, ClusterClock>();
  /** Derived from the reports when it is first needed after a change. */
  #leaders: Map<GroupId, GroupLeader> | undefined;
  /** The first term of each recovered group's era. A leader with a lower term is superseded. */
  #firstTerms: ReadonlyMap<GroupId, Term> = new Map();
  #nowMs = 0;

  /** Sets the lowest term that the leader of each recovered group can have. */
  setFirstTerms(terms: ReadonlyMap<GroupId, Term>): void {
    this.#firstTerms = terms;
    this.#leaders = undefined;
  }

  /** Advances the table's time, and stops listing the leaders that have been silent for too long. */
  tick(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    for (const recorded of this.#reports.values()) {
      if (recorded.isExpired || nowMs - recorded.atMs <= LEADER_EXPIRES_MS) continue;
      recorded.isExpired = true;
      this.#leaders = undefined;
    }
  }

  /** Records a node's report, which arrived at `nowMs`. */
  record(node: NodeId, report: GroupsReport, nowMs: number = this.#nowMs): void {
    this.#reports.set(node, { report, atMs: nowMs, isExpired: false });
    this.#leaders = undefined;
  }

  /** Samples the cluster times in a report. `nowMs` must have been read after the report arrived. */
  sampleClocks({ replicas }: GroupsReport, nowMs: MonotonicMs): void {
    for (const { group, term, leader } of replicas) {
      if (leader === undefined) continue;
      const clock = this.#clocks.get(group) ?? new ClusterClock();
      this.#clocks.set(group, clock);
      clock.observeLeaderTime(leader.clusterTime, term, nowMs);
    }
  }

  /** Forgets a node whose connection has closed. */
  forget(node: NodeId): void {
    if (this.#reports.delete(node)) this.#leaders = undefined;
  }

  /** Returns a node's latest report, however old it is. */
  reportOf(node: NodeId): GroupsReport | undefined {
    return this.#reports.get(node)?.report;
  }

  /** Returns the recently reported leader with the highest term. */
  leaderOf(group: GroupId): GroupLeader | undefined {
    this.#leaders ??= this.#findLeaders();
    return this.#leaders.get(group);
  }

  /** Returns true if a bug has stopped replicas of a data group, and its other reachable replicas are no majority. */
  isStopped(group: GroupId, layout: Layout | undefined): boolean {
    if (this.leaderOf(group) !== undefined) return false;
    const placement = layout?.groups.find(({ id }) => id === group);
    if (placement === undefined) return false;
    const listed = [...placement.nodes, ...placement.leaving];
    let stopped = 0;
    let running = 0;
    for (const node of listed) {
      const replica = this.reportOf(node)?.replicas.find((each) => each.group === group);
      if (replica === undefined || replica.term < (this.#firstTerms.get(group) ?? 0)) continue;
      if (replica.isStopped) stopped += 1;
      else if (replica.leaderless?.canVote !== false) running += 1;
    }
    return stopped > 0 && running < majoritySize(listed.length);
  }

  /** Returns a lower bound of a group's cluster time, or undefined if no leader has reported it. */
  clusterNow(group: GroupId, nowMs: MonotonicMs): ClusterTimeMs | undefined {
    return this.#clocks.get(group)?.now(nowMs);
  }

  #findLeaders(): Map<GroupId, GroupLeader> {
    const leaders = new Map<GroupId, GroupLeader>();
    for (const [node, { report, isExpired }] of this.#reports) {
      if (isExpired) continue;
      for (const { group, term, leader } of report.replicas) {
        if (leader === undefined || term <= (leaders.get(group)?.term ?? 0)) continue;
        if (term < (this.#firstTerms.get(group) ?? 0)) continue;
        leaders.set(group, { node, term, ...leader });
      }
    }
    return leaders;
  }
}
