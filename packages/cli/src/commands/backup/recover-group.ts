/** `kqueuey recover --group`: recovers one data group that has permanently lost its quorum, in a running cluster. */
import type { GroupRecovery } from "@kqueuey/client";
import { listOf } from "@kqueuey/contract";
import { pluralize } from "../../backups/format.ts";
import { describeParentsAtRisk } from "../../backups/parents-at-risk.ts";
import { adminFor } from "../../cluster/admin-command.ts";
import { type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { escapeControls, formatCount } from "../../render/table.ts";

/** The options that select and confirm the recovery. */
export interface RecoverGroupOptions extends ClusterOptions {
  readonly from?: number;
  readonly empty?: boolean;
}

const QUEUES_SHOWN = 10;

/** Prints what a recovery would lose or, with `--from` or `--empty`, recovers the group. */
export async function recoverGroup(
  context: CliContext,
  group: number,
  options: RecoverGroupOptions,
): Promise<void> {
  const { from, empty } = options;
  const admin = adminFor(context, options);
  const result = await admin.recoverGroup(group, { from, empty, signal: context.signal });
  const lines = result.recovered ? recoveredLines(result, from) : assessedLines(result);
  print(context, options, { json: result, text: `${lines.join("\n")}\n` });
}

function assessedLines({ group, survivors, lostNodes, queues }: GroupRecovery): readonly string[] {
  const state = [
    `group ${group} has lost its quorum, and holds ${describeQueues(queues)}`,
    ...survivors.map(
      ({ node, term, entry }) => `node ${node}: term ${term}, entry ${formatCount(entry)}`,
    ),
    ...lostNodes.map((node) => `node ${node}: unreachable or without data`),
    "",
    "Nothing was changed. If the missing nodes can be started with their data, do that instead: it loses nothing.",
  ];
  const [best] = survivors;
  if (best === undefined) {
    return [
      ...state,
      "No reachable node has the group's data. A recovery recreates its queues, and ALL their messages are permanently lost.",
      "A partitioned queue keeps the messages of its partitions in other groups.",
      `To accept that: kqueuey recover --group ${group} --empty`,
    ];
  }
  return [
    ...state,
    `A recovery continues from node ${best.node}. Messages that only the missing nodes have are permanently lost, even if`,
    "those nodes return, and messages that were already acknowledged may be delivered again.",
    `To accept that: kqueuey recover --group ${group} --from ${best.node}`,
  ];
}

function recoveredLines(result: GroupRecovery, from: number | undefined): readonly string[] {
  const { group, nodes, queues } = result;
  const source = from === undefined ? "without its messages" : `from node ${from}`;
  return [
    `recovered group ${group} ${source}, with ${describeQueues(queues)}`,
    `Its replicas are now on ${listOf("node", nodes)}. \`kqueuey cluster status\` shows when they have all been copied.`,
    ...describeParentsAtRisk(result.waitingParents),
    "Recover any other group that has lost its quorum, and then remove the lost nodes: kqueuey cluster remove NODE",
  ];
}

/** Counts queues and names the first of them. */
export function describeQueues(queues: readonly string[]): string {
  if (queues.length === 0) return "no queues";
  const names = queues.slice(0, QUEUES_SHOWN).map(escapeControls);
  const more = queues.length > QUEUES_SHOWN ? ", …" : "";
  return `${pluralize(queues.length, "queue")} (${names.join(", ")}${more})`;
}
