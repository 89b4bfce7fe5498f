/** `kqueuey queue purge`: deletes all messages of a queue after confirmation. */
import type { Command } from "commander";
import { addClusterOptions, print, withClient } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { addYesOption, type ConfirmOptions, confirm } from "./confirm.ts";

/** Registers `kqueuey queue purge`. */
export function addQueuePurge(parent: Command, context: CliContext): void {
  const command = parent
    .command("purge")
    .summary("delete a queue's messages")
    .description("Deletes every message that is in the queue now, including those in flight.")
    .argument("<queue>", "queue name");
  addClusterOptions(addYesOption(command), [
    "kqueuey queue purge orders",
    "kqueuey queue purge orders --yes",
  ]).action(async (name: string, options: ConfirmOptions) => {
    await withClient(context, options, async (client) => {
      await confirm(context, client, { verb: "purge", queue: name, options });
      await client.purgeQueue(name, { signal: context.signal });
    });
    print(context, options, { json: { queue: name }, text: `purged queue ${name}\n` });
  });
}
