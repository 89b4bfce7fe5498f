/** `kqueuey queue pause` and `kqueuey queue resume`: stop and restart delivery from a queue. */
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";

/** Registers `kqueuey queue pause`. */
export function addQueuePause(parent: Command, context: CliContext): void {
  const command = parent
    .command("pause")
    .summary("pause delivery from a queue")
    .description(
      "Pauses delivery: receives return nothing until the queue is resumed. Sends are still " +
        "accepted, and workers can finish the messages that are in flight.",
    )
    .argument("<queue>", "queue name");
  addClusterOptions(command, ["kqueuey queue pause orders"]).action(
    async (queue: string, options: ClusterOptions) => {
      const { changed } = await withClient(context, options, (client) =>
        client.pauseQueue(queue, { signal: context.signal }),
      );
      const what = changed ? `paused queue ${queue}` : `queue ${queue} was already paused`;
      const text = `${what}; to resume it, run \`kqueuey queue resume ${queue}\`\n`;
      print(context, options, { json: { queue, paused: true, changed }, text });
    },
  );
}

/** Registers `kqueuey queue resume`. */
export function addQueueResume(parent: Command, context: CliContext): void {
  const command = parent
    .command("resume")
    .summary("resume delivery from a paused queue")
    .description("Resumes delivery. Waiting workers receive messages immediately.")
    .argument("<queue>", "queue name");
  addClusterOptions(command, ["kqueuey queue resume orders"]).action(
    async (queue: string, options: ClusterOptions) => {
      const { changed } = await withClient(context, options, (client) =>
        client.resumeQueue(queue, { signal: context.signal }),
      );
      const text = changed ? `resumed queue ${queue}\n` : `queue ${queue} was not paused\n`;
      print(context, options, { json: { queue, paused: false, changed }, text });
    },
  );
}
