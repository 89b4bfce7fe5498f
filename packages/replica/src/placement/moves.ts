/**
 * The planner's rules for moving replicas. A repair gives a group the right number of replicas on usable nodes. An
 * improvement lowers the sum of the squared replica counts per zone of one group or, without raising that, the sum of
 * the squared replica counts per node. Neither sum depends on which nodes are up, so improvements cannot oscillate.
 * Among equally good moves, the planner takes the one that spreads the queues best.
 */
import type { NodeId } from "@kqueuey/base";
import {
  acceptsReplicas,
  type ClusterView,
  cheapest,
  countInZone,
  isLost,
  isSettled,
  isStalled,
  isUp,
  isVoter,
  type NodeView,
} from "../layout/cluster-view.ts";
import type { GroupPlacement, Layout } from "../layout/layout.ts";
import { countReplicas, groupSize, type NodeCounts, QueueLoad } from "./load.ts";
import type { MoveReason, MoveStep } from "./steps.ts";

interface Situation {
  readonly view: ClusterView;
  readonly size: number;
  readonly replicas: NodeCounts;
  readonly queues: QueueLoad;
  /** The nodes that may be receiving a copy now. */
  readonly receiving: ReadonlySet<NodeId>;
}

/** Returns the most urgent repair. Repairs of different groups run at the same time, onto different nodes. */
export function nextRepair(layout: Layout, view: ClusterView): MoveStep | undefined {
  const situation: Situation = {
    view,
    size: groupSize(layout, view),
    replicas: countReplicas(layout),
    queues: new QueueLoad(layout, view, "stored"),
    receiving: new Set(layout.groups.flatMap((placement) => receivingNodes(view, placement))),
  };
  const repairs = layout.groups.flatMap((placement) => {
    // A group without a leader cannot change its membership, and its old nodes are the only ones that can revive it.
    const isLed = view.groups.get(placement.id)?.membership !== undefined;
    const step = isLed && placement.state === "active" ? repair(situation, placement) : undefined;
    const up = placement.nodes.filter((node) => isUp(view.nodes.get(node))).length;
    return step === undefined ? [] : [{ step, up }];
  });
  return cheapest(repairs, ({ up }) => [up])?.step;
}

/**
 * Returns the move that best spreads a group over zones or, if there is none, that best evens out the replicas. All
 * replicas that stay must be up. The one that moves may be down, and is then preferred, because the group regains a
 * working replica.
 */
export function nextImprovement(layout: Layout, view: ClusterView): MoveStep | undefined {
  const replicas = countReplicas(layout);
  const queues = new QueueLoad(layout, view, "stored");
  const targets = [...view.nodes.values()]
    .filter((node) => acceptsReplicas(node) && !node.isDrained)
    .sort(
      (one, other) =>
        replicas(one.id) - replicas(other.id) || queues.of(one.id) - queues.of(other.id),
    );
  const options: { readonly step: MoveStep; readonly cost: readonly number[] }[] = [];
  for (const { id: group, nodes } of layout.groups) {
    for (const from of nodes) {
      const others = nodes.filter((node) => node !== from);
      if (!others.every((node) => isUp(view.nodes.get(node)))) continue;
      const to = leastCrowded(view, targets, { from, others });
      if (to === undefined) continue;
      const zoneChange = countInZone(view, others, to) - countInZone(view, others, from);
      const loadChange = replicas(to) + 1 - replicas(from);
      if (zoneChange > 0 || (zoneChange === 0 && loadChange >= 0)) continue;
      const reason = zoneChange < 0 ? "zones" : "balance";
      const isWorking = isUp(view.nodes.get(from));
      // The target inherits the preference for leadership, which is welcome only if the preferred leader is down.
      const isPreferred = from === nodes[0];
      const cost = [
        zoneChange,
        Number(isWorking),
        loadChange,
        ...queues.costOfMove(group, from, to),
        Number(isPreferred === isWorking),
      ];
      options.push({ step: { kind: "move", group, from, to, reason }, cost });
    }
  }
  return cheapest(options, ({ cost }) => cost)?.step;
}

