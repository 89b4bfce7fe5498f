/** `kqueuey dlq list`: counts the dead letters of each queue, or lists those of one queue with their reasons. */
import type { ClusterClient, PeekedMessage, PeekedPage } from "@kqueuey/client";
import { readerOf } from "@kqueuey/client/internal";
import {
  countDeadLetters as countAt,
  type DeadLetterLocation,
  formatAmount,
  groupByReason,
} from "@kqueuey/client/shared";
import { managedQueueNameOf, ownerOfManagedQueue } from "@kqueuey/contract";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { countParser } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { countDeadLetters, readQueueStats, sizeOf } from "../../cluster/queue-stats.ts";
import type { CliContext } from "../../environment.ts";
import { formatDeadLetterCounts, formatDeadLetters } from "../../render/dead-letters.ts";
import { formatShortDuration } from "../../render/progress.ts";
import { formatCount, renderTable } from "../../render/table.ts";
import { bodyPreview, messageToJson, peekMany } from "../message/peek.ts";
import {
  describeEarlierLetters,
  isDeadLetterAt,
  QUEUE_HELP,
  reasonOf,
  requireLocation,
  sourceOf,
} from "./location.ts";

interface Options extends ClusterOptions {
  readonly limit: number;
  readonly search?: string;
  readonly after?: number;
}

const LIMIT_MAX = 1_000;
const REASON_LENGTH = 60;

/** Registers `kqueuey dlq list`. */
export function addDlqList(parent: Command, context: CliContext): void {
  const command = parent
    .command("list")
    .summary("list dead letters and their failure reasons")
    .description(
      "Without a queue, counts the dead letters of each queue. With a queue, lists its oldest dead " +
        "letters and counts them by reason. No message is consumed.",
    )
    .argument("[queue]", `${QUEUE_HELP}, or a shared dead-letter queue`)
    .option(
      "--search <text>",
      "list only those with this text in their id, key, group, errors, attributes or first 16KiB of body",
    )
    .option(
      "--after <sequence>",
      "continue after this sequence number",
      countParser(0, Number.MAX_SAFE_INTEGER),
    )
    .option(
      "--limit <count>",
      "maximum number of messages: 1 to 1000",
      countParser(1, LIMIT_MAX),
      100,
    );
  addClusterOptions(command, [
    "kqueuey dlq list",
    "kqueuey dlq list orders",
    "kqueuey dlq list orders --search timeout",
    "kqueuey dlq list orders --json | jq -r '.messages[].messageId'",
  ]).action(async (queue: string | undefined, options: Options) => {
    if (queue === undefined && (options.search ?? options.after) !== undefined)
      throw new UsageError(
        "--search and --after require a queue; `kqueuey find` searches all queues",
      );
    await withClient(context, options, (client) =>
      queue === undefined
        ? listQueues(context, client, options)
        : listDeadLetters(context, client, { queue, options }),
    );
  });
}

async function listQueues(
  context: CliContext,
  client: ClusterClient,
  options: ClusterOptions,
): Promise<void> {
  const { queues } = await readQueueStats(client, { signal: context.signal });
  const sizes = new Map(queues.map((queue) => [queue.name, sizeOf(queue)]));
  const ages = new Map(queues.map(({ name, oldestMs }) => [name, oldestMs]));
  const named = new Set(queues.map(({ deadLetterQueue }) => deadLetterQueue));
  const rows = queues.flatMap((stats) => {
    // An empty row for a named dead-letter queue would seem to contradict the rows of its sources.
    const managed = managedQueueNameOf(stats.name);
    if (named.has(stats.name) && stats.deadLetterQueue === managed && !sizes.get(managed))
      return [];
    const counts = countDeadLetters(stats, (store) => sizes.get(store));
    // The list also has a queue that is its own dead-letter queue.
    const stores = new Set([stats.deadLetterQueue ?? [], ...counts.keys()].flat());
    return [...stores].flatMap((deadLetterQueue) => {
      const [count, oldestMs = 0] = [sizes.get(deadLetterQueue), ages.get(deadLetterQueue)];
      return count === undefined ? [] : { queue: stats.name, deadLetterQueue, count, oldestMs };
    });
  });
  const text =
    rows.length === 0
      ? "no queue keeps dead letters; turn them on with `kqueuey queue set QUEUE --attempts 25`\n"
      : renderTable(
          [
            { title: "queue" },
            { title: "dead letters", align: "right" },
            { title: "oldest", align: "right" },
          ],
          rows.map((row) => [
            row.queue,
            formatDeadLetterCounts(new Map([[row.deadLetterQueue, row.count]])),
            row.count === 0 ? "" : formatShortDuration(row.oldestMs),
          ]),
        );
  print(context, options, { json: rows, text });
}

