/**
 * Ranks the followers for failover. When the leader's connections close, all followers notice at the same time. They
 * campaign one after another in the order of their rank, so that the preferred node usually wins. See split-votes.ts.
 */
import type { NodeId } from "@kqueuey/base";
import { voterSets } from "./quorum/joint.ts";
import { isPromotable, type RaftCore } from "./state.ts";

/** Returns half a heartbeat for each voter but `lost` that ranks before this node, or undefined if it may not lead. */
export function failoverDelayMs(core: RaftCore, lost: NodeId): number | undefined {
  if (!isPromotable(core)) return undefined;
  const { incoming, outgoing } = voterSets(core.memberships.latest.membership);
  const order = core.failoverOrder;
  const position = (id: NodeId): number =>
    order.includes(id) ? order.indexOf(id) : order.length + id;
  const before = new Set<NodeId>();
  for (const { id } of [...incoming, ...outgoing]) {
    if (id !== lost && position(id) < position(core.config.id)) before.add(id);
  }
  return (before.size * core.config.heartbeatMs) / 2;
}
