/** The settings that the nodes of a simulated cluster need for data groups. */
import { type NodeId, nodeId } from "@kqueuey/base";
import type { NodeConfig } from "@kqueuey/replica";
import type { GroupsPlan } from "../plan.ts";

/** Returns a node's settings. Nodes share a zone by sharing a host, which they do in rotation. */
export function groupConfigOf(id: NodeId, nodes: number, plan: GroupsPlan): Partial<NodeConfig> {
  const { zones, deadAfterMs, handOverAfterMs } = plan;
  const initial = Array.from({ length: nodes }, (_, at) => nodeId(at + 1));
  const addresses = (id > nodes ? [...initial, id] : initial).map((each) => ({
    id: each,
    address: `host-${zones === 0 ? each : each % zones}:${each}`,
  }));
  return { addresses, placement: { deadAfterMs, handOverAfterMs } };
}
