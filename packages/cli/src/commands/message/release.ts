/** `kqueuey release`: ends the leases of received messages early. */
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
  readonly delay?: number;
}

/** Registers `kqueuey release`. */
export function addRelease(parent: Command, context: CliContext): void {
  const command = parent
    .command("release")
    .summary("release received messages for redelivery")
    .description("Ends the leases of received messages early, so that they are redelivered.")
    .argument("<queue>", "queue name")
    .argument("<receipts...>", "receipts, as printed by receive")
    .option("--delay <time>", "delay before redelivery: 0 to 15m", parseDuration);
  addClusterOptions(command, [
    "kqueuey release orders RECEIPT",
    "kqueuey release orders RECEIPT --delay 30s",
  ]).action(async (queue: string, receipts: readonly string[], options: Options) => {
    const { signal } = context;
    const outcomes = await withClient(context, options, (client) =>
      client.queue(queue).release(receipts, { delayMs: options.delay ?? 0, signal }),
    );
    printOutcomes(context, options, { receipts, outcomes, done: "released" });
  });
}
