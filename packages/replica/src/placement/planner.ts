/**
 * The planner: a pure function from the layout and a view of the cluster to the next change of the layout. See
 * docs/internals/groups/placement.md.
 */
import { type ClusterView, hasEnoughVoters, isSettled } from "../layout/cluster-view.ts";
import type { GroupPlacement, Layout } from "../layout/layout.ts";
import { concludeFounding, nextFounding } from "./founding.ts";
import { nextPreference } from "./leader-balance.ts";
import { nextImprovement, nextRepair } from "./moves.ts";
import type { LayoutStep, RecordStep } from "./steps.ts";

const REPLICAS_DEFAULT = 3;
const REPLICAS_OF_LARGE_CLUSTER = 5;

/** Returns the first layout of a cluster. An upgraded cluster keeps as many copies of its messages as it had. */
export function firstLayout(voters: number, isNewCluster: boolean): Layout {
  const ofNew = voters >= REPLICAS_OF_LARGE_CLUSTER ? REPLICAS_OF_LARGE_CLUSTER : REPLICAS_DEFAULT;
  const replicas = isNewCluster ? ofNew : Math.max(REPLICAS_DEFAULT, voters);
  return { version: 0, replicas, isStopped: false, nextGroup: 1, groups: [] };
}

/** Returns the next step, or undefined if there is nothing to do until the cluster changes or a step completes. */
export function nextStep(layout: Layout, view: ClusterView): LayoutStep | undefined {
  for (const placement of layout.groups) {
    const isFounding = placement.state === "founding";
    const step = isFounding ? concludeFounding(view, placement) : confirmRemoval(view, placement);
    if (step !== undefined) return step;
  }
  const founding = nextFounding(layout, view);
  if (founding !== undefined || layout.isStopped) return founding;
  const repair = nextRepair(layout, view);
  if (repair !== undefined) return repair;
  // Optional work runs one step at a time, and only while every group has a leader.
  if (!layout.groups.every((placement) => isSettled(view, placement))) return undefined;
  return nextImprovement(layout, view) ?? nextPreference(layout, view);
}

/** Records that a group has removed its leaving nodes, which allows them to delete their replicas. */
function confirmRemoval(view: ClusterView, placement: GroupPlacement): RecordStep | undefined {
  const group = view.groups.get(placement.id);
  if (placement.leaving.length === 0 || group?.membership === undefined) return undefined;
  // At an earlier epoch, the group may still add a node that is leaving now.
  if (group.epoch !== placement.epoch) return undefined;
  const { members, lastIncarnation } = group.membership;
  if (members.some(({ id }) => placement.leaving.includes(id))) return undefined;
  // The new node may not know yet that the group relies on it. Until it votes, the leaving node reports as not ready.
  if (!hasEnoughVoters(group.membership, placement)) return undefined;
  return { kind: "confirm", group: placement.id, lastIncarnation };
}
