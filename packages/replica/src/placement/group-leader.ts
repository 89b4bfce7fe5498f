/**
 * The placement duties of a data group's leader. It copies the secret, the feature level and the group's placement from
 * this node's replica of group 0 into the group's log, in that order. It brings the Raft membership to the placement,
 * and hands over to the preferred leader. It acts only on the placement in the group's own state machine, so a stale
 * replica of group 0 cannot undo anything.
 */
import type { LogIndex, MonotonicMs, NodeId } from "@kqueuey/base";
import {
  encodeInitCluster,
  encodeRaiseLevel,
  encodeSetLayout,
  NO_REQUEST_ID,
} from "@kqueuey/queue";
import type { MemberChange, RaftStatus } from "@kqueuey/raft";
import type { Replica } from "../group/replica.ts";
import { type ClusterView, isVoter } from "../layout/cluster-view.ts";
import { decodePlacement, encodePlacement, type GroupPlacement } from "../layout/layout.ts";
import { LocalProposer } from "./local-proposer.ts";
import { type PeerHealth, PreferredLeader } from "./preferred-leader.ts";

/** A leader accepts no commands during a transfer, so it pauses after one that failed. */
const TRANSFER_EVERY_MS = 10_000;

/** What this node's replica of group 0 holds for a data group. */
export interface GroupMetadata {
  readonly secret: Uint8Array | undefined;
  readonly level: number;
  readonly placement: GroupPlacement;
}

/** The part of a data group's replica that its leader's duties use. */
export interface LedReplica extends Pick<Replica, "submit"> {
  readonly machine: Pick<Replica["machine"], "secret" | "level" | "layout" | "appliedIndex">;
  readonly raft: Pick<Replica["raft"], "lastIndex" | "changeMembership" | "transferLeadership"> & {
    status(): Pick<RaftStatus, "id" | "commit" | "membership" | "peers">;
  };
}

/** The duties of one period of leadership. */
export class GroupLeaderDuties {
  readonly #replica: LedReplica;
  readonly #proposer = new LocalProposer();
  /** The log up to this index may hold a placement that an earlier leader has already acted on. */
  readonly #inheritedIndex: LogIndex;
  readonly #preferred: PreferredLeader;
  #nextTransferMs = 0;
  #hasProposedLevel = false;

  constructor(replica: LedReplica, handOverAfterMs: number, health: PeerHealth) {
    this.#preferred = new PreferredLeader(handOverAfterMs, health);
    this.#replica = replica;
    this.#inheritedIndex = replica.raft.lastIndex;
  }

  /** Takes the next step, if one is due. */
  run(metadata: GroupMetadata, view: ClusterView, nowMs: MonotonicMs): void {
    const { machine, raft } = this.#replica;
    if (machine.appliedIndex < this.#inheritedIndex) return;
    if (!this.#proposer.isBusy) this.#copy(metadata);
    const placement = decodePlacement(machine.layout);
    if (placement === undefined) return;
    const { nodes } = placement;
    const status = raft.status();
    const self = status.id;
    const change = nextMemberChange(status, nodes);
    const mustLeave = change.some(({ id }) => id === self);
    if (change.length > 0 && !mustLeave) raft.changeMembership(change, { canWait: true });
    this.#preferred.observe(status, nowMs);
    const successor = mustLeave
      ? this.#preferred.anySuccessor(view, nodes)
      : this.#preferred.dueSuccessor(view, { self, nodes }, nowMs);
    if (successor === undefined || nowMs < this.#nextTransferMs) return;
    this.#nextTransferMs = nowMs + TRANSFER_EVERY_MS;
    raft.transferLeadership(successor);
  }

  #copy({ secret, level, placement }: GroupMetadata): void {
    const replica = this.#replica;
    const { machine } = replica;
    const requestId = NO_REQUEST_ID;
    if (secret === undefined) return;
    const isOutdated = placement.epoch > (machine.layout?.version ?? 0);
    // A dead member keeps the level from rising, and only a new placement removes that member.
    const defersLevel = this.#hasProposedLevel && isOutdated && machine.layout !== undefined;
    this.#hasProposedLevel = false;
    if (machine.secret === undefined) {
      this.#proposer.submit(replica, (writer) => encodeInitCluster(writer, { requestId, secret }));
    } else if (machine.level < level && !defersLevel) {
      this.#hasProposedLevel = true;
      this.#proposer.submit(replica, (writer) => encodeRaiseLevel(writer, { requestId, level }));
    } else if (isOutdated) {
      this.#proposer.submit(replica, (out) => encodeSetLayout(out, encodePlacement(placement)));
    }
  }
}

/** Returns the next change that brings a group's membership to `nodes`. It is empty if none is possible or needed. */
export function nextMemberChange(
  { id: self, membership, peers }: Pick<RaftStatus, "id" | "membership" | "peers">,
  nodes: readonly NodeId[],
): readonly MemberChange[] {
  const surplus = membership.members.filter(({ id }) => !nodes.includes(id));
  const missing = nodes.filter((node) => !membership.members.some(({ id }) => id === node));
  // These changes leave the voters as they are. Raft promotes an added node when it has caught up.
  const harmless = [
    ...missing.map((id): MemberChange => ({ kind: "add", id })),
    ...surplus
      .filter(({ role }) => role !== "voter")
      .map(({ id }): MemberChange => ({ kind: "remove", id })),
  ];
  if (harmless.length > 0) return harmless;
  if (!nodes.every((node) => isVoter(membership, node))) return [];
  const isActive = (node: NodeId): boolean =>
    node === self || peers.some(({ id, active }) => id === node && active);
  // A working voter stays while one of `nodes` is down, because the planner may yet cancel the move.
  if (!nodes.every(isActive) && surplus.some(({ id }) => isActive(id))) return [];
  // If the voters were removed one at a time, a working voter could be removed before a dead one. The group would then
  // tolerate fewer failures than it does before or after the whole change.
  return surplus.map(({ id }) => ({ kind: "remove", id }));
}
