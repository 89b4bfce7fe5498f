/** `kqueuey topic unsubscribe`, `discard` and `delete`. Each asks an interactive user for confirmation. */
import { formatCopies } from "@kqueuey/contract";
import type { Command } from "commander";
import { addClusterOptions, print, withClient } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { addYesOption, type ConfirmOptions, confirmRemoval } from "../queue/confirm.ts";

/** Registers `kqueuey topic unsubscribe`. */
export function addTopicUnsubscribe(parent: Command, context: CliContext): void {
  const { signal } = context;
  const command = parent
    .command("unsubscribe")
    .summary("stop delivering a topic's messages to a queue")
    .description(
      "Ends a subscription, if it exists. Its backlog is still delivered, unless the queue has been deleted.",
    )
    .argument("<topic>", "topic name")
    .argument("<queue>", "queue name");
  addClusterOptions(addYesOption(command), ["kqueuey topic unsubscribe orders billing"]).action(
    async (topic: string, queue: string, options: ConfirmOptions) => {
      const { changed } = await withClient(context, options, async (client) => {
        await confirmRemoval(context, client, options, { kind: "unsubscribe", topic, queue });
        return client.topic(topic).unsubscribe(queue, { signal });
      });
      const text = changed
        ? `unsubscribed queue ${queue} from topic ${topic}\n`
        : `queue ${queue} is not subscribed to topic ${topic}\n`;
      print(context, options, { json: { topic, queue, changed }, text });
    },
  );
}

/** Registers `kqueuey topic discard`. */
export function addTopicDiscard(parent: Command, context: CliContext): void {
  const { signal } = context;
  const command = parent
    .command("discard")
    .summary("delete the backlog of a subscription")
    .description(
      "Permanently deletes the copies that wait for a full or unavailable queue, and counts them as " +
        "dropped. The subscription and the messages in the queue are kept.",
    )
    .argument("<topic>", "topic name")
    .argument("<queue>", "queue name");
  addClusterOptions(addYesOption(command), ["kqueuey topic discard orders billing"]).action(
    async (topic: string, queue: string, options: ConfirmOptions) => {
      const { discarded } = await withClient(context, options, async (client) => {
        await confirmRemoval(context, client, options, { kind: "discard", topic, queue });
        return client.topic(topic).discardBacklog(queue, { signal });
      });
      print(context, options, {
        json: { topic, queue, discarded },
        text: `discarded ${formatCopies(discarded)}\n`,
      });
    },
  );
}

/** Registers `kqueuey topic delete`. */
export function addTopicDelete(parent: Command, context: CliContext): void {
  const { signal } = context;
  const command = parent
    .command("delete")
    .summary("delete a topic and its subscriptions")
    .description(
      "Deletes a topic and its subscriptions. The queues keep their messages, and still get their backlogs.",
    )
    .argument("<topic>", "topic name");
  addClusterOptions(addYesOption(command), [
    "kqueuey topic delete orders",
    "kqueuey topic delete orders --yes",
  ]).action(async (topic: string, options: ConfirmOptions) => {
    await withClient(context, options, async (client) => {
      await confirmRemoval(context, client, options, { kind: "deleteTopic", topic });
      await client.deleteTopic(topic, { signal });
    });
    print(context, options, { json: { topic }, text: `deleted topic ${topic}\n` });
  });
}
