/** Tracks the progress of all peers on the leader and computes quorums from it. */
import type { NodeId } from "@kqueuey/base";
import { jointHolds, jointIndex, type VoterSets, voterSets } from "../quorum/joint.ts";
import type { Member, Membership } from "../types.ts";
import { createProgress, type Progress } from "./progress.ts";

/** The leader itself, which counts in quorums but has no `Progress`. */
export interface LocalNode {
  readonly id: NodeId;
  /** Returns the leader's own durable index. */
  readonly durableTo: () => number;
}

/** The progress of every peer, and the voters of the current membership. */
export class ProgressTracker {
  readonly #self: LocalNode;
  readonly #peers = new Map<NodeId, Progress>();
  #voters: VoterSets = { incoming: [], outgoing: [] };
  // Allocated once, because the quorum index is computed for every acknowledgement.
  readonly #matchOf = (member: Member): number => {
    if (member.id === this.#self.id) return this.#self.durableTo();
    return this.#current(member)?.match ?? 0;
  };

  constructor(self: LocalNode) {
    this.#self = self;
  }

  /** The progress of every peer, including learners and those that are leaving. */
  get peers(): Iterable<Progress> {
    return this.#peers.values();
  }

  get voters(): VoterSets {
    return this.#voters;
  }

  get(id: NodeId): Progress | undefined {
    return this.#peers.get(id);
  }

  /** Switches to a new membership. New members and new incarnations start with empty progress. */
  applyMembership(membership: Membership, lastIndex: number, nowMs: number): void {
    this.#voters = voterSets(membership);
    for (const progress of this.#peers.values()) progress.leaving = true;
    const admit = (member: Member): void => {
      if (member.id === this.#self.id) return;
      const known = this.#peers.get(member.id);
      if (known?.incarnation === member.incarnation) known.leaving = false;
      else this.#peers.set(member.id, createProgress(member, lastIndex + 1, nowMs));
    };
    // Incarnations do not change during joint consensus, so a member that is in both sets is the same in each.
    membership.members.forEach(admit);
    membership.outgoing.forEach(admit);
  }

  /** Drops the removed peers once the current membership is committed. */
  dropLeaving(): void {
    for (const progress of this.#peers.values()) {
      if (progress.leaving) this.#peers.delete(progress.id);
    }
  }

  /** Returns the highest index that is durable on a quorum. */
  quorumIndex(): number {
    return jointIndex(this.#voters, this.#matchOf);
  }

  /** Returns true if this node and the peers that satisfy `test` form a quorum. */
  quorumHolds(test: (progress: Progress) => boolean): boolean {
    return jointHolds(this.#voters, (member) => {
      if (member.id === this.#self.id) return true;
      const progress = this.#current(member);
      return progress !== undefined && test(progress);
    });
  }

  /** Returns the member's progress only if it belongs to the same incarnation. */
  #current(member: Member): Progress | undefined {
    const progress = this.#peers.get(member.id);
    return progress?.incarnation === member.incarnation ? progress : undefined;
  }
}
