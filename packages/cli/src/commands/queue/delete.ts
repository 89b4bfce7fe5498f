/** `kqueuey queue delete`: deletes a queue after confirmation. */
import type { Command } from "commander";
import { addClusterOptions, print, withClient } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { addYesOption, type ConfirmOptions, confirmRemoval } from "./confirm.ts";

/** Registers `kqueuey queue delete`. */
export function addQueueDelete(parent: Command, context: CliContext): void {
  const command = parent
    .command("delete")
    .summary("delete a queue and its messages")
    .description(
      "Deletes a queue with its messages, dead letters and schedules, immediately and permanently. It refuses a queue that gets the dead letters of another queue or of a subscription.",
    )
    .argument("<queue>", "queue name");
  addClusterOptions(addYesOption(command), [
    "kqueuey queue delete orders",
    "kqueuey queue delete orders --yes",
  ]).action(async (name: string, options: ConfirmOptions) => {
    await withClient(context, options, async (client) => {
      await confirmRemoval(context, client, options, { kind: "deleteQueue", queue: name });
      await client.deleteQueue(name, { signal: context.signal });
    });
    print(context, options, { json: { queue: name }, text: `deleted queue ${name}\n` });
  });
}
