/** The prefixes of the cluster settings that affect placement. A node's id follows each prefix. */

/** The setting holds the node's zone. */
export const ZONES = "zones/";

/** The node is drained: it keeps its replicas, but leads no group. */
export const DRAINED = "drained/";

/** An operator is removing the node, so the planner moves its replicas to other nodes. */
export const LEAVING = "leaving/";
