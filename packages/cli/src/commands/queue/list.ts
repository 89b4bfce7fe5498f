/** `kqueuey queue list`: lists queues with their message counts. */
import type { ClusterClient, QueueDescription } from "@kqueuey/client";
import type { Amount } from "@kqueuey/client/shared";
import { KQueueyError, ownerOfManagedQueue } from "@kqueuey/contract";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { countDeadLetters, ignoreUnlessCancelled, sizeOf } from "../../cluster/queue-stats.ts";
import type { CliContext } from "../../environment.ts";
import {
  type DeadLetterCounts,
  deadLetterCountsToJson,
  formatDeadLetterCounts,
} from "../../render/dead-letters.ts";
import { formatCount, renderTable } from "../../render/table.ts";
import { descriptionToJson } from "./attributes.ts";

interface Options extends ClusterOptions {
  readonly prefix?: string;
  readonly names?: boolean;
}

interface Row {
  readonly queue: QueueDescription;
  readonly deadLetters: DeadLetterCounts;
}

/** How many queues are described concurrently. */
const DESCRIPTIONS_IN_FLIGHT = 32;

/** Registers `kqueuey queue list`. */
export function addQueueList(parent: Command, context: CliContext): void {
  const command = parent
    .command("list")
    .summary("list queues with their depths")
    .description(
      "Lists the queues with their numbers of available, in-flight and delayed messages and dead letters.",
    )
    .option("--prefix <text>", "list only queues whose names start with this prefix")
    .option("--names", "print only the names, one per line; faster with many queues");
  addClusterOptions(command, [
    "kqueuey queue list",
    "kqueuey queue list --prefix orders- --json",
  ]).action((options: Options) => listQueues(context, options));
}

async function listQueues(context: CliContext, options: Options): Promise<void> {
  await withClient(context, options, async (client) => {
    const names = await allNames(client, context.signal, options.prefix ?? "");
    const listed = new Set(names);
    // The text leaves out the managed queue of a listed owner, so that a script does not take it for a job queue.
    const isShown = (name: string): boolean => !listed.has(ownerOfManagedQueue(name) ?? "");
    if (options.names === true) {
      const lines = names.filter(isShown).map((name) => `${name}\n`);
      print(context, options, { json: names, text: lines.join("") });
      return;
    }
    const rows = await readRows(client, context.signal, names);
    const json = rows.map(({ queue, deadLetters }) => ({
      ...descriptionToJson(queue),
      deadLetters: deadLetterCountsToJson(deadLetters),
      deadLettersOf: ownerOfManagedQueue(queue.name),
    }));
    const owners = rows.filter(({ queue }) => isShown(queue.name));
    print(context, options, {
      json,
      text: owners.length === 0 ? "no queues\n" : renderQueues(owners),
    });
  });
}

async function readRows(
  client: ClusterClient,
  signal: AbortSignal,
  names: readonly string[],
): Promise<readonly Row[]> {
  const describe = (name: string): Promise<QueueDescription> =>
    client.describeQueue(name, { signal });
  const queues = await describeAll(names, (name) => describe(name).catch(ignoreDeleted));
  const sizes = new Map(queues.map((queue) => [queue.name, sizeOf(queue)]));
  // A dead-letter queue may be shared, lack the prefix, or be hidden from the caller.
  const stores = new Set(queues.flatMap(({ attributes }) => attributes.deadLetter?.queue ?? []));
  const uncounted = [...stores].filter(
    (store) => ownerOfManagedQueue(store) === undefined || !sizes.has(store),
  );
  const counters = new Map(
    await describeAll(uncounted, async (store) => {
      const counter = await readCounter(client, store, signal).catch(ignoreUnlessCancelled);
      return [store, counter] as const;
    }),
  );
  return queues.map((queue) => {
    const { name, attributes } = queue;
    const source = { name, deadLetterQueue: attributes.deadLetter?.queue };
    const deadLetters = countDeadLetters(source, (store) =>
      counters.has(store)
        ? counters.get(store)?.(name)
        : { count: sizes.get(store) ?? 0, isExact: true },
    );
    return { queue, deadLetters };
  });
}

/** Returns a function that counts one source's dead letters in a store. Older nodes give only an upper bound. */
async function readCounter(
  client: ClusterClient,
  store: string,
  signal: AbortSignal,
): Promise<(source: string) => Amount> {
  try {
    const { sources } = await client.describeDeadLetters({ store }, { signal });
    const counts = new Map(sources.map(({ source, count }) => [source, count]));
    return (source) => ({ count: counts.get(source) ?? 0, isExact: true });
  } catch (error) {
    if (!KQueueyError.is(error) || error.code !== "UNSUPPORTED") throw error;
    const count = sizeOf(await client.describeQueue(store, { signal }));
    return () => ({ count, isExact: count === 0 });
  }
}

async function allNames(
  client: ClusterClient,
  signal: AbortSignal,
  prefix: string,
): Promise<readonly string[]> {
  const names: string[] = [];
  let after: string | undefined = "";
  while (after !== undefined) {
    const page: { readonly queues: readonly string[]; readonly nextAfter: string | undefined } =
      await client.listQueues({ prefix, after, signal });
    names.push(...page.queues);
    after = page.nextAfter;
  }
  return names;
}

async function describeAll<Description>(
  names: readonly string[],
  describe: (name: string) => Promise<Description | undefined>,
): Promise<readonly Description[]> {
  const queues: Description[] = [];
  for (let at = 0; at < names.length; at += DESCRIPTIONS_IN_FLIGHT) {
    const batch = names.slice(at, at + DESCRIPTIONS_IN_FLIGHT);
    const described = await Promise.all(batch.map(describe));
    for (const description of described) if (description !== undefined) queues.push(description);
  }
  return queues;
}

/** Ignores a queue that was deleted between being listed and being described. */
function ignoreDeleted(error: unknown): undefined {
  if (KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND") return undefined;
  throw error;
}

function renderQueues(rows: readonly Row[]): string {
  const showsPause = rows.some(({ queue }) => queue.pausedAtMs !== undefined);
  const showsDead = rows.some(({ deadLetters }) => deadLetters.size > 0);
  return renderTable(
    [
      { title: "queue" },
      { title: "available", align: "right" },
      { title: "in flight", align: "right" },
      { title: "delayed", align: "right" },
      ...(showsDead ? [{ title: "dead letters", align: "right" } as const] : []),
      ...(showsPause ? [{ title: "state" }] : []),
    ],
    rows.map(({ queue, deadLetters }) => [
      queue.name,
      formatCount(queue.available),
      formatCount(queue.inFlight),
      formatCount(queue.delayed),
      ...(showsDead ? [formatDeadLetterCounts(deadLetters)] : []),
      queue.pausedAtMs === undefined ? "" : "paused",
    ]),
  );
}
