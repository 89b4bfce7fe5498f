/** Renders a node's role in the tables of `top`, `cluster status` and `cluster nodes`. */

/**
 * Returns the role of a healthy node, and "unreachable" for any other. The members list still knows such a node's role
 * in the configuration, which is added because it matters for the quorum.
 */
export function formatRole({ role, healthy }: { role: string; healthy: boolean }): string {
  if (healthy) return role;
  return role === "unknown" ? "unreachable" : `unreachable (${role})`;
}
