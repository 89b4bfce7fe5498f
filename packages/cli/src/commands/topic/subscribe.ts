/** `kqueuey topic subscribe`: subscribes a queue, or replaces the settings of its subscription. */

import {
  compileFilter,
  decodeText,
  errorMessage,
  type FilterScope,
  KQueueyError,
} from "@kqueuey/contract";
import { type Command, Option } from "commander";
import { readInput } from "../../args/input/input-file.ts";
import { UsageError } from "../../args/usage-error.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { ignoreMissingTopic, isDropping, subscriptionsOf } from "../../cluster/topic-lists.ts";
import type { CliContext } from "../../environment.ts";
import { escapeControls } from "../../render/table.ts";
import { describeSubscription, STILL_DROPS } from "../../render/topics.ts";

interface Options extends ClusterOptions {
  readonly filter?: string;
  readonly filterFile?: string;
  readonly filterScope: FilterScope;
  readonly deadLetterQueue?: string;
  readonly envelope?: boolean;
}

/** Registers `kqueuey topic subscribe`. */
export function addTopicSubscribe(parent: Command, context: CliContext): void {
  const scope = new Option(
    "--filter-scope <scope>",
    "the part of a message that the filter applies to",
  );
  const command = parent
    .command("subscribe")
    .summary("deliver a topic's messages to a queue")
    .description(
      "Subscribes a queue to a topic, and creates the topic if it is missing. If the queue is already " +
        "subscribed, the options replace all settings of its subscription.",
    )
    .argument("<topic>", "topic name")
    .argument("<queue>", "queue name")
    .option("--filter <json>", "deliver only the messages that match this SNS filter policy")
    .option("--filter-file <path>", "read the filter from a file; - reads standard input")
    .addOption(scope.choices(["body", "attributes"]).default("body"))
    .option("--dead-letter-queue <queue>", "send undeliverable copies there")
    .option("--envelope", "wrap each message in the JSON envelope of SNS");
  addClusterOptions(command, [
    "kqueuey topic subscribe orders billing",
    `kqueuey topic subscribe orders customs --filter '{"country":["CH","GB"]}'`,
    "kqueuey topic subscribe orders audit --filter-file audit.json --filter-scope attributes",
  ]).action((topic: string, queue: string, options: Options) =>
    subscribe(context, topic, queue, options),
  );
}

async function subscribe(
  context: CliContext,
  topic: string,
  queue: string,
  options: Options,
): Promise<void> {
  const { signal } = context;
  const { filterScope, deadLetterQueue, envelope = false } = options;
  const settings = {
    filter: await filterOf(context, options),
    filterScope,
    deadLetterQueue,
    envelope,
  };
  const { before, outcome, dropsCopies } = await withClient(context, options, async (client) => {
    // The earlier state reveals a mistyped topic name, and a setting that the command has removed.
    const before = await subscriptionsOf(client, { topic, queue, signal }).catch(ignoreUnreadable);
    const { outcome } = await client.topic(topic).subscribe(queue, { signal, ...settings });
    const dropsCopies = outcome !== "created" && (await isDropping(client, topic, queue, signal));
    return { before, outcome, dropsCopies };
  });
  const summaries = {
    created: `subscribed queue ${queue} to topic ${topic}`,
    updated: `updated the subscription of queue ${queue} to topic ${topic}`,
    unchanged: `queue ${queue} is already subscribed to topic ${topic}`,
  };
  const createdTopic = before === undefined;
  const lines = [...(createdTopic ? [`created topic ${topic}`] : []), summaries[outcome]];
  if (outcome === "updated" && before?.[0] !== undefined) {
    lines.push(
      `  before: ${describeSubscription(before[0])}`,
      `  now:    ${describeSubscription(settings)}`,
    );
  }
  if (dropsCopies) lines.push(`  it ${STILL_DROPS}`);
  const text = lines.map((line) => `${escapeControls(line)}\n`).join("");
  print(context, options, { json: { topic, queue, outcome, createdTopic }, text });
}

/** A topic's policy may let a key subscribe without letting it read the subscriptions. */
function ignoreUnreadable(error: unknown): readonly never[] | undefined {
  return KQueueyError.is(error) && error.code === "ACCESS_DENIED" ? [] : ignoreMissingTopic(error);
}

/** An empty filter is refused, because an unset shell variable would otherwise subscribe to every message. */
async function filterOf(
  context: CliContext,
  { filter, filterFile, filterScope }: Options,
): Promise<string | undefined> {
  if (filter !== undefined && filterFile !== undefined)
    throw new UsageError("give either --filter or --filter-file, not both");
  const bytes =
    filterFile === undefined ? undefined : await readInput(context, "--filter-file", filterFile);
  try {
    const text = bytes === undefined ? filter : decodeText(bytes).trim();
    if (text !== undefined) compileFilter(text, filterScope);
    return text;
  } catch (error) {
    const example = `A filter lists the accepted values, such as '{"country":["DE","FR"]}'.`;
    throw new UsageError(`invalid filter: ${escapeControls(errorMessage(error))}\n  ${example}`);
  }
}
