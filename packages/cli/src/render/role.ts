/** Renders a node's role in the tables of `top`, `cluster status` and `cluster nodes`. */

interface NodeRole {
  readonly role: string;
  readonly healthy: boolean;
  readonly drained?: boolean;
}

/**
 * Returns the role of a healthy node, and "unreachable" for any other. The members list still knows such a node's role
 * in the configuration, which is added because it matters for the quorum. A learner of group 0 is shown as a follower,
 * because it serves clients and stores queues like any other node. A drained node is marked as such.
 */
export function formatRole({ role, healthy, drained }: NodeRole): string {
  const name = role === "learner" ? "follower" : role;
  const unreachable = role === "unknown" ? "unreachable" : `unreachable (${name})`;
  return `${healthy ? name : unreachable}${drained ? ", drained" : ""}`;
}
