/** `kqueuey topic create` and `kqueuey topic set`, which share their options. */
import type { TopicAttributes } from "@kqueuey/client";
import { isFifoQueueName, PARTITIONS_ATTRIBUTE } from "@kqueuey/contract";
import { type Command, Option } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { collectPair, countParser } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { hasSameFields, printChange, tryRead } from "../../cluster/unchanged.ts";
import type { CliContext } from "../../environment.ts";

interface Options extends ClusterOptions, TopicAttributes {
  readonly fifo?: boolean;
  readonly tag?: Readonly<Record<string, string>>;
  readonly removeTag?: Readonly<Record<string, null>>;
}

/** Registers `kqueuey topic create`. */
export function addTopicCreate(parent: Command, context: CliContext): void {
  const command = parent
    .command("create")
    .summary("create a topic")
    .description(
      "Creates a topic. If it already exists with the given attributes, nothing changes.",
    )
    .argument(
      "<name>",
      "1 to 256 letters, digits, hyphens and underscores; the name of a FIFO topic ends with .fifo",
    )
    .option("--fifo", "create a FIFO topic, which a name that ends with .fifo implies");
  addClusterOptions(addAttributeOptions(command), [
    "kqueuey topic create orders",
    "kqueuey topic create orders.fifo --content-based-deduplication",
    "kqueuey topic create clicks --partitions 2",
  ]).action(async (topic: string, options: Options) => {
    const attributes = attributesOf(topic, options);
    const { created } = await withClient(context, options, (client) =>
      client.createTopic(topic, { attributes, tags: options.tag, signal: context.signal }),
    );
    const text = created ? `created topic ${topic}\n` : `topic ${topic} already exists\n`;
    print(context, options, { json: { topic, created }, text });
  });
}

/** Registers `kqueuey topic set`. */
export function addTopicSet(parent: Command, context: CliContext): void {
  const command = parent
    .command("set")
    .summary("change a topic's partitions, deduplication or tags")
    .description(
      "Changes the given attributes and leaves the others unchanged. The topic stays in use meanwhile.",
    )
    .argument("<topic>", "topic name");
  addAttributeOptions(command)
    .option("--no-content-based-deduplication", "stop deduplicating by message body")
    .option(
      "--remove-tag <name>",
      "remove a tag; may be repeated",
      (name: string, previous: Options["removeTag"]) => ({
        ...previous,
        [name]: null,
      }),
    );
  addClusterOptions(command, [
    "kqueuey topic set orders --partitions 2",
    "kqueuey topic set orders.fifo --partitions 2 --deduplication-scope messageGroup",
  ]).action(async (topic: string, options: Options) => {
    const attributes = attributesOf(topic, options);
    const tags = (options.tag ?? options.removeTag) && { ...options.removeTag, ...options.tag };
    const changed = Object.entries({ ...attributes, tags }).flatMap(([name, value]) =>
      value === undefined ? [] : [name],
    );
    if (changed.length === 0)
      throw new UsageError("nothing to change: give an attribute, such as --partitions 2");
    const isSame = await withClient(context, options, async (client) => {
      const describe = () => tryRead(context, (call) => client.describeTopic(topic, call));
      const before = await describe();
      await client.updateTopic(topic, { attributes, tags, signal: context.signal });
      return hasSameFields(before, await describe(), ["attributes", "tags"]);
    });
    const text = `changed topic ${topic}\n`;
    const unchanged = isSame && `topic ${topic} already has these attributes and tags\n`;
    printChange(context, options, { json: { topic, changed }, text, unchanged });
  });
}

function addAttributeOptions(command: Command): Command {
  const { min, max } = PARTITIONS_ATTRIBUTE.range;
  const scope = new Option(
    "--deduplication-scope <scope>",
    "FIFO topics: deduplicate across the topic, or per message group as partitions require",
  );
  return command
    .option(
      "--partitions <count>",
      `spread the topic over ${min} to ${max} partitions`,
      countParser(min, max),
    )
    .addOption(scope.choices(["topic", "messageGroup"]))
    .option("--content-based-deduplication", "FIFO topics: deduplicate by message body")
    .option("--tag <name=value>", "a tag; may be repeated", collectPair);
}

function attributesOf(topic: string, options: Options): TopicAttributes {
  const { fifo, partitions, deduplicationScope, contentBasedDeduplication } = options;
  if (
    !isFifoQueueName(topic) &&
    (fifo ?? deduplicationScope ?? contentBasedDeduplication) !== undefined
  ) {
    const subject = fifo === true ? "--fifo requires" : "the deduplication options require";
    throw new UsageError(`${subject} a topic whose name ends with .fifo`);
  }
  return { partitions, deduplicationScope, contentBasedDeduplication };
}
