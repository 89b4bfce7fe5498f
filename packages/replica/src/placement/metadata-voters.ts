/**
 * The planner's rule for the voters of group 0. Every other node is a learner. A voter is replaced by promoting a
 * learner first, after which the group has one voter too many and demotes the least useful one.
 */
import {
  acceptsReplicas,
  type ClusterView,
  cheapest,
  countInZone,
  isLost,
  isStalled,
  isUp,
  stayingCount,
} from "../layout/cluster-view.ts";
import type { Layout } from "../layout/layout.ts";
import type { VoterStep } from "./steps.ts";

/** Group 0 has more voters only if `replicas` is higher, because it may hold the queues of an upgraded cluster. */
const VOTERS_MAX = 5;

/** Returns the next change of group 0's voters, if one is needed and possible. */
export function nextVoterStep(layout: Layout, view: ClusterView): VoterStep | undefined {
  const nodes = [...view.nodes.values()];
  // Raft is about to promote a joining member by itself.
  if (layout.isStopped || nodes.some((each) => each.role === "joining" && !isStalled(view, each))) {
    return undefined;
  }
  const wanted = Math.max(1, Math.min(Math.max(VOTERS_MAX, layout.replicas), stayingCount(view)));
  const voters = nodes.filter(({ role }) => role === "voter");
  const ids = voters.map(({ id }) => id);
  const worst = cheapest(voters, (node) => [
    Number(isUp(node)),
    Number(!isLost(view, node)),
    -countInZone(view, ids, node.id),
    Number(node.id === view.leader),
    -node.id,
  ]);
  if (worst === undefined) return undefined;
  if (voters.length > wanted) {
    const lost = voters.filter((node) => isLost(view, node));
    const node = cheapest(lost, (each) => [Number(isUp(each)), Number(!each.isLeaving)]) ?? worst;
    return { kind: "demote", node: node.id };
  }
  const kept = voters.filter((node) => !isLost(view, node)).map(({ id }) => id);
  const best = cheapest(
    nodes.filter((node) => node.role === "learner" && acceptsReplicas(node)),
    ({ id, isDrained }) => [countInZone(view, kept, id), Number(isDrained)],
  );
  if (best === undefined) return undefined;
  const spreadsZones =
    voters.every(isUp) && countInZone(view, ids, best.id) + 1 < countInZone(view, ids, worst.id);
  return kept.length < wanted || spreadsZones ? { kind: "promote", node: best.id } : undefined;
}
