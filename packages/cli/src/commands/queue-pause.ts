/** `kqueuey queue pause` and `kqueuey queue resume`: stop and restart delivery from a queue. */
import type { Command } from "commander";
import { addClusterOptions, type ClusterOptions, print, withClient } from "../cluster-command.ts";
import type { CliContext } from "../context.ts";

export function addQueuePause(parent: Command, context: CliContext): void {
  const command = parent
    .command("pause")
    .summary("give workers nothing from a queue for now")
    .description(
      "Receives get nothing from the queue until it is resumed, as if it were empty. Sends go on, and workers finish " +
        "what they have.",
    )
    .argument("<queue>", "the queue");
  addClusterOptions(command, ["kqueuey queue pause orders"]).action(
    async (queue: string, options: ClusterOptions) => {
      const { changed } = await withClient(context, options, (client) =>
        client.pauseQueue(queue, { signal: context.signal }),
      );
      const what = changed ? `paused queue ${queue}` : `queue ${queue} was paused already`;
      const text = `${what}; \`kqueuey queue resume ${queue}\` ends it\n`;
      print(context, options, { json: { queue, paused: true, changed }, text });
    },
  );
}

export function addQueueResume(parent: Command, context: CliContext): void {
  const command = parent
    .command("resume")
    .summary("end a queue's pause")
    .description("Ends a pause: workers that wait have messages at once.")
    .argument("<queue>", "the queue");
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
