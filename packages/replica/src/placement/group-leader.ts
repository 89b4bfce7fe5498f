/**
 * The placement duties of a data group's leader. It copies the secret, the feature level and the group's placement from
 * this node's replica of group 0 into the group's log, in that order, and brings the Raft membership to the placement.
 * It acts only on the placement in the group's own state machine, so a stale replica of group 0 cannot undo anything.
 */
import type { LogIndex, NodeId } from "@kqueuey/base";
import {
  encodeInitCluster,
  encodeRaiseLevel,
  encodeSetLayout,
  NO_REQUEST_ID,
} from "@kqueuey/queue";
import type { MemberChange, RaftStatus } from "@kqueuey/raft";
import type { Replica } from "../replica.ts";
import { isVoter } from "./cluster-view.ts";
import { decodePlacement, encodePlacement, type GroupPlacement } from "./layout.ts";
import { LocalProposer } from "./local-proposer.ts";

/** What this node's replica of group 0 holds for a data group. */
export interface GroupMetadata {
  readonly secret: Uint8Array | undefined;
  readonly level: number;
  readonly placement: GroupPlacement | undefined;
}

/** The part of a data group's replica that its leader's duties use. */
export interface LedReplica extends Pick<Replica, "submit"> {
  readonly machine: Pick<Replica["machine"], "secret" | "level" | "layout" | "appliedIndex">;
  readonly raft: Pick<
    Replica["raft"],
    "status" | "lastIndex" | "changeMembership" | "transferLeadership"
  >;
}

/** The duties of one period of leadership. */
export class GroupLeaderDuties {
  readonly #replica: LedReplica;
  readonly #proposer = new LocalProposer();
  /** The log up to this index may hold a placement that an earlier leader has already acted on. */
  readonly #inheritedIndex: LogIndex;

  constructor(replica: LedReplica) {
    this.#replica = replica;
    this.#inheritedIndex = replica.raft.lastIndex;
  }

  /** Takes the next step, if one is due. */
  run(metadata: GroupMetadata): void {
    const { machine, raft } = this.#replica;
    if (machine.appliedIndex < this.#inheritedIndex) return;
    if (!this.#proposer.isBusy) this.#copy(metadata);
    const placement = decodePlacement(machine.layout);
    if (placement === undefined) return;
    const status = raft.status();
    const change = nextMemberChange(status, placement.nodes);
    if (change.some(({ id }) => id === status.id)) this.#handOver(status, placement.nodes);
    else if (change.length > 0) raft.changeMembership(change);
  }

  #copy({ secret, level, placement }: GroupMetadata): void {
    const replica = this.#replica;
    const { machine } = replica;
    const requestId = NO_REQUEST_ID;
    if (secret === undefined || placement === undefined) return;
    if (machine.secret === undefined) {
      this.#proposer.submit(replica, (writer) => encodeInitCluster(writer, { requestId, secret }));
    } else if (machine.level < level) {
      this.#proposer.submit(replica, (writer) => encodeRaiseLevel(writer, { requestId, level }));
    } else if (placement.epoch > (machine.layout?.version ?? 0)) {
      this.#proposer.submit(replica, (out) => encodeSetLayout(out, encodePlacement(placement)));
    }
  }

  #handOver({ peers }: RaftStatus, nodes: readonly NodeId[]): void {
    const successor = nodes.find((node) => peers.some(({ id, active }) => id === node && active));
    if (successor !== undefined) this.#replica.raft.transferLeadership(successor);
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
  const removable = surplus.filter(({ id }) => !isActive(id) || nodes.every(isActive));
  const next = removable.find(({ id }) => !isActive(id)) ?? removable[0];
  return next === undefined ? [] : [{ kind: "remove", id: next.id }];
}
