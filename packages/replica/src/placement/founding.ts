/** The planner's rules for new data groups: where to found one, and when to activate or abandon it. */
import { groupId, type NodeId } from "@kqueuey/base";
import {
  acceptsReplicas,
  type ClusterView,
  cheapest,
  countInZone,
  isComplete,
  isUp,
  type NodeView,
} from "../layout/cluster-view.ts";
import type { GroupPlacement, Layout } from "../layout/layout.ts";
import { countLeaders, countReplicas, groupSize, QueueLoad } from "./load.ts";
import type { FoundStep, RecordStep } from "./steps.ts";

/** Founding waits this long for a node that is down, or for the new group to have a leader. */
const FOUNDING_WAIT_MS = 10_000;
/** The layout stores the next id in 16 bits. */
const GROUP_ID_MAX = 0xfffe;

/** Activates a founding group that is complete, or abandons one that may never be. It holds no queues until then. */
export function concludeFounding(
  view: ClusterView,
  placement: GroupPlacement,
): RecordStep | undefined {
  const { id: group, founder, nodes } = placement;
  if (isComplete(view, placement)) return { kind: "activate", group };
  const boot = view.nodes.get(founder.node)?.boot;
  const hasRestarted = boot !== undefined && boot !== founder.boot;
  const isUnfit = (node: NodeView | undefined): boolean =>
    node === undefined || node.isLeaving || node.isFull || node.downMs >= FOUNDING_WAIT_MS;
  // A group with two voters loses its quorum permanently if one of them loses its disk, although all nodes are up.
  const isStuck = (view.leaderlessMs.get(group) ?? 0) >= FOUNDING_WAIT_MS;
  const isHopeless = hasRestarted || isStuck || nodes.some((node) => isUnfit(view.nodes.get(node)));
  return isHopeless ? { kind: "abandon", group } : undefined;
}

/** Founds a group if there are fewer groups than usable nodes. A group always starts with all its replicas. */
export function nextFounding(layout: Layout, view: ClusterView): FoundStep | undefined {
  const members = [...view.nodes.values()];
  const usable = members.filter(acceptsReplicas);
  const size = groupSize(layout, view);
  if (layout.groups.length >= usable.length || usable.length < size) return undefined;
  if (layout.nextGroup > GROUP_ID_MAX) return undefined;
  // The nodes of a new cluster report one after another. Waiting for all of them avoids moves afterwards.
  if (members.some((node) => !isUp(node) && node.downMs < FOUNDING_WAIT_MS)) return undefined;
  const leaders = countLeaders(layout);
  const replicas = countReplicas(layout);
  const queues = new QueueLoad(layout, view, "stored");
  // A node that takes a replica of the new, empty group then gives one with queues to a new node. It has about `size`
  // replicas to give, so more empty ones than that would only have to move again.
  const queuesPerReplica = (id: NodeId): number =>
    replicas(id) < 2 * size ? queues.of(id) / Math.max(size, replicas(id)) : 0;
  const founder = cheapest(usable, (node) => [Number(node.isDrained), leaders(node.id)]);
  if (founder?.boot === undefined) return undefined;
  const nodes: NodeId[] = [founder.id];
  while (nodes.length < size) {
    const next = cheapest(
      usable.filter(({ id }) => !nodes.includes(id)),
      ({ id, isDrained }) => [
        countInZone(view, nodes, id),
        Number(isDrained),
        -queuesPerReplica(id),
        // A node that leads no group is about to found one, which adds a replica.
        replicas(id) + Number(leaders(id) === 0),
        Number(id < founder.id),
      ],
    );
    if (next === undefined) return undefined;
    nodes.push(next.id);
  }
  // The followers continue from the founder's id, so that the lowest ids are not the first choice after every failure.
  nodes.sort((one, other) => Number(one < founder.id) - Number(other < founder.id) || one - other);
  const group = groupId(layout.nextGroup);
  return { kind: "found", group, founder: { node: founder.id, boot: founder.boot }, nodes };
}
