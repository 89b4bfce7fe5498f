/** What this node knows about every data group, including those of which it has no replica. */
import type { GroupId, NodeId, Term } from "@kqueuey/base";
import type { GroupsReport, LeaderReport } from "../wire/group-report.ts";

/** The leader of a data group, and what it last reported. */
export interface GroupLeader extends LeaderReport {
  readonly node: NodeId;
  readonly term: Term;
}

/** The latest report of each connected node, this one included, and the leaders that follow from them. */
export class GroupTable {
  readonly #reports = new Map<NodeId, GroupsReport>();

  /** Records a node's report. */
  record(node: NodeId, report: GroupsReport): void {
    this.#reports.set(node, report);
  }

  /** Forgets a node whose connection has closed. */
  forget(node: NodeId): void {
    this.#reports.delete(node);
  }

  /** Returns a node's latest report. */
  reportOf(node: NodeId): GroupsReport | undefined {
    return this.#reports.get(node);
  }

  /** Returns the reported leader with the highest term. */
  leaderOf(group: GroupId): GroupLeader | undefined {
    let best: GroupLeader | undefined;
    for (const [node, { replicas }] of this.#reports) {
      const replica = replicas.find((each) => each.group === group);
      if (replica?.leader === undefined || replica.term <= (best?.term ?? 0)) continue;
      best = { node, term: replica.term, ...replica.leader };
    }
    return best;
  }
}