async function listDeadLetters(
  context: CliContext,
  client: ClusterClient,
  { queue, options }: { readonly queue: string; readonly options: Options },
): Promise<void> {
  const { signal } = context;
  const { limit, search, after = 0 } = options;
  const location = await requireLocation(client, queue, signal);
  const { store, source } = location;
  const earlier = await describeEarlierLetters(client, location, signal);
  const { messages, nextAfter, partlySearched, hasOthers } = await peekDeadLetters(
    client,
    location,
    { limit, after, search, signal },
  );
  const reasons = countReasons(messages);
  const isComplete = nextAfter === undefined && after === 0 && search === undefined;
  const { count, isExact } = isComplete
    ? { count: 0, isExact: true }
    : await countAt(readerOf(client, signal), location);
  // Messages may have left the queue since the page was read.
  const total = Math.max(messages.length, count);
  const owner = ownerOfManagedQueue(store) ?? source;
  const amount = formatAmount({ count: total, isExact }, "dead letter");
  const all = `${amount} ${owner === undefined ? `in ${store}` : `of ${owner}`}`;
  const head = isComplete ? all : `showing ${formatCount(messages.length)} of ${all}`;
  const partly =
    partlySearched === undefined
      ? ""
      : `${formatDeadLetters(partlySearched)} could be searched only in part: longer than 16KiB, or with data that could not be decoded\n`;
  const others = hasOthers
    ? `${store} also holds live jobs, or dead letters of deleted queues: kqueuey message peek ${store} --state all\n`
    : "";
  const more =
    nextAfter === undefined ? "" : `\nthere may be more: continue with --after ${nextAfter}\n`;
  print(context, options, {
    json: {
      queue: store,
      total,
      reasons,
      messages: messages.map(messageToJson),
      nextAfter,
      partlySearched,
    },
    text: `${head}\n${partly}${earlier}${others}${renderDeadLetters(owner, messages, reasons)}${more}`,
  });
}

/** Peeks at the dead letters, and reports whether it has skipped other messages of their store. */
async function peekDeadLetters(
  client: ClusterClient,
  location: DeadLetterLocation,
  query: Pick<Parameters<typeof peekMany>[2], "limit" | "after" | "search" | "signal">,
): Promise<PeekedPage & { readonly hasOthers: boolean }> {
  const { store, source } = location;
  let hasOthers = false;
  const filter = (message: PeekedMessage): boolean => {
    const isDead = isDeadLetterAt(location, message);
    hasOthers ||= !isDead;
    return isDead;
  };
  // The cluster selects the dead letters of a source itself.
  const selection =
    source === undefined ? ({ state: "all", filter } as const) : ({ state: "dead" } as const);
  const page = await peekMany(client, source ?? store, {
    ...query,
    ...selection,
    bodyBytes: undefined,
  });
  return { ...page, hasOthers };
}

interface Reason {
  readonly reason: string;
  readonly count: number;
}

/** Counts messages by failure reason, most frequent first. */
function countReasons(messages: readonly PeekedMessage[]): readonly Reason[] {
  return groupByReason(messages, reasonOf).map(({ reason, letters }) => ({
    reason,
    count: letters.length,
  }));
}

function renderDeadLetters(
  source: string | undefined,
  messages: readonly PeekedMessage[],
  reasons: readonly Reason[],
): string {
  if (messages.length === 0) return "";
  const showsSource = messages.some((message) => sourceOf(message) !== source);
  const summary = renderTable(
    [{ title: "messages", align: "right" }, { title: "reason" }],
    reasons.map(({ reason, count }) => [formatCount(count), reason]),
  );
  const table = renderTable(
    [
      { title: "message id" },
      ...(showsSource ? [{ title: "from" }] : []),
      { title: "sent" },
      { title: "attempts", align: "right" },
      { title: "reason" },
      { title: "body" },
    ],
    messages.map((message) => [
      message.id,
      ...(showsSource ? [sourceOf(message) ?? "-"] : []),
      `${formatShortDuration(Date.now() - message.sentAtMs)} ago`,
      formatCount(message.attempts),
      shortened(reasonOf(message)),
      bodyPreview(message),
    ]),
  );
  return `\n${summary}\n${table}`;
}

function shortened(text: string): string {
  return text.length <= REASON_LENGTH ? text : `${text.slice(0, REASON_LENGTH)}…`;
}
