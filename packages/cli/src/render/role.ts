/** Renders a node's role in the tables of `top`, `cluster status` and `cluster nodes`. */

/**
 * Returns the role of a healthy node, and "unreachable" for any other. The members list still knows such a node's role
 * in the configuration, which is added because it matters for the quorum. A learner of group 0 is shown as a follower,
 * because it serves clients and stores queues like any other node.
 */
export function formatRole({ role, healthy }: { role: string; healthy: boolean }): string {
  const name = role === "learner" ? "follower" : role;
  if (healthy) return name;
  return role === "unknown" ? "unreachable" : `unreachable (${name})`;
}
