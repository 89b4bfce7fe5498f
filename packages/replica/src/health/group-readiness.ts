/**
 * The part of a node's readiness that concerns data groups. A rolling restart stops the next node once this one is
 * ready, so it must count towards the quorum of every group that relies on it.
 */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { Membership, Raft, RaftStatus, SoftState } from "@kqueuey/raft";
import { hasEnoughVoters, isVoter, VOTERS_MIN } from "../layout/cluster-view.ts";
import { type GroupPlacement, type Layout, METADATA_GROUP } from "../layout/layout.ts";
import { whyNotCounted } from "./voter-readiness.ts";

/** A node that has lost a replica cannot tell whether the group still counts it as a voter. */
const LEAVING_WITHOUT_DATA =
  "being removed: this node has no usable replica, and the group has not confirmed its removal yet";

/** The part of a replica that {@link GroupReadiness} reads. */
export interface GroupReadinessReplica {
  readonly role: SoftState;
  readonly isNewCluster: boolean;
  readonly raft: Pick<Raft, "recordedMatches"> & {
    status(): Pick<
      RaftStatus,
      "id" | "incarnation" | "probation" | "membership" | "commit" | "applied"
    >;
  };
}

/** The collaborators of {@link GroupReadiness}. */
export interface GroupReadinessDeps {
  readonly id: NodeId;
  replica(group: GroupId): GroupReadinessReplica | undefined;
  /** Returns true if a bug has stopped so many replicas of the group that it cannot elect a leader. */
  isGroupStopped(group: GroupId): boolean;
  /** Returns true if a bug has stopped this node's replica of the group. */
  isReplicaStopped(group: GroupId): boolean;
  /** Explains why this node's replica of the group is behind, if it has one that is. */
  whyReplicaIsBehind(group: GroupId): string | undefined;
  layout(): Layout | undefined;
  /** Returns the committed membership that the group's leader reports, if there is one. */
  readonly membershipOf: (group: GroupId) => Membership | undefined;
  /** Returns true if every node is connected, so that a new cluster can create its data groups at once. */
  areAllConnected(): boolean;
}

/** Explains why a node that counts in group 0 is not ready yet. */
export class GroupReadiness {
  readonly #deps: GroupReadinessDeps;
  /** The commit index of group 0 when this process first counted in it. */
  #countedAt: number | undefined;
  #hasFirstGroups = false;
  /**
   * The groups that had enough voters without this node while it was ready. The node stays ready while it copies one of
   * them, or the parallel repairs after a failure would take every node out of the load balancer at once.
   */
  readonly #independent = new Set<GroupId>();

  constructor(deps: GroupReadinessDeps) {
    this.#deps = deps;
  }

