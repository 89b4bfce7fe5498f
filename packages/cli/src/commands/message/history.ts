/** `kqueuey history`: lists the finished jobs of a queue, or prints them as they end. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterClient, PeekedPage } from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import { type Command, Option } from "commander";
import { countParser } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { renderFinished, renderFinishedLine } from "../../render/finished-messages.ts";
import { renderJsonLine } from "../../render/json.ts";
import { formatTime } from "../../render/table.ts";
import { parsePastTime } from "./find.ts";
import { bodyPreview, messageToJson, peekMany } from "./peek.ts";

interface Options extends ClusterOptions {
  readonly limit: number;
  readonly after?: number;
  readonly follow?: boolean;
  readonly since?: number;
}

const LIMIT_MAX = 1_000;
const PAGE_SIZE = 100;
/** The pause when there are no further records. It is well below the shortest period of a history, one second. */
const POLL_MS = 250;

/** Registers `kqueuey history`. */
export function addHistory(parent: Command, context: CliContext): void {
  const command = parent
    .command("history")
    .summary("list a queue's finished jobs")
    .description(
      "Lists the finished jobs of a queue that keeps history, newest first. With --follow, it prints " +
        "each job once as it ends, waits through outages, and reports any gap. With --follow and " +
        "--json, the output is JSON Lines.",
    )
    .argument("<queue>", "queue name")
    .option("--limit <count>", "maximum number of jobs: 1 to 1000", countParser(1, LIMIT_MAX), 20)
    .option(
      "--after <position>",
      "continue an earlier list",
      countParser(0, Number.MAX_SAFE_INTEGER),
    )
    .addOption(
      new Option("--follow", "print jobs as they end, until Ctrl-C").conflicts(["limit", "after"]),
    )
    .option(
      "--since <time>",
      "only jobs that ended since then: 10m or 2030-01-31T08:00Z",
      parsePastTime,
    );
  addClusterOptions(command, [
    "kqueuey history orders",
    "kqueuey history orders --follow",
    "kqueuey history orders --follow --since 10m --json >> orders.jsonl",
  ]).action((queue: string, options: Options) =>
    withClient(context, options, (client) =>
      (options.follow === true ? follow : list)(context, client, queue, options),
    ),
  );
}

async function list(
  context: CliContext,
  client: ClusterClient,
  queue: string,
  options: Options,
): Promise<void> {
  const { limit, after = 0 } = options;
  const { sinceMs = 0 } = startOf(options);
  const query = { limit, after, bodyBytes: undefined, signal: context.signal };
  const page = await peekMany(client, queue, { state: "finished", ...query });
  const messages = page.messages.filter(({ finished }) => (finished?.finishedAtMs ?? 0) >= sinceMs);
  const nextAfter = messages.length === page.messages.length ? page.nextAfter : undefined;
  print(context, options, {
    json: { queue, messages: messages.map(messageToJson), nextAfter, history: page.history },
    text: renderFinished({ ...page, messages, nextAfter }, bodyPreview),
  });
}

async function follow(
  context: CliContext,
  client: ClusterClient,
  queue: string,
  options: Options,
): Promise<void> {
  const { signal } = context;
  const query = { state: "finished", limit: PAGE_SIZE, signal, ...startOf(options) } as const;
  let cursor = "";
  while (!signal.aborted) {
    const hasStarted = cursor !== "";
    const page = await client.peekMessages(queue, { cursor, ...query }).catch((error: unknown) => {
      if (signal.aborted || (hasStarted && KQueueyError.from(error).retryable)) return undefined;
      throw error;
    });
    if (page?.follow !== undefined) {
      cursor = page.follow.cursor;
      if (options.json === true) printJsonLines(context, page);
      else printLines(context, page, hasStarted);
      // A slow reader must not make the output pile up in memory.
      if ((await context.outTaken?.()) === false) return;
    }
    if (page?.follow?.hasMore !== true)
      await sleep(POLL_MS, undefined, { signal }).catch(() => undefined);
  }
}

function startOf({ since }: Options): { readonly sinceMs?: number } {
  return since === undefined ? {} : { sinceMs: Math.floor(since) };
}

/** A gap is part of the output, so that the log that keeps the records also shows where it is incomplete. */
function printJsonLines(context: CliContext, page: PeekedPage): void {
  const { queue, history } = page;
  const gap = page.follow?.hasGap === true ? [{ queue, gap: { untilMs: history?.sinceMs } }] : [];
  const lines = [...gap, ...page.messages.map((message) => ({ queue, ...messageToJson(message) }))];
  if (lines.length > 0) context.out(lines.map(renderJsonLine).join(""));
}

function printLines(context: CliContext, page: PeekedPage, hasStarted: boolean): void {
  if (!hasStarted) context.err(`following the history of ${page.queue}; press Ctrl-C to stop\n`);
  if (page.follow?.hasGap === true) {
    const until = formatTime(page.history?.sinceMs ?? 0);
    context.err(
      `warning: jobs that ended before ${until} may be missing: their records expired, or were evicted or purged\n`,
    );
  }
  const lines = page.messages.map((message) => renderFinishedLine(message, bodyPreview));
  if (lines.length > 0) context.out(lines.join(""));
}
