/** `kqueuey workers`: lists the workers of one queue, or of all queues that the access key may inspect. */
import type { ClusterClient, ListedWorker } from "@kqueuey/client";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { renderWorkerTable } from "../../render/workers.ts";

/** Registers `kqueuey workers`. */
export function addWorkers(parent: Command, context: CliContext): void {
  const command = parent
    .command("workers")
    .summary("list workers and their running jobs")
    .description(
      "Lists the workers that hold a job or have asked for one in the last minute, with their oldest job and " +
        "their failures in the last five to ten minutes. SQS consumers appear by access key and address.",
    )
    .argument("[queue]", "list only the workers of this queue");
  addClusterOptions(command, ["kqueuey workers", "kqueuey workers orders --json"]).action(
    async (queue: string | undefined, options: ClusterOptions) => {
      const { workers, isIncomplete } = await withClient(context, options, (client) =>
        readWorkers(client, queue ?? "*", context.signal),
      );
      const none = isIncomplete ? "" : "no workers\n";
      const table = workers.length === 0 ? none : renderWorkerTable(workers);
      const note = isIncomplete
        ? `${table && "\n"}there may be more workers than the cluster can list now\n`
        : "";
      print(context, options, { json: { workers, isIncomplete }, text: table + note });
    },
  );
}

async function readWorkers(
  client: ClusterClient,
  queue: string,
  signal: AbortSignal,
): Promise<{ workers: readonly ListedWorker[]; isIncomplete: boolean }> {
  let page = await client.listWorkers(queue, { signal });
  const workers = [...page.workers];
  while (page.nextAfter !== undefined) {
    page = await client.listWorkers(queue, { after: page.nextAfter, signal });
    workers.push(...page.workers);
  }
  return { workers, isIncomplete: page.hasMore };
}
