/** `kqueuey queue purge`: deletes all messages of a queue after confirmation. */
import type { Command } from "commander";
import { addClusterOptions, print, withClient } from "../../cluster/cluster-command.ts";
import { tryRead } from "../../cluster/unchanged.ts";
import type { CliContext } from "../../environment.ts";
import { addYesOption, type ConfirmOptions, confirmRemoval } from "./confirm.ts";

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
    const wasEmpty = await withClient(context, options, async (client) => {
      await confirmRemoval(context, client, options, { kind: "purgeQueue", queue: name });
      const before = await tryRead(context, (call) => client.describeQueue(name, call));
      await client.purgeQueue(name, { signal: context.signal });
      return before !== undefined && before.available + before.inFlight + before.delayed === 0;
    });
    // A message may have arrived after the count, so the output does not promise that nothing changed.
    const text = `purged queue ${name}${wasEmpty ? ", which had no messages" : ""}\n`;
    print(context, options, { json: { queue: name }, text });
  });
}
