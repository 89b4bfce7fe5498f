/** `kqueuey dlq list`: lists dead-letter queues, or one queue's dead letters grouped by failure reason. */
import type { KQueueyClient, PeekedMessage, QueueStatsPage } from "@kqueuey/client";
import type { Command } from "commander";
import { countParser } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { formatShortDuration } from "../../render/progress.ts";
import { formatCount, formatMessages, renderTable } from "../../render/table.ts";
import { bodyPreview, messageToJson, peekMany } from "../message/peek.ts";

interface Options extends ClusterOptions {
  readonly limit: number;
}

type QueueRow = QueueStatsPage["queues"][number];

const PAGE_SIZE = 1_000;
const REASON_LENGTH = 60;

/** Registers `kqueuey dlq list`. */
export function addDlqList(parent: Command, context: CliContext): void {
  const command = parent
    .command("list")
    .summary("list dead letters and their failure reasons")
    .description(
      "Without a queue, lists the queues that have a dead-letter queue, with its message count. " +
        "With a queue, lists its first dead letters and counts them by reason. No message is " +
        "consumed.",
    )
    .argument("[queue]", "a queue that has a dead-letter queue")
    .option(
      "--limit <count>",
      "maximum number of messages: 1 to 1000",
      countParser(1, PAGE_SIZE),
      100,
    );
  addClusterOptions(command, [
    "kqueuey dlq list",
    "kqueuey dlq list orders",
    "kqueuey dlq list orders --json | jq -r '.messages[].messageId'",
  ]).action(async (queue: string | undefined, options: Options) => {
    await withClient(context, options, (client) =>
      queue === undefined
        ? listQueues(context, client, options)
        : listDeadLetters(context, client, { queue, options }),
    );
  });
}

async function listQueues(
  context: CliContext,
  client: KQueueyClient,
  options: ClusterOptions,
): Promise<void> {
  const all = await listAllQueueStats(client, context.signal);
  const byName = new Map(all.map((queue) => [queue.name, queue]));
  const rows = all.flatMap(({ name, deadLetterQueue }) => {
    const letters = deadLetterQueue === undefined ? undefined : byName.get(deadLetterQueue);
    if (letters === undefined) return [];
    const count = letters.available + letters.inFlight + letters.delayed;
    return [{ queue: name, deadLetterQueue: letters.name, count, oldestMs: letters.oldestMs }];
  });
  const text =
    rows.length === 0
      ? "no queue has a dead-letter queue; set one with `kqueuey queue set QUEUE --attempts 5`\n"
      : renderTable(
          [
            { title: "queue" },
            { title: "dead-letter queue" },
            { title: "messages", align: "right" },
            { title: "oldest", align: "right" },
          ],
          rows.map((row) => [
            row.queue,
            row.deadLetterQueue,
            formatCount(row.count),
            row.count === 0 ? "" : formatShortDuration(row.oldestMs),
          ]),
        );
  print(context, options, { json: rows, text });
}

/** Returns the statistics of every queue that the caller may see. */
export async function listAllQueueStats(
  client: KQueueyClient,
  signal: AbortSignal,
): Promise<readonly QueueRow[]> {
  const all: QueueRow[] = [];
  for (;;) {
    const { queues } = await client.listQueueStats({
      offset: all.length,
      limit: PAGE_SIZE,
      signal,
    });
    all.push(...queues);
    if (queues.length < PAGE_SIZE) return all;
  }
}

async function listDeadLetters(
  context: CliContext,
  client: KQueueyClient,
  { queue, options }: { readonly queue: string; readonly options: Options },
): Promise<void> {
  const page = await peekMany(client, queue, {
    state: "dead_letters",
    limit: options.limit,
    after: 0,
    bodyBytes: undefined,
    signal: context.signal,
  });
  const { messages, nextAfter, queue: deadLetterQueue } = page;
  const reasons = countReasons(messages);
  const { available, inFlight, delayed } = await client.describeQueue(deadLetterQueue, {
    signal: context.signal,
  });
  // Messages may have left the queue since the page was read.
  const total =
    nextAfter === undefined
      ? messages.length
      : Math.max(messages.length, available + inFlight + delayed);
  const json = {
    queue: deadLetterQueue,
    total,
    reasons,
    messages: messages.map(messageToJson),
    nextAfter,
  };
  print(context, options, {
    json,
    text: renderDeadLetters(deadLetterQueue, { messages, reasons, total }),
  });
}

interface Reason {
  readonly reason: string;
  readonly count: number;
}

/** Counts messages by failure reason, most frequent first. */
function countReasons(messages: readonly PeekedMessage[]): readonly Reason[] {
  const counts = new Map<string, number>();
  for (const message of messages) {
    const reason = reasonOf(message);
    counts.set(reason, (counts.get(reason) ?? 0) + 1);
  }
  const reasons = [...counts].map(([reason, count]) => ({ reason, count }));
  return reasons.sort((a, b) => b.count - a.count);
}

function reasonOf({ lastFailure, attributes, receiveCount }: PeekedMessage): string {
  const declared = attributes["DeadLetterReason"];
  if (lastFailure !== undefined) return lastFailure;
  if (typeof declared === "string") return declared;
  return `received ${receiveCount === 1 ? "once" : `${receiveCount} times`} without success`;
}

function renderDeadLetters(
  queue: string,
  letters: {
    readonly messages: readonly PeekedMessage[];
    readonly reasons: readonly Reason[];
    readonly total: number;
  },
): string {
  const { messages, reasons, total } = letters;
  if (messages.length === 0) return `no dead letters in ${queue}\n`;
  const summary = renderTable(
    [{ title: "messages", align: "right" }, { title: "reason" }],
    reasons.map(({ reason, count }) => [formatCount(count), reason]),
  );
  const table = renderTable(
    [
      { title: "message id" },
      { title: "from" },
      { title: "sent" },
      { title: "reason" },
      { title: "body" },
    ],
    messages.map((message) => [
      message.id,
      message.deadLetterSource ?? String(message.attributes["DeadLetterSource"] ?? ""),
      `${formatShortDuration(Date.now() - message.sentAtMs)} ago`,
      shortened(reasonOf(message)),
      bodyPreview(message),
    ]),
  );
  const page =
    total === messages.length
      ? ""
      : `both tables cover only the first ${formatCount(messages.length)}; raise --limit (up to 1000) to see more\n`;
  return `${formatMessages(total)} in ${queue}, none consumed\n${page}\n${summary}\n${table}`;
}

function shortened(text: string): string {
  return text.length <= REASON_LENGTH ? text : `${text.slice(0, REASON_LENGTH)}…`;
}
