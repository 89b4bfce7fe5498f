/** `kqueuey cluster status`: shows the leader and each node's health. */
import type { ClusterStatus } from "@kqueuey/client";
import { describeTolerance, explainTwoNodes, showsGroups } from "@kqueuey/contract";
import type { Command } from "commander";
import { adminFor } from "../../cluster/admin-command.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { learnMembers } from "../../contexts/learn-members.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { groupToJson, renderGroups } from "../../render/groups.ts";
import { formatRole } from "../../render/role.ts";
import { formatCount, renderTable } from "../../render/table.ts";
import { upgradeHint } from "./nodes.ts";

interface Options extends ClusterOptions {
  readonly check?: boolean;
}

/** It is shorter than the second after which a waiting call prints a notice. */
const ADVICE_TIMEOUT_MS = 900;

/**
 * The conditions that fail `--check`. Scripts restart the next node once the check passes, so every node must serve
 * clients and be caught up. Established connections outlive a certificate, so its node can look healthy although new
 * connections fail.
 */
const FAILING_CONDITIONS = ["node.unready", "replica.behind", "certificate.expired"];

/** Registers `kqueuey cluster status`. */
export function addClusterStatus(parent: Command, context: CliContext): void {
  const command = parent
    .command("status")
    .summary("show the leader and the health of each node")
    .description(
      "Shows the cluster's nodes, the leader, each node's applied index, and how many node failures " +
        "the cluster tolerates now. Prints a table on a terminal, and JSON with --json or when the " +
        "output is redirected.",
    )
    .option(
      "--check",
      `exit with ${EXIT_CODE.unavailable} unless all nodes are ready and caught up, no certificate has expired, and every queue has a leader`,
    );
  addClusterOptions(command, [
    "kqueuey cluster status",
    "kqueuey cluster status --json | jq .leader",
    "until kqueuey cluster status --check > /dev/null; do sleep 1; done",
  ]).action((options: Options) => clusterStatus(context, options));
}

async function clusterStatus(context: CliContext, options: Options): Promise<void> {
  const status = await withClient(context, options, (client) =>
    client.clusterStatus({ signal: context.signal }),
  );
  learnMembers(context, options, status.nodes);
  const json = options.json === true || !context.outIsTerminal;
  const advice = json ? "" : await levelAdvice(context, options);
  print(context, { json }, { json: statusToJson(status), text: renderStatus(status) + advice });
  if (options.check === true && !isHealthy(status)) throw new CommandExit(EXIT_CODE.unavailable);
}

function isHealthy({ leader, nodes, groups = [] }: ClusterStatus): boolean {
  const hasLeaders = groups.every((group) => group.isFounding || group.leader !== undefined);
  if (nodes.some(({ conditions }) => conditions.some((name) => FAILING_CONDITIONS.includes(name))))
    return false;
  return leader !== undefined && hasLeaders && nodes.every(({ healthy }) => healthy);
}

/**
 * Returns the hint to run `kqueuey cluster upgrade` if all nodes support a higher feature level. Errors are ignored,
 * because the access key may lack the right to list members.
 */
async function levelAdvice(context: CliContext, options: Options): Promise<string> {
  const members = await adminFor(context, options)
    .listMembers({ timeoutMs: ADVICE_TIMEOUT_MS, signal: context.signal })
    .catch(() => undefined);
  return members?.next === undefined ? "" : upgradeHint(members.level, members.next);
}

function statusToJson(status: ClusterStatus): Record<string, unknown> {
  const { clusterId, leader, term, nodes, pausedQueues, failuresTolerated, groups } = status;
  return {
    clusterId,
    leader: leader ?? null,
    term,
    pausedQueues,
    failuresTolerated,
    nodes: nodes.map((node) => ({
      id: node.id,
      role: node.role,
      clientUrl: node.clientUrl,
      peerAddress: node.peerAddress,
      appliedIndex: node.appliedIndex,
      healthy: node.healthy,
      drained: node.drained,
      conditions: node.conditions,
    })),
    groups: groups?.map(groupToJson),
  };
}

function renderStatus(status: ClusterStatus): string {
  const leaderText =
    status.leader === undefined ? "no leader" : `node ${status.leader} is the leader`;
  const table = renderTable(
    [
      { title: "node", align: "right" },
      { title: "role" },
      { title: "clients" },
      { title: "peers" },
      { title: "applied", align: "right" },
      { title: "healthy" },
      { title: "conditions" },
    ],
    status.nodes.map((node) => [
      String(node.id),
      formatRole(node),
      node.clientUrl,
      node.peerAddress,
      formatCount(node.appliedIndex),
      node.healthy ? "yes" : "NO",
      node.conditions.join(" ") || "none",
    ]),
  );
  const paused = status.pausedQueues.map((name) => `paused queue: ${name}\n`).join("");
  const head = `cluster ${status.clusterId}, term ${status.term}, ${leaderText}`;
  const { failuresTolerated } = status;
  const reason = explainTwoNodes(status);
  const tolerance =
    failuresTolerated === undefined
      ? ""
      : `the cluster ${describeTolerance(failuresTolerated)}${reason === undefined ? " now" : `, because ${reason}`}\n`;
  const groups = showsGroups(status) ? `\n${renderGroups(status)}` : "";
  return `${head}\n${tolerance}\n${table}${groups}${paused === "" ? "" : `\n${paused}`}`;
}
