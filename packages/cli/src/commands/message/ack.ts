/** `kqueuey ack`: acknowledges received messages by their receipts. */
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { printOutcomes } from "./receipts.ts";

/** Registers `kqueuey ack`. */
export function addAck(parent: Command, context: CliContext): void {
  const command = parent
    .command("ack")
    .summary("acknowledge received messages, which deletes them")
    .description(
      "Acknowledges messages by the receipts that `receive` printed. They are deleted permanently.",
    )
    .argument("<queue>", "queue name")
    .argument("<receipts...>", "receipts, as printed by receive");
  addClusterOptions(command, [
    "kqueuey ack orders RECEIPT",
    "kqueuey receive orders --max 10 --json | jq -r .receiptHandle | xargs kqueuey ack orders",
  ]).action(async (queue: string, receipts: readonly string[], options: ClusterOptions) => {
    const { signal } = context;
    const outcomes = await withClient(context, options, (client) =>
      client.queue(queue).tombstone(receipts, { signal }),
    );
    printOutcomes(context, options, { receipts, outcomes, done: "deleted" });
  });
}
