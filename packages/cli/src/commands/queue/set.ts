/** `kqueuey queue set`: changes a queue's attributes. */
import type { ClusterClient, FifoAttributes, QueueAttributeChanges } from "@kqueuey/client";
import { describeDraining, JOB_SCALARS, mapScalars } from "@kqueuey/contract";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { addClusterOptions, withClient } from "../../cluster/cluster-command.ts";
import { hasSameFields, printChange, tryRead } from "../../cluster/unchanged.ts";
import type { CliContext } from "../../environment.ts";
import {
  type AttributeOptions,
  addAttributeOptions,
  adviseOnScope,
  attributesOf,
  scopeOption,
} from "./attributes.ts";
import { addYesOption, type ConfirmOptions, confirmAttributeLosses } from "./confirm.ts";
import {
  addJobAttributeOptions,
  describeKeptBursts,
  type JobAttributeOptions,
  jobChangesOf,
  needsCurrentAttributes,
} from "./job-options.ts";
import { scalarIn } from "./scalar-options.ts";
import { writeChanges } from "./write-changes.ts";

interface Options extends ConfirmOptions, AttributeOptions, JobAttributeOptions {
  readonly contentBasedDeduplication?: boolean;
  readonly removeDeadLetter?: boolean;
  readonly deduplicationScope?: FifoAttributes["deduplicationScope"];
}

const SCOPE_RULE =
  "the deduplication scope can be changed only to messageGroup, and only together with a new number of --partitions";

/** Registers `kqueuey queue set`. */
export function addQueueSet(parent: Command, context: CliContext): void {
  const command = parent
    .command("set")
    .summary("change a queue's attributes")
    .description(
      "Changes the given attributes and leaves the others unchanged. With --partitions, new " +
        "messages go to the new partitions at once, while workers drain the earlier ones.",
    )
    .argument("<queues...>", "queue names");
  addAttributeOptions(command)
    .addOption(scopeOption("messageGroup lets a FIFO queue have partitions; requires --partitions"))
    .option("--content-based-deduplication", "FIFO queues: deduplicate by message body")
    .option("--no-content-based-deduplication", "stop deduplicating by message body")
    .option("--remove-dead-letter", "stop using the --dead-letter-queue");
  addJobAttributeOptions(command, true);
  addClusterOptions(addYesOption(command), [
    "kqueuey queue set orders --visibility-timeout 2m",
    "kqueuey queue set orders --attempts 10",
    "kqueuey queue set orders emails --retention off",
    "kqueuey queue set orders --rate 10/s --in-flight 5",
    "kqueuey queue set orders --rate off",
    "kqueuey queue set webhooks --for-group customer-7 --group-rate 50/s",
    "kqueuey queue set orders --partitions 2",
    "kqueuey queue set orders.fifo --partitions 2 --deduplication-scope messageGroup",
  ]).action(async (names: readonly string[], options: Options) => {
    checkOptions(options);
    await withClient(context, options, async (client) => {
      // A stray word counts as a queue name, so no queue changes unless all of them exist.
      if (names.length > 1)
        for (const name of names) await client.describeQueue(name, { signal: context.signal });
      const { historyMs } = mapScalars(JOB_SCALARS, (row) => scalarIn(options, row));
      const retentionMs = changesOf(options).retentionMs ?? 0;
      const changes = { queues: names, retentionMs, historyMs };
      await confirmAttributeLosses(context, client, options, changes);
      for (const name of names) await setQueue(context, client, name, options);
    });
  });
}

function checkOptions(options: Options): void {
  const changes = changesOf(options);
  const { deduplicationScope: scope } = options;
  if (scope !== undefined && (scope !== "messageGroup" || changes.partitions === undefined)) {
    throw new UsageError(SCOPE_RULE);
  }
  if (
    !needsCurrentAttributes(options) &&
    !changesFifo(options) &&
    Object.keys({ ...changes, ...jobChangesOf(options, {}) }).length === 0
  ) {
    throw new UsageError("nothing to change: give an attribute, such as --visibility-timeout 2m");
  }
}

async function setQueue(
  context: CliContext,
  client: ClusterClient,
  name: string,
  options: Options,
): Promise<void> {
  const { signal } = context;
  const changes = changesOf(options);
  const describe = () => tryRead(context, (call) => client.describeQueue(name, call));
  const before = await (needsCurrentAttributes(options)
    ? client.describeQueue(name, { signal })
    : describe());
  const all = {
    ...changes,
    ...jobChangesOf(options, before?.attributes ?? {}),
    ...(changesFifo(options) && (await fifoChangesOf(client, name, options, signal))),
  };
  await writeChanges(
    client,
    { queue: name, options, current: before?.attributes ?? {}, all },
    signal,
  ).catch(adviseOnScope(name, "--deduplication-scope messageGroup"));
  // The change is complete, so a failure to read its progress must not be reported as its failure.
  const after = await (changes.partitions === undefined
    ? before && describe()
    : client.describeQueue(name, { signal }).catch(() => undefined));
  const draining =
    changes.partitions === undefined ? undefined : describeDraining(after?.partitions ?? []);
  const progress =
    draining === undefined ? "" : `${draining}; kqueuey queue show ${name} shows the progress\n`;
  printChange(context, options, {
    json: { queue: name, changed: Object.keys(all) },
    text: `changed queue ${name}\n${describeKeptBursts(options, all)}${progress}`,
    unchanged:
      hasSameFields(before, after, ["attributes", "raftGroup", "hasOwnRetention"]) &&
      `queue ${name} already has these attributes\n${progress}`,
  });
}

function changesFifo({ deduplicationScope, contentBasedDeduplication }: Options): boolean {
  return (deduplicationScope ?? contentBasedDeduplication) !== undefined;
}

/** The FIFO settings are replaced as a whole, so the current ones are read first. */
async function fifoChangesOf(
  client: ClusterClient,
  name: string,
  options: Options,
  signal: AbortSignal,
): Promise<QueueAttributeChanges> {
  const { attributes, raftGroup } = await client.describeQueue(name, { signal });
  const { fifo } = attributes;
  if (fifo === undefined)
    throw new UsageError("the deduplication options apply only to FIFO queues");
  const {
    deduplicationScope = fifo.deduplicationScope,
    contentBasedDeduplication = fifo.contentBasedDeduplication,
  } = options;
  const changesScope = deduplicationScope !== fifo.deduplicationScope;
  if (!changesScope && options.contentBasedDeduplication === undefined) return {};
  // One partition is no change for a queue in a data group, and the scope would stay as it is.
  if (changesScope && attributesOf(options).partitions === 1 && raftGroup !== undefined)
    throw new UsageError(SCOPE_RULE);
  return { fifo: { ...fifo, deduplicationScope, contentBasedDeduplication } };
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
