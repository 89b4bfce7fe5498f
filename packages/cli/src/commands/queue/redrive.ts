/** The deprecated `kqueuey queue redrive`, which names the queue that holds the messages instead of their source. */
import type { Command } from "commander";
import { addClusterOptions, withClient } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import {
  addTaskOptions,
  checkTaskOptions,
  runTask,
  type TaskOptions,
} from "../dlq/redrive-task.ts";

/** Registers `kqueuey queue redrive` as a hidden command. */
export function addQueueRedrive(parent: Command, context: CliContext): void {
  const command = parent
    .command("redrive", { hidden: true })
    .description(
      "Deprecated: use `kqueuey dlq redrive` for dead letters, and `kqueuey move` for other messages.",
    )
    .argument("<queue>", "the queue to move messages from");
  addClusterOptions(addTaskOptions(command), ["kqueuey queue redrive orders-failed"]).action(
    async (store: string, options: TaskOptions) => {
      checkTaskOptions(options);
      const target = { store, command: `kqueuey queue redrive ${store}` };
      await withClient(context, options, (client) => runTask(context, client, target, options));
    },
  );
}