/** Returns the first target outside the group whose zone holds the fewest of the group's other replicas. */
function leastCrowded(
  view: ClusterView,
  targets: readonly NodeView[],
  { from, others }: { readonly from: NodeId; readonly others: readonly NodeId[] },
): NodeId | undefined {
  const zones = others.map((node) => view.nodes.get(node)?.zone);
  let best: NodeId | undefined;
  let fewest = Number.POSITIVE_INFINITY;
  for (const { id, zone } of targets) {
    if (id === from || others.includes(id)) continue;
    let count = 0;
    for (const other of zones) if (other === zone) count += 1;
    if (count === 0) return id;
    if (count < fewest) [best, fewest] = [id, count];
  }
  return best;
}

function receivingNodes(view: ClusterView, placement: GroupPlacement): readonly NodeId[] {
  const group = view.groups.get(placement.id);
  if (group === undefined || placement.state === "founding") return [];
  return placement.nodes.filter((node) => !isVoter(group.membership, node));
}

function repair(situation: Situation, placement: GroupPlacement): MoveStep | undefined {
  const { view, size, replicas, queues } = situation;
  const { id: group, nodes } = placement;
  const settled = isSettled(view, placement);
  const unfit = nodes.flatMap((from) => {
    const reason = whyUnfit(view, placement, from);
    return reason === undefined ? [] : [{ from, reason }];
  });
  const worst = cheapest(unfit, ({ from }) => [Number(isUp(view.nodes.get(from)))]);
  if (nodes.length > size && (settled || worst !== undefined)) {
    const from =
      worst?.from ??
      cheapest(nodes, (node) => [
        Number(isUp(view.nodes.get(node))),
        -countInZone(view, nodes, node),
        -replicas(node),
        -queues.of(node),
        Number(node === nodes[0]),
      ]);
    // The node that an operator is removing goes first, even if a dead node is in the group too.
    const leaving = unfit.find(({ reason }) => reason === "remove-node");
    const reason = leaving?.reason ?? "shrink";
    return { kind: "move", group, from: leaving?.from ?? from, to: undefined, reason };
  }
  if (worst === undefined && (nodes.length >= size || !settled)) return undefined;
  const to = chooseTarget(situation, placement, worst?.from);
  if (to === undefined) return undefined;
  return { kind: "move", group, from: worst?.from, to, reason: worst?.reason ?? "restore" };
}

/** Returns why a node must give up its place in a group, or undefined if it may keep it. */
function whyUnfit(
  view: ClusterView,
  placement: GroupPlacement,
  id: NodeId,
): MoveReason | undefined {
  const node = view.nodes.get(id);
  if (node === undefined || node.isLeaving) return "remove-node";
  if (isVoter(view.groups.get(placement.id)?.membership, id)) {
    return isLost(view, node) ? "restore" : undefined;
  }
  return node.isFull || isStalled(view, node) ? "cancel" : undefined;
}

/** Chooses the node for a new replica. A leaving node that still votes is best, because it needs no copy. */
function chooseTarget(
  { view, replicas, queues, receiving }: Situation,
  placement: GroupPlacement,
  from: NodeId | undefined,
): NodeId | undefined {
  const membership = view.groups.get(placement.id)?.membership;
  const others = placement.nodes.filter((node) => node !== from);
  const candidates = [...view.nodes.values()].filter((node) => {
    if (placement.nodes.includes(node.id)) return false;
    return isVoter(membership, node.id) ? isUp(node) && !node.isLeaving : acceptsReplicas(node);
  });
  const best = cheapest(candidates, ({ id, isDrained }) => [
    Number(!isVoter(membership, id)),
    countInZone(view, others, id),
    Number(isDrained),
    Number(receiving.has(id)),
    replicas(id),
    queues.of(id),
  ]);
  // Waiting for a busy node in the right zone is better than copying the group twice.
  if (best === undefined || (receiving.has(best.id) && !isVoter(membership, best.id)))
    return undefined;
  return best.id;
}
