/** `kqueuey dlq list`: counts the dead letters of each queue, or lists those of one queue with their reasons. */
import type { ClusterClient, PeekedMessage } from "@kqueuey/client";
import { groupByReason } from "@kqueuey/client/shared";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { countParser } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { formatDeadLetters } from "../../render/dead-letters.ts";
import { formatShortDuration } from "../../render/progress.ts";
import { formatCount, formatMessages, renderTable } from "../../render/table.ts";
import { bodyPreview, messageToJson, peekMany } from "../message/peek.ts";
import { listQueues } from "./overview.ts";
import { describeElsewhere, formatPlace, reasonOf, select } from "./selection.ts";
import { addTarget, parseOnlyTarget, type Target, type TargetOptions } from "./target.ts";

interface Options extends ClusterOptions, TargetOptions {
  readonly limit: number;
  readonly search?: string;
  readonly after?: number;
}

const LIMIT_MAX = 1_000;
const REASON_LENGTH = 60;

/** Registers `kqueuey dlq list`. */
export function addDlqList(parent: Command, context: CliContext): void {
  const command = addTarget(parent.command("list"))
    .summary("list dead letters and their failure reasons")
    .description(
      "Without a queue, counts the dead letters of each queue. With a queue, lists its oldest dead " +
        "letters and counts them by reason. No message is consumed.",
    )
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
    "kqueuey dlq list --store failed",
    "kqueuey dlq list orders --json | jq -r '.messages[].messageId'",
  ]).action(async (queue: string | undefined, options: Options) => {
    const isNamed = (queue ?? options.source ?? options.store) !== undefined;
    if (!isNamed && (options.search ?? options.after) !== undefined)
      throw new UsageError(
        "--search and --after require a queue; `kqueuey find` searches all queues",
      );
    const target = isNamed ? parseOnlyTarget(options, queue) : undefined;
    await withClient(context, options, (client) =>
      target === undefined
        ? listQueues(context, client, options)
        : listDeadLetters(context, client, target, options),
    );
  });
}

async function listDeadLetters(
  context: CliContext,
  client: ClusterClient,
  target: Target,
  options: Options,
): Promise<void> {
  const { signal } = context;
  const { limit, search, after = 0 } = options;
  const selected = await select(client, target, { signal });
  const { selection, otherMessages } = selected;
  const { store, source } = selection;
  const query = { state: "all", limit, after, search, bodyBytes: undefined, signal } as const;
  const { messages, nextAfter, partlySearched } = await peekMany(client, selection, query);
  const reasons = countReasons(messages);
  const isComplete = nextAfter === undefined && after === 0 && search === undefined;
  // Letters may have left the queue since they were counted.
  const total = isComplete ? messages.length : selected.count;
  const all = `${formatDeadLetters(total)} ${formatPlace(selection)}`;
  const head = isComplete ? all : `showing ${formatCount(messages.length)} of ${all}`;
  const partly =
    partlySearched === undefined
      ? ""
      : `${formatDeadLetters(partlySearched)} could be searched only in part: longer than 16KiB, or with data that could not be decoded\n`;
  const others =
    source === undefined && otherMessages > 0
      ? `${store} also holds ${formatMessages(otherMessages)} besides its dead letters: kqueuey message peek ${store} --state all\n`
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
    text: `${head}\n${partly}${describeElsewhere(selected)}${others}${renderDeadLetters(source, messages, reasons)}${more}`,
  });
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
  const showsSource = source === undefined;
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
      ...(showsSource ? [message.deadLetterSource ?? "-"] : []),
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
