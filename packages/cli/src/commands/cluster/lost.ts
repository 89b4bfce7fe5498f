/** `kqueuey cluster lost`: lists messages whose bodies are lost on all replicas, and discards them on request. */
import type { LostMessage } from "@kqueuey/client";
import { listOf } from "@kqueuey/contract";
import type { Command } from "commander";
import { adminFor } from "../../cluster/admin-command.ts";
import { addClusterOptions, type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { renderTable } from "../../render/table.ts";

interface LostOptions extends ClusterOptions {
  readonly discard: boolean | undefined;
}

/** Registers `kqueuey cluster lost`. */
export function addClusterLost(parent: Command, context: CliContext): void {
  const command = parent
    .command("lost")
    .summary("list or discard messages that are lost on all replicas")
    .description(
      "Lists the messages whose bodies the leader found to be corrupt on every reachable node. They " +
        "block only their own message group. A node that is down may still have them: start it, and " +
        "they are delivered. --discard deletes them permanently.",
    )
    .option("--discard", "delete the listed messages permanently");
  addClusterOptions(command, [
    "kqueuey cluster lost",
    "kqueuey cluster lost --discard",
    "kqueuey cluster lost --json | jq -r '.messages[].messageId'",
  ]).action((options: LostOptions) => clusterLost(context, options));
}

async function clusterLost(context: CliContext, options: LostOptions): Promise<void> {
  const admin = adminFor(context, options);
  const { signal } = context;
  const { count, messages, uncheckedGroups } = await admin.listLostMessages({ signal });
  const shouldDiscard = options.discard === true && messages.length > 0;
  if (shouldDiscard) await admin.discardLostMessages(messages, { signal });
  const discarded = shouldDiscard ? messages.length : 0;
  const json = { count, discarded, messages, uncheckedGroups };
  const note =
    uncheckedGroups === undefined
      ? ""
      : `${listOf("group", uncheckedGroups)} could not be checked: see kqueuey cluster status\n`;
  print(context, options, { json, text: renderLost(json) + note });
}

function renderLost(result: {
  readonly count: number;
  readonly discarded: number;
  readonly messages: readonly LostMessage[];
}): string {
  const { count, discarded, messages } = result;
  if (count === 0) return "no lost messages\n";
  const columns = [{ title: "queue" }, { title: "message id" }];
  const table = renderTable(
    columns,
    messages.map(({ queue, messageId }) => [queue, messageId]),
  );
  const what = discarded > 0 ? `discarded ${discarded} of ${count} lost` : `${count} lost`;
  return `${what}\n\n${table}`;
}
