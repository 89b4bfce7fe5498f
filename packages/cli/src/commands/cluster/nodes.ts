/** `kqueuey cluster nodes`: lists the cluster's members as the leader sees them. */

import type { ClusterMember, OpenInvitation } from "@kqueuey/client";
import type { Command } from "commander";
import { adminFor } from "../../cluster/admin-command.ts";
import { addClusterOptions, type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import { learnMembers } from "../../contexts/learn-members.ts";
import type { CliContext } from "../../environment.ts";
import { formatRole } from "../../render/role.ts";
import { formatCount, formatTime, renderTable } from "../../render/table.ts";

/** Registers `kqueuey cluster nodes`. */
export function addClusterNodes(parent: Command, context: CliContext): void {
  const command = parent
    .command("nodes")
    .summary("list the members with their roles and replication lag")
    .description(
      "Lists the members as the leader sees them: which ones vote on the cluster's metadata, and " +
        "how many log entries each is behind. Up to five nodes are voters, and the cluster chooses " +
        "them automatically. The others are learners, which store and serve queues all the same.",
    );
  addClusterOptions(command, [
    "kqueuey cluster nodes",
    "kqueuey cluster nodes --json | jq '.nodes[] | select(.healthy | not).id'",
  ]).action(async (options: ClusterOptions) => {
    const members = await adminFor(context, options).listMembers({ signal: context.signal });
    const { nodes, invitations, level, next, risk } = members;
    learnMembers(context, options, nodes);
    const advice = next === undefined ? "" : upgradeHint(level, next);
    const warning = risk === undefined ? "" : `\n${risk}\n`;
    const json = { nodes, invitations, level, nextLevel: next ?? null, risk: risk ?? null };
    print(context, options, {
      json,
      text: renderNodes(nodes) + renderInvitations(invitations) + warning + advice,
    });
  });
}

function renderInvitations(invitations: readonly OpenInvitation[]): string {
  if (invitations.length === 0) return "";
  const titles = ["invited node", "replaces", "expires", "created by"];
  const rows = invitations.map(({ node, replaces, endsMs, createdBy }) => [
    String(node),
    String(replaces ?? ""),
    formatTime(endsMs),
    createdBy ?? "",
  ]);
  return `\n${renderTable(
    titles.map((title) => ({ title })),
    rows,
  )}`;
}

/** The hint that all nodes support a higher feature level than the cluster uses. */
export function upgradeHint(level: number, next: number): string {
  return `\nfeature level ${level}; all nodes support level ${next}: run kqueuey cluster upgrade to enable it\n`;
}

/** Renders the members as a table. */
export function renderNodes(nodes: readonly ClusterMember[]): string {
  const hasZones = nodes.some(({ zone }) => zone !== "");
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
    formatRole(node),
    node.healthy ? "yes" : "NO",
    formatCount(node.behind),
    ...(hasZones ? [node.zone] : []),
    node.clientUrl,
    node.peerAddress,
  ]);
  return renderTable(columns, rows);
}
