/** Describes the planner's work for operators. */
import type { GroupId, NodeId } from "@kqueuey/base";
import { bootstrapMembership } from "@kqueuey/raft";
import { type ClusterView, isSettled, isUp, isVoter } from "../layout/cluster-view.ts";
import { type GroupPlacement, type Layout, METADATA_GROUP } from "../layout/layout.ts";
import { nextVoterStep } from "./metadata-voters.ts";
import { nextStep } from "./planner.ts";
import { applyStep, type LayoutStep, type MoveReason, type VoterStep } from "./steps.ts";

/** One step of the planner. */
export interface PlanStep {
  /**
   * - `found`: creates the group, with `to` as its founder.
   * - `move`: adds a replica on `to`, and then removes the one on `from`. One of them may be missing.
   * - `prefer`: makes `to` the group's preferred leader.
   * - `promote`: makes `to` a voter of group 0.
   * - `demote`: makes `from` a learner of group 0.
   */
  readonly kind: "found" | "move" | "prefer" | "promote" | "demote";
  readonly group: GroupId;
  readonly from?: NodeId | undefined;
  readonly to?: NodeId | undefined;
  /** The reason for a move. It is not recorded, so a move in progress has none. */
  readonly reason?: MoveReason;
}

/** A node that is down and still has replicas of data groups. */
export interface DownNode {
  readonly node: NodeId;
  /** The time until the planner gives up on the node. It is 0 if the planner already has. */
  readonly deadInMs: number;
  /**
   * - `moving`: the steps in `next` take all of the node's replicas.
   * - `waiting`: the steps in `later` take the rest of them.
   * - `stuck`: some of them cannot move, because their group has no leader or no other node can take them.
   */
  readonly outlook: "moving" | "waiting" | "stuck";
}

/** The state of placement as one node sees it. */
export interface Plan {
  /** The replication factor. */
  readonly replicas: number;
  /** True if an operator has stopped the planner. Steps in progress still finish, and new groups are still founded. */
  readonly isStopped: boolean;
  /** The steps in progress. */
  readonly running: readonly PlanStep[];
  /** The first 20 steps that follow if the cluster stays as it is, and if the planner is not stopped. */
  readonly next: readonly PlanStep[];
  readonly down: readonly DownNode[];
  /** The steps that follow `next` if the nodes that are down stay down until they are dead. Both share the limit. */
  readonly later: readonly PlanStep[];
}

/** The steps that the planner would take, and the state after them. */
interface Prediction {
  readonly steps: readonly PlanStep[];
  readonly layout: Layout;
  readonly view: ClusterView;
  /** False if the prediction stopped at its limit. */
  readonly isComplete: boolean;
}

const NEXT_STEPS_MAX = 20;

/** Builds the plan. */
export function describePlan(layout: Layout, view: ClusterView): Plan {
  const next = predict({ ...layout, isStopped: false }, view, NEXT_STEPS_MAX);
  const later = predict(next.layout, afterWaiting(next.view), NEXT_STEPS_MAX - next.steps.length);
  const outlookOf = (node: NodeId): DownNode["outlook"] => {
    if (!hasReplicas(next.layout, node)) return "moving";
    return later.isComplete && hasReplicas(later.layout, node) ? "stuck" : "waiting";
  };
  const down = [...view.nodes.values()].filter(
    (node) => !isUp(node) && hasReplicas(layout, node.id),
  );
  return {
    replicas: layout.replicas,
    isStopped: layout.isStopped,
    running: layout.groups.flatMap((placement) => runningSteps(view, placement)),
    next: next.steps,
    down: down.map(({ id, downMs }) => ({
      node: id,
      deadInMs: Math.max(0, Math.ceil(view.deadAfterMs - downMs)),
      outlook: outlookOf(id),
    })),
    later: later.steps,
  };
}

function hasReplicas({ groups }: Layout, node: NodeId): boolean {
  return groups.some(({ nodes }) => nodes.includes(node));
}

/** Returns the view in which every node that is down has become dead. */
function afterWaiting(view: ClusterView): ClusterView {
  const nodes = new Map(view.nodes);
  for (const node of view.nodes.values()) {
    if (!isUp(node)) nodes.set(node.id, { ...node, downMs: view.deadAfterMs });
  }
  return { ...view, nodes };
}

function runningSteps(view: ClusterView, placement: GroupPlacement): PlanStep[] {
  const { id: group, founder, leaving, nodes, state } = placement;
  if (state === "founding") return [{ kind: "found", group, to: founder.node }];
  const membership = view.groups.get(group)?.membership;
  const joining = membership === undefined ? [] : nodes.filter((id) => !isVoter(membership, id));
  return Array.from({ length: Math.max(joining.length, leaving.length) }, (_, at) => ({
    kind: "move",
    group,
    from: leaving[at],
    to: joining[at],
  }));
}

/** Runs the planner against a cluster in which every step succeeds. */
function predict(current: Layout, currentView: ClusterView, stepsMax: number): Prediction {
  const steps: PlanStep[] = [];
  let layout = current;
  let view = currentView;
  let isWaiting = false;
  while (steps.length < stepsMax) {
    const voterStep = nextVoterStep(layout, view);
    const step = voterStep === undefined ? nextStep(layout, view) : undefined;
    if (voterStep !== undefined) {
      steps.push(describeVoterStep(voterStep));
      view = afterVoterStep(view, voterStep);
    } else if (step !== undefined) {
      steps.push(...describeStep(step));
      layout = applyStep(layout, step);
    } else if (isWaiting) break;
    else view = afterCompletion(view, layout);
    isWaiting = voterStep === undefined && step === undefined;
  }
  return { steps, layout, view, isComplete: steps.length < stepsMax };
}

function describeVoterStep({ kind, node }: VoterStep): PlanStep {
  const group = METADATA_GROUP;
  return kind === "promote" ? { kind, group, to: node } : { kind, group, from: node };
}

function describeStep(step: LayoutStep): PlanStep[] {
  switch (step.kind) {
    case "move":
      return [step];
    case "found":
      return [{ kind: "found", group: step.group, to: step.founder.node }];
    case "prefer":
      return [{ kind: "prefer", group: step.group, to: step.node }];
    case "activate":
    case "abandon":
    case "confirm":
      return [];
  }
}

/** Returns the view after a change of group 0's voters. */
function afterVoterStep(view: ClusterView, step: VoterStep): ClusterView {
  const nodes = new Map(view.nodes);
  const node = nodes.get(step.node);
  const role = step.kind === "promote" ? "voter" : "learner";
  if (node !== undefined) nodes.set(step.node, { ...node, role });
  return { ...view, nodes };
}

/** Returns the view after every group that has a leader, or is being founded, has reached its placement. */
function afterCompletion(view: ClusterView, layout: Layout): ClusterView {
  const groups = new Map(view.groups);
  for (const placement of layout.groups) {
    const { id, epoch, nodes, state } = placement;
    if (isSettled(view, placement) || (state === "active" && !groups.has(id))) continue;
    groups.set(id, { epoch, membership: bootstrapMembership(nodes) });
  }
  return { ...view, groups };
}
