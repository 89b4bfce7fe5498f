/** `kqueuey queue set`: changes a queue's attributes. */
import type { QueueAttributeChanges } from "@kqueuey/client";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { type AttributeOptions, addAttributeOptions, attributesOf } from "./attributes.ts";

interface Options extends ClusterOptions, AttributeOptions {
  readonly removeDeadLetter?: boolean;
}

/** Registers `kqueuey queue set`. */
export function addQueueSet(parent: Command, context: CliContext): void {
  const command = parent
    .command("set")
    .summary("change a queue's attributes")
    .description("Changes the given attributes and leaves the others unchanged.")
    .argument("<queue>", "queue name");
  addAttributeOptions(command).option("--remove-dead-letter", "remove the dead-letter policy");
  addClusterOptions(command, [
    "kqueuey queue set orders --visibility-timeout 2m",
    "kqueuey queue set orders --remove-dead-letter",
  ]).action((name: string, options: Options) => setQueue(context, name, options));
}

async function setQueue(context: CliContext, name: string, options: Options): Promise<void> {
  const changes = changesOf(options);
  if (Object.keys(changes).length === 0) {
    throw new UsageError("nothing to change: give an attribute, such as --visibility-timeout 2m");
  }
  await withClient(context, options, (client) =>
    client.setQueueAttributes(name, changes, { signal: context.signal }),
  );
  const changed = Object.keys(changes);
  print(context, options, { json: { queue: name, changed }, text: `changed queue ${name}\n` });
}

function changesOf(options: Options): QueueAttributeChanges {
  const { deadLetter, ...others } = attributesOf(options);
  if (options.removeDeadLetter !== true) {
    return deadLetter === undefined ? others : { ...others, deadLetter };
  }
  if (deadLetter !== undefined) {
    throw new UsageError("--remove-dead-letter and --dead-letter-queue are mutually exclusive");
  }
  return { ...others, deadLetter: null };
}
