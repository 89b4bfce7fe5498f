/** Combines the checks that decide whether a node is ready: its startup, group 0, its data groups and their lag. */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { MemberAddress } from "@kqueuey/storage";
import type { ReplicaFault } from "../apply/replica-fault.ts";
import type { Replica } from "../group/replica.ts";
import { GroupReadiness } from "../health/group-readiness.ts";
import type { NodeReport } from "../health/peer-status.ts";
import { whyUnready } from "../health/readiness.ts";
import type { ReplicaLag } from "../health/replica-lag.ts";
import { type Layout, METADATA_GROUP } from "../layout/layout.ts";
import type { GroupTable } from "../routing/group-table.ts";
import type { Phase } from "../startup/startup.ts";

const BEHIND_FOR_SPACE =
  "the disk is full, so the replica has fallen behind: free disk space or drain the largest queues";

/** The part of the node engine that {@link NodeReadiness} reads. */
export interface ReadinessNode {
  readonly layout: Layout | undefined;
  readonly members: readonly MemberAddress[];
  readonly areAllConnected: boolean;
  readonly isMetadataCurrent: boolean;
  readonly memoryShortage: string | undefined;
  readonly groups: Pick<GroupTable, "leaderOf" | "isStopped">;
  stoppedReplicas(): readonly ReplicaFault[];
  replica(group: GroupId): Replica | undefined;
  replicas(): Iterable<Replica>;
}

/** The engine's internal state that {@link NodeReadiness} reads. */
export interface NodeReadinessDeps {
  phase(): Phase;
  /** Explains which data that the node needs cannot be repaired, if any. */
  whyRepairIsStuck(): string | undefined;
  /** Describes the peers with which this node does not replicate, because of their release or their lineage. */
  describePeerConflicts(): string | undefined;
  whyMigrationIsIncomplete(): string | undefined;
  /** False if placement is disabled. */
  readonly hasGroups: boolean;
  readonly replicaLag: Pick<ReplicaLag, "whyBehind">;
  report(peer: NodeId): NodeReport;
}

/** Explains to an operator why a node is not ready. */
export class NodeReadiness {
  readonly #id: NodeId;
  readonly #node: ReadinessNode;
  readonly #deps: NodeReadinessDeps;
  readonly #groups: GroupReadiness;

  constructor(id: NodeId, node: ReadinessNode, deps: NodeReadinessDeps) {
    this.#id = id;
    this.#node = node;
    this.#deps = deps;
    this.#groups = new GroupReadiness({
      id,
      replica: (group) => node.replica(group),
      isGroupStopped: (group) => node.groups.isStopped(group, node.layout),
      isReplicaStopped: (group) => node.stoppedReplicas().some((each) => each.group === group),
      whyReplicaIsBehind: (group) => {
        const replica = node.replica(group);
        return replica && deps.replicaLag.whyBehind(replica);
      },
      layout: () => node.layout,
      membershipOf: (group) => node.groups.leaderOf(group)?.membership,
      areAllConnected: () => node.areAllConnected,
    });
  }

  /** Returns why the node is not ready, or undefined if it is. */
  whyUnready(): string | undefined {
    return this.whyUnavailable() ?? this.whyBehind();
  }

  /** Returns why a replica that a group relies on is behind, or undefined if none is. */
  whyBehind(): string | undefined {
    return this.#groups.whyBehind();
  }

  /** Returns why the node would not be ready even if no replica were behind. */
  whyUnavailable(): string | undefined {
    const node = this.#node;
    const phase = this.#deps.phase();
    const why = node.memoryShortage ?? this.whyNotMember();
    if (why !== undefined || phase.kind !== "running") return why;
    // Such a node is of no use to the quorum, so a rolling restart must not stop another one.
    for (const { group, snapshots } of node.replicas())
      if (snapshots.isBehindForSpace) return `group ${group}: ${BEHIND_FOR_SPACE}`;
    if (node.layout !== undefined && !node.isMetadataCurrent) {
      return "catching up: this node's copy of the cluster's metadata is out of date";
    }
    return this.#deps.hasGroups ? this.#groups.whyUnready(phase.storage.boot) : undefined;
  }

  /** Returns why the node is not a working member of group 0, or undefined if it is. */
  whyNotMember(): string | undefined {
    const deps = this.#deps;
    const phase = deps.phase();
    if (phase.kind === "greeting")
      return deps.describePeerConflicts() ?? phase.bootstrap.whyWaiting();
    const stuck = deps.whyRepairIsStuck();
    if (stuck !== undefined) return stuck;
    const replica = this.#node.replica(METADATA_GROUP);
    if (phase.kind !== "running" || replica === undefined) return "starting";
    const why = whyUnready(replica, {
      boot: phase.storage.boot,
      isAlone: this.#node.members.every(({ id }) => id === this.#id),
      hasGroups: deps.hasGroups,
      report: (id) => deps.report(id),
    });
    // Without a leader, conflicting peers are the likely cause. They would be reported as unreachable.
    return (
      (replica.role.leader === 0 ? deps.describePeerConflicts() : undefined) ??
      why ??
      deps.whyMigrationIsIncomplete()
    );
  }
}
