/** `kqueuey topic list`: lists topics with their totals. */
import type { TopicSummary } from "@kqueuey/client";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { topicsOf } from "../../cluster/topic-lists.ts";
import type { CliContext } from "../../environment.ts";
import { formatCount, renderTable } from "../../render/table.ts";

interface Options extends ClusterOptions {
  readonly prefix?: string;
  readonly names?: boolean;
}

const COUNTS = ["published", "backlog", "dropped"] as const;

/** Registers `kqueuey topic list`. */
export function addTopicList(parent: Command, context: CliContext): void {
  const command = parent
    .command("list")
    .summary("list topics with their backlogs")
    .description(
      "Lists the topics with their numbers of subscriptions, published messages, and waiting and dropped copies.",
    )
    .option("--prefix <text>", "list only topics whose names start with this prefix")
    .option("--names", "print only the names, one per line");
  addClusterOptions(command, [
    "kqueuey topic list",
    "kqueuey topic list --prefix orders- --json",
  ]).action((options: Options) => listTopics(context, options));
}

async function listTopics(context: CliContext, options: Options): Promise<void> {
  const topics: TopicSummary[] = [];
  await withClient(context, options, async (client) => {
    for await (const topic of topicsOf(client, { prefix: options.prefix, signal: context.signal }))
      topics.push(topic);
  });
  if (options.names === true) {
    const names = topics.map(({ name }) => name);
    return print(context, options, {
      json: names,
      text: names.map((name) => `${name}\n`).join(""),
    });
  }
  print(context, options, {
    json: topics,
    text: topics.length === 0 ? "no topics\n" : renderTopics(topics),
  });
}

function renderTopics(topics: readonly TopicSummary[]): string {
  return renderTable(
    [
      { title: "topic" },
      ...["subscriptions", ...COUNTS].map((title) => ({ title, align: "right" }) as const),
    ],
    topics.map(({ name, subscriptionCount, counts }) => [
      name,
      formatCount(subscriptionCount),
      ...COUNTS.map((count) => (counts === undefined ? "unknown" : formatCount(counts[count]))),
    ]),
  );
}
