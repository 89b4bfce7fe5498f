/** `kqueuey publish`: publishes an argument, a file or the lines of standard input to a topic. */
import type { Sent } from "@kqueuey/client";
import type { Command } from "commander";
import { collectPair, parseDuration } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { subscriptionsOf } from "../../cluster/topic-lists.ts";
import type { CliContext } from "../../environment.ts";
import { addInputOptions, type InputOptions, messageInputOf } from "../message/message-input.ts";
import { addCopyOptions } from "../message/message-options.ts";
import { sendLines } from "../message/send-lines.ts";
import { printMatches } from "./dry-run.ts";

interface Options extends ClusterOptions, InputOptions {
  readonly dryRun?: boolean;
}

/** Registers `kqueuey publish`. */
export function addPublish(parent: Command, context: CliContext): void {
  const command = parent
    .command("publish")
    .summary("publish messages to a topic, or try them against its filters")
    .description(
      "Publishes the argument, the contents of a file, or each line of standard input. Every subscribed " +
        "queue whose filter matches gets one copy. When the command returns, a quorum has written the messages to disk.",
    )
    .argument("<topic>", "topic name");
  addInputOptions(command, "publish")
    .option("--delay <time>", "delivery delay: up to 366d", parseDuration)
    .option("--attribute <name=value>", "a message attribute; may be repeated", collectPair)
    .option("--group <id>", "message group id; required for FIFO topics")
    .option(
      "--key <key>",
      "deduplication key: repeats within a day (5 minutes on a FIFO topic) are dropped",
    );
  addCopyOptions(command).option(
    "--dry-run",
    "only print which subscriptions match, and why the others do not",
  );
  addClusterOptions(command, [
    `kqueuey publish orders '{"id":12,"country":"DE"}'`,
    "kqueuey publish orders --file order.json --attribute type=order --dry-run",
    'kqueuey publish orders.fifo "hello" --group customer-7 --key order-12',
    "kqueuey publish orders < orders.txt",
  ]).action((topic: string, message: string | undefined, options: Options) =>
    publish(context, topic, message, options),
  );
}

async function publish(
  context: CliContext,
  name: string,
  argument: string | undefined,
  options: Options,
): Promise<void> {
  const { signal } = context;
  const input = await messageInputOf(context, "publish", argument, options);
  await withClient(context, options, async (client) => {
    const topic = client.topic(name);
    if (options.dryRun === true) {
      return printMatches(
        context,
        options,
        await subscriptionsOf(client, { topic: name, signal }),
        input,
      );
    }
    if ("lines" in input) {
      return sendLines(context, {
        verb: "publish",
        input,
        options,
        sendBatch: (...batch) => topic.publishBatch(...batch),
      });
    }
    const sent = await topic.publish(input.message, { signal });
    print(context, options, { json: sent, text: `${describeOutcome(sent)}\n` });
  });
}

function describeOutcome({ messageId, duplicate, matched }: Sent): string {
  if (duplicate === true) return `dropped as a duplicate of ${messageId}`;
  if (matched === undefined) return `published ${messageId}`;
  if (matched === 0)
    return `published ${messageId} to no queue, because no subscription matched: --dry-run shows why`;
  return `published ${messageId} to ${matched} ${matched === 1 ? "subscription" : "subscriptions"}`;
}
