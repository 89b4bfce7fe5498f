/** `kqueuey queue create`: creates a standard or FIFO queue. */
import type { FifoAttributes } from "@kqueuey/client";
import { FIFO_DEFAULTS, JOB_SCALARS } from "@kqueuey/contract";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { collectPair } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import {
  type AttributeOptions,
  addAttributeOptions,
  adviseOnScope,
  attributesOf,
  scopeOption,
} from "./attributes.ts";
import {
  addJobAttributeOptions,
  type JobAttributeOptions,
  newJobAttributesOf,
} from "./job-options.ts";
import { scalarOption } from "./scalar-options.ts";

interface Options extends ClusterOptions, AttributeOptions, JobAttributeOptions {
  readonly tag?: Readonly<Record<string, string>>;
  readonly fifo?: boolean;
  readonly deduplicationScope?: FifoAttributes["deduplicationScope"];
  readonly contentBasedDeduplication?: boolean;
}

/** Registers `kqueuey queue create`. */
export function addQueueCreate(parent: Command, context: CliContext): void {
  const command = parent
    .command("create")
    .summary("create a queue")
    .description("Creates a queue. If it already exists with the same attributes, nothing changes.")
    .argument(
      "<name>",
      "1 to 80 letters, digits, hyphens and underscores; the name of a FIFO queue ends with .fifo",
    );
  // These two are the most common options, so the help begins with them.
  for (const flag of ["--attempts", "--history"])
    for (const row of JOB_SCALARS) if (row.flag === flag) command.addOption(scalarOption(row));
  command
    .option("--fifo", "create a FIFO queue: ordered within each message group, and deduplicated")
    .addOption(scopeOption("deduplicate across the queue or per message group; requires --fifo"))
    .option("--content-based-deduplication", "deduplicate by message body; requires --fifo");
  addAttributeOptions(command).option("--tag <name=value>", "a tag; may be repeated", collectPair);
  addJobAttributeOptions(command, false);
  addClusterOptions(command, [
    "kqueuey queue create orders",
    "kqueuey queue create orders --attempts 10 --history 1d",
    "kqueuey queue create orders --visibility-timeout 5m --retention 14d",
    "kqueuey queue create orders.fifo --fifo --content-based-deduplication",
    "kqueuey queue create clicks --partitions 2",
    "kqueuey queue create webhooks --group-rate 5/s --retry-initial 10s --retry-max 6h",
  ]).action((name: string, options: Options) => createQueue(context, name, options));
}

async function createQueue(context: CliContext, name: string, options: Options): Promise<void> {
  const attributes = {
    ...attributesOf(options),
    ...fifoOf(options),
    ...newJobAttributesOf(options),
  };
  const needed = `${options.fifo === true ? "" : "--fifo "}--deduplication-scope messageGroup`;
  const { created } = await withClient(context, options, (client) =>
    client.createQueue(name, { attributes, tags: options.tag ?? {}, signal: context.signal }),
  ).catch(adviseOnScope(name, needed));
  print(context, options, {
    json: { queue: name, created },
    text: created ? `created queue ${name}\n` : `queue ${name} already exists\n`,
  });
}

function fifoOf(options: Options): { readonly fifo?: FifoAttributes } {
  const { fifo, deduplicationScope, contentBasedDeduplication } = options;
  if (fifo !== true) {
    if (deduplicationScope === undefined && contentBasedDeduplication !== true) return {};
    throw new UsageError("the deduplication options require --fifo");
  }
  return {
    fifo: {
      deduplicationScope: deduplicationScope ?? FIFO_DEFAULTS.deduplicationScope,
      contentBasedDeduplication: contentBasedDeduplication === true,
    },
  };
}
