/** `kqueuey topic show`: prints one topic's attributes, and the settings and counts of its subscriptions. */
import type { SubscriptionDescription, TopicDescription } from "@kqueuey/client";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { readOwnerRows } from "../../cluster/queue-stats.ts";
import type { CliContext } from "../../environment.ts";
import {
  deadLetterCountsToJson,
  formatDeadLetterCounts,
  type OwnerRow,
} from "../../render/dead-letters.ts";
import type { Pair } from "../../render/jobs.ts";
import { formatShortDuration } from "../../render/progress.ts";
import {
  escapeControls,
  formatCount,
  formatTime,
  renderPairs,
  renderTable,
} from "../../render/table.ts";
import {
  describeSubscription,
  renewalCommand,
  subscriptionToJson,
  topicAttributePairs,
} from "../../render/topics.ts";

const COUNT_TITLES = ["delivered", "filtered", "undeliverable", "dropped", "backlog", "oldest"];

/** Registers `kqueuey topic show`. */
export function addTopicShow(parent: Command, context: CliContext): void {
  const command = parent
    .command("show")
    .summary("show a topic's subscriptions, filters and backlogs")
    .description(
      "Shows a topic's attributes, and the filter and counts of each subscription. The state of a " +
        "subscription is ok, or says that its queue is missing, forbidden, full or unavailable. " +
        "Undeliverable copies never reached the queue, whereas its dead letters have failed in it.",
    )
    .argument("<topic>", "topic name");
  addClusterOptions(command, [
    "kqueuey topic show orders",
    "kqueuey topic show orders --json",
  ]).action(async (name: string, options: ClusterOptions) => {
    const { signal } = context;
    const { topic, queues } = await withClient(context, options, async (client) => {
      const topic = await client.describeTopic(name, { signal });
      const names = topic.subscriptions.map(({ queue }) => queue);
      return { topic, queues: await readOwnerRows(client, names, signal) };
    });
    const subscriptions = topic.subscriptions.map((each) => ({
      ...subscriptionToJson(each),
      deadLetters: deadLetterCountsToJson(queues.get(each.queue)?.deadLetterCounts),
    }));
    print(context, options, {
      json: { ...topic, subscriptions },
      text: `${renderTopic(topic)}\n${renderSubscriptions(topic, queues)}${renderDropping(topic)}`,
    });
  });
}

function renderTopic(topic: TopicDescription): string {
  const tags = Object.entries(topic.tags).map(([name, value]) => `${name}=${value}`);
  const progress: readonly Pair[] = topic.isRepartitioning
    ? [["earlier partitions", "draining"]]
    : [];
  return renderPairs([
    ["topic", topic.name],
    ...countPairs(topic),
    ...topicAttributePairs(topic.attributes),
    ...progress,
    ["tags", tags.length === 0 ? "none" : tags.join(", ")],
    ["created", formatTime(topic.createdAtMs)],
  ]);
}

function countPairs({ counts }: TopicDescription): readonly Pair[] {
  if (counts === undefined) return [["counts", "unknown, because the topic is unavailable"]];
  const { published, backlog, dropped, lastDroppedAtMs } = counts;
  const last =
    lastDroppedAtMs === undefined ? "" : `, most recently at ${formatTime(lastDroppedAtMs)}`;
  return [
    ["published", formatCount(published)],
    ["backlog", formatCount(backlog)],
    ["dropped", formatCount(dropped) + last],
  ];
}

/** The settings have a table of their own, because a filter can fill a line. */
function renderSubscriptions(
  { name, subscriptions }: TopicDescription,
  queues: ReadonlyMap<string, OwnerRow>,
): string {
  if (subscriptions.length === 0)
    return `no subscriptions; add one with kqueuey topic subscribe ${name} QUEUE\n`;
  const counts = renderTable(
    [
      { title: "queue" },
      { title: "state" },
      ...COUNT_TITLES.map((title) => ({ title, align: "right" }) as const),
      { title: "dead letters", align: "right" },
    ],
    subscriptions.map((each) => [
      each.queue,
      each.state + (each.isDraining ? " (unsubscribed)" : ""),
      ...countCells(each),
      queues.has(each.queue)
        ? formatDeadLetterCounts(queues.get(each.queue)?.deadLetterCounts)
        : "unknown",
    ]),
  );
  const settings = renderTable(
    [{ title: "queue" }, { title: "subscription" }],
    subscriptions.map((each) => [
      each.queue,
      each.isDraining ? "only its backlog" : describeSubscription(each),
    ]),
  );
  return `${counts}\n${settings}`;
}

function renderDropping({ subscriptions }: TopicDescription): string {
  const commands = subscriptions
    .filter(({ keepsCopies, isDraining }) => keepsCopies === false && !isDraining)
    .map((each) => `  ${escapeControls(renewalCommand(each))}\n`);
  if (commands.length === 0) return "";
  return `\nthese subscriptions drop the copies that no queue can take; unless an SNS application expects that, renew them:\n${commands.join("")}`;
}

function countCells({ counts }: SubscriptionDescription): readonly string[] {
  if (counts === undefined) return COUNT_TITLES.map(() => "unknown");
  const { delivered, filtered, deadLettered, dropped, backlog, oldestAgeMs } = counts;
  const oldest = backlog === 0 ? "-" : formatShortDuration(oldestAgeMs);
  return [
    ...[delivered, filtered, deadLettered + dropped, dropped, backlog].map(formatCount),
    oldest,
  ];
}
