/** `kqueuey cluster nodes`: lists the cluster's members as the leader sees them. */
import type { Command } from "commander";
import { addClusterOptions, type ClusterOptions, print } from "../cluster-command.ts";
import type { CliContext } from "../context.ts";
import { type ClusterNode, listNodes } from "../members-call.ts";
import { formatCount, renderTable } from "../render/table.ts";

export function addClusterNodes(parent: Command, context: CliContext): void {
  const command = parent
    .command("nodes")
    .summary("show the nodes as the leader sees them")
    .description(
      "Shows who belongs to the cluster, who votes, and how many entries of the log each lacks. A joining node " +
        "becomes a voter by itself as soon as it has caught up.",
    );
  addClusterOptions(command, [
    "kqueuey cluster nodes",
    "kqueuey cluster nodes --json | jq '.nodes[] | select(.healthy | not).id'",
  ]).action(async (options: ClusterOptions) => {
    const { nodes, level, next, risk } = await listNodes(context, options);
    const advice = next === undefined ? "" : adviceOnLevel(level, next);
    const warning = risk === undefined ? "" : `\n${risk}\n`;
    const json = { nodes, level, nextLevel: next ?? null, risk: risk ?? null };
    print(context, options, { json, text: renderNodes(nodes) + warning + advice });
  });
}

/** The hint that all nodes support a higher feature level than the cluster uses. */
export function adviceOnLevel(level: number, next: number): string {
  return `\nlevel ${level} of ${next}: every node's version has more, kqueuey cluster upgrade lets them use it\n`;
}

/** Renders the members as a table. */
export function renderNodes(nodes: readonly ClusterNode[]): string {
  const hasZones = nodes.some(({ zone = "" }) => zone !== "");
  const columns = [
    { title: "node", align: "right" },
    { title: "role" },
    { title: "healthy" },
    { title: "behind", align: "right" },
    ...(hasZones ? [{ title: "zone" }] : []),
    { title: "clients" },
    { title: "peers" },
  ] as const;
  const rows = nodes.map((node) => [
    String(node.id),
    node.drained ? `${node.role}, drained` : node.role,
    node.healthy ? "yes" : "NO",
    formatCount(node.behind),
    ...(hasZones ? [node.zone ?? ""] : []),
    node.clientUrl,
    node.peerAddress,
  ]);
  return renderTable(columns, rows);
}
