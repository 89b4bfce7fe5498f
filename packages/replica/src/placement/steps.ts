/** The steps that the planner takes, and their effect on the layout. */
import type { GroupId, Incarnation, NodeId } from "@kqueuey/base";
import { incarnation } from "@kqueuey/base";
import type { GroupPlacement, Layout } from "../layout/layout.ts";

/**
 * Why a replica moves.
 *
 * - `restore`: the group lacks a replica, or has one on a dead node.
 * - `remove-node`: an operator is removing the node.
 * - `cancel`: the node that was receiving a copy is down or has no space.
 * - `shrink`: the group has more replicas than the replication factor.
 * - `zones`: the move spreads the group over more zones.
 * - `balance`: the move evens out the number of replicas per node.
 */
export type MoveReason = "restore" | "remove-node" | "cancel" | "shrink" | "zones" | "balance";

/** Adds a replica on `to`, and then removes the one on `from`. At least one of them is defined. */
export interface MoveStep {
  readonly kind: "move";
  readonly group: GroupId;
  readonly from: NodeId | undefined;
  readonly to: NodeId | undefined;
  readonly reason: MoveReason;
}

/** Creates a group. The first of its nodes is the founder. */
export interface FoundStep extends Pick<GroupPlacement, "founder" | "nodes"> {
  readonly kind: "found";
  readonly group: GroupId;
}

/** Makes a node the preferred leader of a group. */
export interface PreferStep {
  readonly kind: "prefer";
  readonly group: GroupId;
  readonly node: NodeId;
}

/** Records the result of earlier work: a founding has succeeded or failed, or a group has removed its leaving nodes. */
export type RecordStep =
  | { readonly kind: "activate" | "abandon"; readonly group: GroupId }
  | { readonly kind: "confirm"; readonly group: GroupId; readonly lastIncarnation: Incarnation };

/** One change of the layout. */
export type LayoutStep = MoveStep | FoundStep | PreferStep | RecordStep;

/** Makes a learner of group 0 a voter, or a voter a learner. */
export interface VoterStep {
  readonly kind: "promote" | "demote";
  readonly node: NodeId;
}

/** Returns the layout after a step. The caller sets the version, because one version may hold several steps. */
export function applyStep(layout: Layout, step: LayoutStep): Layout {
  const update = (change: (placement: GroupPlacement) => GroupPlacement): Layout => ({
    ...layout,
    groups: layout.groups.map((each) => (each.id === step.group ? change(each) : each)),
  });
  switch (step.kind) {
    case "found":
      return { ...layout, nextGroup: step.group + 1, groups: [...layout.groups, founded(step)] };
    case "abandon":
      return { ...layout, groups: layout.groups.filter(({ id }) => id !== step.group) };
    case "activate":
      return update((placement) => ({ ...placement, state: "active" }));
    case "confirm":
      return update((each) => ({ ...each, leaving: [], lastIncarnation: step.lastIncarnation }));
    case "move":
      return update((placement) => moved(placement, step));
    case "prefer":
      return update((placement) => ({
        ...placement,
        epoch: placement.epoch + 1,
        nodes: [step.node, ...placement.nodes.filter((node) => node !== step.node)],
      }));
  }
}

function founded({ group, founder, nodes }: FoundStep): GroupPlacement {
  const lastIncarnation = incarnation(0);
  return { id: group, epoch: 1, state: "founding", founder, nodes, leaving: [], lastIncarnation };
}

/** The new node takes the old one's place in the order of preference. */
function moved(placement: GroupPlacement, { from, to }: MoveStep): GroupPlacement {
  const added = to === undefined ? [] : [to];
  const nodes =
    from === undefined
      ? [...placement.nodes, ...added]
      : placement.nodes.flatMap((node) => (node === from ? added : [node]));
  const leaving = placement.leaving.filter((node) => node !== to);
  if (from !== undefined) leaving.push(from);
  return { ...placement, epoch: placement.epoch + 1, nodes, leaving };
}
