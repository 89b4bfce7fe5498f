/**
 * Builds the planner's view of the cluster from group 0's membership and settings and from the nodes' reports. It also
 * measures how long each node has been down. Only time in which this node was able to hear from its peers may count,
 * so the measurement skips pauses of this process and restarts when group 0 elects a leader. It restarts on every node,
 * so that they all predict the time at which that leader will act.
 */
import type { GroupId, MonotonicMs, NodeId } from "@kqueuey/base";
import type { MemberAddress } from "@kqueuey/storage";
import type { Replica } from "../group/replica.ts";
import type { NodeReport } from "../health/peer-status.ts";
import { MEMORY_SHORT } from "../health/transfer-rules.ts";
import type { ClusterView, GroupView, NodeView } from "../layout/cluster-view.ts";
import type { Layout } from "../layout/layout.ts";
import { DRAINED, LEAVING, ZONES } from "../layout/node-settings.ts";
import type { GroupTable } from "../routing/group-table.ts";

/** The conditions with which a node reports that its disk or its memory has no room for another replica. */
const FULL_CONDITIONS: readonly string[] = ["disk.full", "disk.tight", MEMORY_SHORT];
/** A first shortage may have had a passing cause, so it must not hold back repairs and removals for long. */
const FIRST_FULL_MS_MAX = 30_000;
/** A longer interval between two observations means that this process was paused. */
const INTERVAL_MS_MAX = 1_000;

/** The sources of a {@link ClusterObserver}. */
export interface ClusterObserverDeps {
  readonly groups: Pick<GroupTable, "leaderOf" | "reportOf">;
  readonly members: readonly MemberAddress[];
  /** Returns the latest status of every node, including this one. */
  reports(nowMs: MonotonicMs): readonly NodeReport[];
}

/** The part of group 0's replica that the observer reads. */
export interface ObservedReplica extends Pick<Replica, "role"> {
  readonly raft: Pick<Replica["raft"], "membership">;
  readonly machine: Pick<Replica["machine"], "setting"> & {
    readonly remoteQueues: Pick<Replica["machine"]["remoteQueues"], "loadOf">;
  };
}

/** Observes the cluster from one node. */
export class ClusterObserver {
  readonly #deadAfterMs: number;
  readonly #deps: ClusterObserverDeps;
  #downMs = new Map<NodeId, number>();
  #leaderlessMs = new Map<GroupId, number>();
  /** Cancelling a copy frees space. A disk therefore counts as full for a while, or the copy would start again. */
  readonly #fullUntilMs = new Map<NodeId, number>();
  /** The nodes that have become full a second time. */
  readonly #fullAgain = new Set<NodeId>();
  #lastMs: number | undefined;
  #leaderTerm = 0;

  constructor(deadAfterMs: number, deps: ClusterObserverDeps) {
    this.#deadAfterMs = deadAfterMs;
    this.#deps = deps;
  }

  /** Returns the current view. Call it several times a second. */
  observe(metadata: ObservedReplica, layout: Layout, nowMs: MonotonicMs): ClusterView {
    const { machine, raft, role } = metadata;
    const elapsedMs = Math.min(nowMs - (this.#lastMs ?? nowMs), INTERVAL_MS_MAX);
    this.#lastMs = nowMs;
    if (role.leader !== 0 && role.term !== this.#leaderTerm) {
      this.#leaderTerm = role.term;
      this.#downMs.clear();
      this.#leaderlessMs = new Map();
    }
    const reports = new Map(this.#deps.reports(nowMs).map((report) => [report.id, report]));
    const addresses = new Map(this.#deps.members.map(({ id, address }) => [id, address]));
    const nodes = new Map<NodeId, NodeView>();
    for (const { id, role: memberRole } of raft.membership.membership.members) {
      const report = reports.get(id);
      const boot = isAdmitted(report) ? this.#deps.groups.reportOf(id)?.boot : undefined;
      if (report?.conditions?.some((name) => FULL_CONDITIONS.includes(name)) === true) {
        this.#recordFull(id, nowMs);
      }
      nodes.set(id, {
        id,
        role: memberRole,
        zone: machine.setting(ZONES + id) ?? hostZone(id, addresses.get(id) ?? ""),
        boot,
        downMs: boot === undefined ? (this.#downMs.get(id) ?? 0) + elapsedMs : 0,
        isFull: nowMs < (this.#fullUntilMs.get(id) ?? 0),
        isDrained: machine.setting(DRAINED + id) !== undefined,
        isLeaving: machine.setting(LEAVING + id) !== undefined,
      });
    }
    this.#downMs = new Map([...nodes].map(([id, { downMs }]) => [id, downMs]));
    const groups = new Map<GroupId, GroupView>();
    const leaderlessMs = new Map<GroupId, number>();
    const queues = new Map<GroupId, number>();
    for (const { id } of layout.groups) {
      queues.set(id, machine.remoteQueues.loadOf(id));
      const leader = this.#deps.groups.leaderOf(id);
      if (leader !== undefined) groups.set(id, leader);
      else leaderlessMs.set(id, (this.#leaderlessMs.get(id) ?? 0) + elapsedMs);
    }
    this.#leaderlessMs = leaderlessMs;
    const { leader } = role;
    return { nodes, groups, leaderlessMs, queues, leader, deadAfterMs: this.#deadAfterMs };
  }

  #recordFull(id: NodeId, nowMs: MonotonicMs): void {
    if (nowMs > (this.#fullUntilMs.get(id) ?? nowMs)) this.#fullAgain.add(id);
    const firstMs = Math.min(this.#deadAfterMs, FIRST_FULL_MS_MAX);
    this.#fullUntilMs.set(id, nowMs + (this.#fullAgain.has(id) ? this.#deadAfterMs : firstMs));
  }
}

function isAdmitted(report: NodeReport | undefined): boolean {
  if (report?.conditions?.includes(MEMORY_SHORT) === true) return false;
  return report?.healthy === true && report.role !== "unknown" && report.role !== "probation";
}

/** Returns the zone of a node that has none configured: its host, or a zone of its own if the address is unknown. */
function hostZone(id: NodeId, address: string): string {
  return address === "" ? `node ${id}` : `host ${address.replace(/:\d+$/, "")}`;
}
