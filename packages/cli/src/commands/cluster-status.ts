/** `kqueuey cluster status`: shows the leader and each node's health. */
import type { ClusterStatus } from "@kqueuey/client";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  Finished,
  print,
  withClient,
} from "../cluster-command.ts";
import type { CliContext } from "../context.ts";
import { EXIT_CODE } from "../exit-code.ts";
import { listNodes } from "../members-call.ts";
import { formatCount, renderTable } from "../render/table.ts";
import { adviceOnLevel } from "./cluster-nodes.ts";

interface Options extends ClusterOptions {
  readonly check?: boolean;
}

export function addClusterStatus(parent: Command, context: CliContext): void {
  const command = parent
    .command("status")
    .summary("show who is there and who leads")
    .description(
      "Shows the cluster's nodes, who leads and how far each is. A table on a terminal; JSON with " +
        "--json, and wherever the output is no terminal.",
    )
    .option("--check", `end with ${EXIT_CODE.unavailable} unless one leads and all are healthy`);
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
  const json = options.json === true || !context.outIsTerminal;
  const advice = json ? "" : await levelAdvice(context, options);
  print(context, { json }, { json: statusToJson(status), text: renderStatus(status) + advice });
  const isWell = status.leader !== undefined && status.nodes.every(({ healthy }) => healthy);
  if (options.check === true && !isWell) throw new Finished(EXIT_CODE.unavailable);
}

/**
 * Returns the upgrade hint if one applies. Errors are ignored, because the caller may lack the right to list members.
 */
async function levelAdvice(context: CliContext, options: Options): Promise<string> {
  const known = await listNodes(context, { ...options, timeout: 1_000 }).catch(() => undefined);
  return known?.next === undefined ? "" : adviceOnLevel(known.level, known.next);
}

function statusToJson(status: ClusterStatus): Record<string, unknown> {
  const { clusterId, leader, term, nodes, pausedQueues } = status;
  return {
    clusterId,
    leader: leader ?? null,
    term,
    pausedQueues,
    nodes: nodes.map(({ id, role, clientUrl, peerAddress, appliedIndex, healthy, conditions }) => ({
      id,
      role,
      clientUrl,
      peerAddress,
      appliedIndex,
      healthy,
      conditions,
    })),
  };
}

function renderStatus(status: ClusterStatus): string {
  const leads = status.leader === undefined ? "nobody leads" : `node ${status.leader} leads`;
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
      node.role,
      node.clientUrl,
      node.peerAddress,
      formatCount(node.appliedIndex),
      node.healthy ? "yes" : "NO",
      node.conditions.join(" ") || "none",
    ]),
  );
  const paused = status.pausedQueues.map((name) => `paused queue: ${name}\n`).join("");
  const head = `cluster ${status.clusterId}, term ${status.term}, ${leads}`;
  return `${head}\n\n${table}${paused === "" ? "" : `\n${paused}`}`;
}
