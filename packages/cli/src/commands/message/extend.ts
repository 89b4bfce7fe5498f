/** `kqueuey extend`: extends the leases of received messages. */
import type { Command } from "commander";
import { parseDuration } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { printOutcomes } from "./receipts.ts";

interface Options extends ClusterOptions {
  readonly for: number;
  readonly progress?: string;
}

/** Registers `kqueuey extend`. */
export function addExtend(parent: Command, context: CliContext): void {
  const command = parent
    .command("extend")
    .summary("extend the leases of received messages")
    .description("Sets the visibility timeout of received messages to the given time from now.")
    .argument("<queue>", "queue name")
    .argument("<receipts...>", "receipts, as printed by receive")
    .requiredOption("--for <time>", "new lease duration from now: 0 to 12h", parseDuration)
    .option("--progress <text>", "report progress, which `message result` and `message peek` show");
  addClusterOptions(command, [
    "kqueuey extend orders RECEIPT --for 10m",
    'kqueuey extend orders RECEIPT --for 1m --progress "3 of 7 pages"',
  ]).action(async (queue: string, receipts: readonly string[], options: Options) => {
    const { signal } = context;
    const { progress } = options;
    const outcomes = await withClient(context, options, (client) =>
      client
        .queue(queue)
        .extend(receipts, options.for, { signal, ...(progress === undefined ? {} : { progress }) }),
    );
    printOutcomes(context, options, { receipts, outcomes, done: "extended" });
  });
}
