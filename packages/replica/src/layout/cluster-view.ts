/** The planner's input: what one node knows about the cluster's nodes and data groups at one moment. */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { MemberRole, Membership } from "@kqueuey/raft";
import type { GroupPlacement } from "./layout.ts";

/** One member of the cluster. */
export interface NodeView {
  readonly id: NodeId;
  /** The node's role in group 0. */
  readonly role: MemberRole;
  /** The failure domain. Nodes with equal values are expected to fail together. */
  readonly zone: string;
  /** The boot number of the node's process if the node is up, which means reachable and admitted to group 0. */
  readonly boot: number | undefined;
  /** For how long the observer has seen the node down. It is 0 if the node is up. */
  readonly downMs: number;
  /** True if the node's disk is full or nearly full, or was so recently. */
  readonly isFull: boolean;
  readonly isDrained: boolean;
  /** True if an operator is removing the node. */
  readonly isLeaving: boolean;
}

/** What the leader of a data group reports. */
export interface GroupView {
  /** The epoch of the placement that the group has applied. */
  readonly epoch: number;
  /** The committed membership, or undefined during a change. */
  readonly membership: Membership | undefined;
}

/** The nodes and data groups of a cluster. */
export interface ClusterView {
  /** The members of group 0, in the order of their ids. */
  readonly nodes: ReadonlyMap<NodeId, NodeView>;
  /** The data groups that have a leader. */
  readonly groups: ReadonlyMap<GroupId, GroupView>;
  /** For how long the observer has seen each of the other data groups without a leader. */
  readonly leaderlessMs: ReadonlyMap<GroupId, number>;
  /** The number of queues, partitions and topics in each data group. */
  readonly queues: ReadonlyMap<GroupId, number>;
  /** The leader of group 0, or 0 if it is unknown. */
  readonly leader: NodeId | 0;
  /** A node that is down for this long is dead, and loses its replicas. */
  readonly deadAfterMs: number;
}

/** A group with fewer voters does not survive the restart of one. */
export const VOTERS_MIN = 3;

/** A copy onto a node is cancelled when the node has been down for this fraction of `deadAfterMs`. */
const CANCEL_FRACTION = 0.1;

/** Returns true if the node is a member that is reachable and admitted to group 0. */
export function isUp(node: NodeView | undefined): boolean {
  return node?.boot !== undefined;
}

/** Returns true if the node should hold nothing, because it is dead, is being removed or is no longer a member. */
export function isLost(view: ClusterView, node: NodeView | undefined): boolean {
  return node === undefined || node.isLeaving || node.downMs >= view.deadAfterMs;
}

/** Returns true if the node has been down for too long to wait for it to finish a copy. */
export function isStalled(view: ClusterView, node: NodeView): boolean {
  return node.downMs >= view.deadAfterMs * CANCEL_FRACTION;
}

/** Returns true if the node can take a new replica. */
export function acceptsReplicas(node: NodeView): boolean {
  return isUp(node) && !node.isLeaving && !node.isFull;
}

/** Returns the number of members that are not being removed. Dead ones count, so that no failure shrinks a group. */
export function stayingCount(view: ClusterView): number {
  return [...view.nodes.values()].filter(({ isLeaving }) => !isLeaving).length;
}

/** Returns true if the node is a voter in the membership. */
export function isVoter(membership: Membership | undefined, node: NodeId): boolean {
  return membership?.members.some(({ id, role }) => id === node && role === "voter") === true;
}

/** Returns true if the group has enough voters to survive the restart of one, or as many as its placement allows. */
export function hasEnoughVoters({ members }: Membership, { nodes }: GroupPlacement): boolean {
  const voters = members.filter(({ role }) => role === "voter").length;
  return voters >= Math.min(VOTERS_MIN, nodes.length);
}

/** Returns true if the group has applied this placement and all of the placement's nodes are committed voters. */
export function isComplete(view: ClusterView, placement: GroupPlacement): boolean {
  const group = view.groups.get(placement.id);
  if (group?.epoch !== placement.epoch) return false;
  return placement.nodes.every((node) => isVoter(group.membership, node));
}

/** Returns true if the group is active and has no change in progress. */
export function isSettled(view: ClusterView, placement: GroupPlacement): boolean {
  const { state, leaving } = placement;
  return state === "active" && leaving.length === 0 && isComplete(view, placement);
}

/** Returns how many of `nodes` are in the zone of `node`. */
export function countInZone(view: ClusterView, nodes: readonly NodeId[], node: NodeId): number {
  const zone = view.nodes.get(node)?.zone;
  let count = 0;
  for (const other of nodes) if (view.nodes.get(other)?.zone === zone) count += 1;
  return count;
}

/** Returns the item with the lowest cost. Costs are compared element by element, and the first item wins a tie. */
export function cheapest<T>(
  items: Iterable<T>,
  costOf: (item: T) => readonly number[],
): T | undefined {
  let best: { readonly item: T; readonly cost: readonly number[] } | undefined;
  for (const item of items) {
    const cost = costOf(item);
    if (best === undefined || isLower(cost, best.cost)) best = { item, cost };
  }
  return best?.item;
}

function isLower(one: readonly number[], other: readonly number[]): boolean {
  for (const [at, value] of one.entries()) {
    const difference = value - (other[at] ?? 0);
    if (difference !== 0) return difference < 0;
  }
  return false;
}
