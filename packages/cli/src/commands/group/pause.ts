/** `kqueuey group pause` and `kqueuey group resume`: stop and restart the deliveries of one message group. */
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { shellWord } from "../../render/shell-word.ts";
import { escapeControls } from "../../render/table.ts";

/** Registers `kqueuey group pause`. */
export function addGroupPause(parent: Command, context: CliContext): void {
  const command = parent
    .command("pause")
    .summary("pause delivery of one message group")
    .description(
      "Pauses delivery of a group's messages until it is resumed. Sends are still accepted, " +
        "running jobs finish, and messages still expire. The group need not have messages yet.",
    )
    .argument("<queue>", "queue name")
    .argument("<group>", "message group id");
  addClusterOptions(command, ["kqueuey group pause webhooks customer-7"]).action(
    async (queue: string, groupId: string, options: ClusterOptions) => {
      await withClient(context, options, (client) =>
        client.pauseGroup(queue, groupId, { signal: context.signal }),
      );
      const word = `${groupId.startsWith("-") ? "-- " : ""}${shellWord(groupId)}`;
      const text = `paused group ${groupId} of queue ${queue}; to resume it, run \`kqueuey group resume ${queue} ${word}\``;
      print(context, options, {
        json: { queue, groupId, paused: true },
        text: `${escapeControls(text)}\n`,
      });
    },
  );
}

/** Registers `kqueuey group resume`. */
export function addGroupResume(parent: Command, context: CliContext): void {
  const command = parent
    .command("resume")
    .summary("resume a paused or held message group")
    .description(
      "Ends a group's pause, lifts its hold, and clears its debt under a rate of costs. Its limit stays.",
    )
    .argument("<queue>", "queue name")
    .argument("<group>", "message group id");
  addClusterOptions(command, ["kqueuey group resume webhooks customer-7"]).action(
    async (queue: string, groupId: string, options: ClusterOptions) => {
      await withClient(context, options, (client) =>
        client.resumeGroup(queue, groupId, { signal: context.signal }),
      );
      const text = `resumed group ${escapeControls(groupId)} of queue ${queue}\n`;
      print(context, options, { json: { queue, groupId, paused: false }, text });
    },
  );
}