  /** Returns the reason, or undefined if the node is ready. Call it only while the node counts in group 0. */
  whyUnready(boot: number): string | undefined {
    const deps = this.#deps;
    const metadata = deps.replica(METADATA_GROUP);
    if (metadata === undefined) return "starting";
    const { commit, applied } = metadata.raft.status();
    this.#countedAt ??= commit;
    // A node counts as soon as it has the log, but an older layout may not list all the groups that rely on it.
    if (applied < this.#countedAt) return "catching up: applying the cluster's metadata";
    const placements = deps.layout()?.groups ?? [];
    this.#hasFirstGroups ||= hasFirstGroups(placements, deps.id);
    if (!this.#hasFirstGroups && metadata.isNewCluster && deps.areAllConnected()) {
      return "starting: creating the data groups of the new cluster";
    }
    for (const placement of placements) {
      const why = this.#whyNotCountedIn(placement, boot);
      if (why === undefined) {
        const { id, nodes } = placement;
        // A copy is complete only when it has caught up.
        const isCopying = this.#independent.has(id) && deps.whyReplicaIsBehind(id) !== undefined;
        if (nodes.includes(deps.id) && !isCopying) this.#independent.delete(id);
      } else if (!this.#isStillIndependent(placement.id)) return `group ${placement.id}: ${why}`;
    }
    this.#noteIndependentGroups(placements);
    return undefined;
  }

  /** Returns why a replica is behind, or undefined if none is. The groups that `whyUnready` exempts do not count. */
  whyBehind(): string | undefined {
    const deps = this.#deps;
    const inMetadata = deps.whyReplicaIsBehind(METADATA_GROUP);
    if (inMetadata !== undefined) return inMetadata;
    for (const placement of deps.layout()?.groups ?? []) {
      const why = deps.whyReplicaIsBehind(placement.id);
      if (why !== undefined && this.#isReliedOn(placement)) return `group ${placement.id}: ${why}`;
    }
    return undefined;
  }

  #isReliedOn({ id: group, state, nodes, leaving }: GroupPlacement): boolean {
    const deps = this.#deps;
    if (state === "founding" || deps.isGroupStopped(group)) return false;
    if (nodes.includes(deps.id)) return !this.#isStillIndependent(group);
    // A leaving replica receives no more entries once the group has removed it.
    const membership = deps.membershipOf(group) ?? deps.replica(group)?.raft.status().membership;
    return leaving.includes(deps.id) && isVoter(membership, deps.id);
  }

  #noteIndependentGroups(placements: readonly GroupPlacement[]): void {
    const { id: self } = this.#deps;
    for (const { id, nodes, leaving } of placements) {
      if (nodes.includes(self) || leaving.includes(self)) continue;
      const hasEnough = this.#hasEnoughOtherVoters(id);
      if (hasEnough === true) this.#independent.add(id);
      else if (hasEnough === false) this.#independent.delete(id);
    }
  }

  /** A group may lose a voter while this node copies it, and then relies on the copy. */
  #isStillIndependent(group: GroupId): boolean {
    if (this.#hasEnoughOtherVoters(group) === false) this.#independent.delete(group);
    return this.#independent.has(group);
  }

  /** Returns undefined while the group's membership is unknown or changing. */
  #hasEnoughOtherVoters(group: GroupId): boolean | undefined {
    const members = this.#deps.membershipOf(group)?.members;
    if (members === undefined) return undefined;
    let voters = 0;
    for (const { id, role } of members) if (role === "voter" && id !== this.#deps.id) voters += 1;
    return voters >= VOTERS_MIN;
  }

  #whyNotCountedIn(placement: GroupPlacement, boot: number): string | undefined {
    // A group that is being founded has no queues. Waiting for it would make all nodes unready during an upgrade.
    if (placement.state === "founding") return undefined;
    const { id } = this.#deps;
    const isListed = placement.nodes.includes(id);
    if (!isListed && !placement.leaving.includes(id)) return undefined;
    // Waiting for a stopped group would take all its nodes, and thus their other groups, out of the load balancer.
    if (this.#deps.isGroupStopped(placement.id)) return undefined;
    if (this.#deps.isReplicaStopped(placement.id))
      return "the replica has stopped after an internal error: run kqueuey doctor";
    const replica = this.#deps.replica(placement.id);
    if (replica === undefined) return isListed ? "opening the replica" : LEAVING_WITHOUT_DATA;
    const status = replica.raft.status();
    const own = status.membership.members.find((member) => member.id === id);
    // A leaving replica is part of the quorum until the group removes it.
    if (!isListed && status.probation) return LEAVING_WITHOUT_DATA;
    if (!isListed && own?.role !== "voter") {
      // The node that replaces this one may not know yet that the group relies on its copy.
      return hasEnoughVoters(status.membership, placement) ? undefined : LEAVING_WITHOUT_DATA;
    }
    if (status.probation) {
      return "in probation: the replica is new, or its data was corrupt or lost, and the group's leader has not admitted it yet";
    }
    if (replica.role.leader === 0) {
      return `no leader: a majority of nodes ${placement.nodes.join(", ")} must be running with their data`;
    }
    return whyNotCounted(status, replica.raft.recordedMatches(), boot);
  }
}

/** Returns true if some group takes queues, and none of this node's groups is still being founded. */
function hasFirstGroups(placements: readonly GroupPlacement[], id: NodeId): boolean {
  return (
    placements.some(({ state }) => state === "active") &&
    placements.every(({ state, nodes }) => state === "active" || !nodes.includes(id))
  );
}
