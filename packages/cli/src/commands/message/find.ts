/** `kqueuey find`: searches all queues, their dead letters and their history, and prints the matches in time order. */
import type {
  ClusterClient,
  FindOptions,
  FoundMessage,
  FoundPage,
  SearchGap,
} from "@kqueuey/client";
import { mergeSearchGaps } from "@kqueuey/contract";
import { type Command, Option } from "commander";
import { parseDuration, parseTime } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { formatShortDuration, Progress } from "../../render/progress.ts";
import { formatCount, formatMessages, formatTime, renderTable } from "../../render/table.ts";
import { describeHolder } from "../../render/workers.ts";
import { bodyPreview, messageToJson } from "./peek.ts";

interface Options extends ClusterOptions, Pick<FindOptions, "by"> {
  readonly queue?: readonly string[];
  readonly since?: number;
  readonly until?: number;
  readonly all?: boolean;
}

/** Where the command stops. The matches are sorted in memory, so even `--all` has a limit on them. */
const BOUNDS = { calls: 3, matches: 100 };
const BOUNDS_WITH_ALL = { calls: Number.POSITIVE_INFINITY, matches: 10_000 };
/** How many characters of an error the table shows. */
const ERROR_LENGTH = 40;

/** Registers `kqueuey find`. */
export function addFind(parent: Command, context: CliContext): void {
  const command = parent
    .command("find")
    .summary("find a message in any queue, including dead letters and history")
    .description(
      "Searches every queue that you may inspect, and lists the matches in the order in which they were " +
        "sent. The id of a publish finds all its copies. The search stops after a few seconds or 100 " +
        "matches, and says what it left out. No message is leased.",
    )
    .argument("<text>", "an id, or a text in a body, attribute, key, group or error")
    .addOption(
      new Option("--by <field>", "compare exactly this field").choices(["id", "key", "group"]),
    )
    .option(
      "--queue <name>",
      "search only this queue and its dead letters; may be repeated",
      (name: string, earlier: readonly string[] = []) => [...earlier, name],
    )
    .option(
      "--since <time>",
      "only messages sent or finished since then: 2h or 2030-01-31T08:00Z",
      parsePastTime,
    )
    .option("--until <time>", "only messages sent until then", parsePastTime)
    .option("--all", "search to the end of every queue, for up to 10,000 matches");
  addClusterOptions(command, [
    "kqueuey find 4711",
    "kqueuey find order-4711 --by key --since 2h",
    "kqueuey find timeout --queue billing --all --json",
  ]).action(async (text: string, options: Options) => {
    const found = await withClient(context, options, (client) =>
      search(context, client, text, options),
    );
    const { cursor: _, ...rest } = found;
    const matches = found.matches.map((each) => ({
      ...each,
      message: messageToJson(each.message),
    }));
    print(context, options, { json: { ...rest, matches }, text: render(found, options) });
    if (found.gaps.some(({ reason }) => reason === "unavailable"))
      throw new CommandExit(EXIT_CODE.unavailable);
  });
}

/** Parses a date, or a duration before now, into a Unix time. */
export function parsePastTime(text: string): number {
  return Math.max(
    1,
    text.includes("-") ? parseTime(text).getTime() : Date.now() - parseDuration(text),
  );
}

/** Follows the cursor up to the bounds, and merges the pages. */
async function search(
  context: CliContext,
  client: ClusterClient,
  text: string,
  { by, queue: queues, since: sinceMs, until: untilMs, all }: Options,
): Promise<FoundPage> {
  const bounds = all === true ? BOUNDS_WITH_ALL : BOUNDS;
  const query = { by, queues, sinceMs, untilMs, signal: context.signal };
  const progress = new Progress(context, "searched");
  const distinct = new Map<string, FoundMessage>();
  const totals = { examined: 0, queuesSearched: 0 };
  let gaps: SearchGap[] = [];
  let cursor: string | undefined;
  let calls = 0;
  try {
    do {
      const page = await client.findMessages(text, { cursor, ...query });
      for (const match of page.matches)
        distinct.set(`${match.holder} ${match.message.id} ${match.message.sequence}`, match);
      gaps = mergeSearchGaps(gaps, page.gaps);
      totals.examined += page.examined;
      totals.queuesSearched += page.queuesSearched;
      progress.show({ done: totals.examined, fraction: undefined });
      cursor = page.cursor;
      calls += 1;
    } while (cursor !== undefined && calls < bounds.calls && distinct.size < bounds.matches);
  } finally {
    progress.end();
  }
  const matches = [...distinct.values()].sort(
    (one, other) => one.message.sentAtMs - other.message.sentAtMs,
  );
  return { matches, gaps, cursor, ...totals };
}

function render(
  { matches, gaps, examined, queuesSearched, cursor }: FoundPage,
  options: Options,
): string {
  const count = `${formatCount(matches.length)} ${matches.length === 1 ? "match" : "matches"}`;
  const queues = `${formatCount(queuesSearched)} ${queuesSearched === 1 ? "queue" : "queues"}`;
  const lines = [
    `${count} among ${formatMessages(examined)} in ${queues}.`,
    ...gaps.map(({ text }) => text),
  ];
  if (cursor !== undefined)
    lines.push(
      `Narrow the search with --queue or --by${options.all === true ? "" : ", or add --all"}.`,
    );
  return `${matches.length === 0 ? "" : `${renderMatches(matches)}\n`}${lines.join("\n")}\n`;
}

function renderMatches(matches: readonly FoundMessage[]): string {
  const hasErrors = matches.some(({ message }) => message.lastError !== undefined);
  return renderTable(
    [
      { title: "sent" },
      { title: "queue" },
      { title: "state" },
      { title: "attempts", align: "right" },
      { title: "id" },
      ...(hasErrors ? [{ title: "last error" }] : []),
      { title: "body" },
    ],
    matches.map((match) => {
      const { sentAtMs, attempts = 0, id, lastError = "", job } = match.message;
      const worker = job?.attempts.at(-1)?.worker;
      const error =
        lastError.length > ERROR_LENGTH ? `${lastError.slice(0, ERROR_LENGTH)}…` : lastError;
      return [
        formatTime(sentAtMs),
        match.queue,
        describeState(match),
        formatCount(attempts),
        id,
        ...(hasErrors ? [worker === undefined ? error : `${error} (on ${worker})`] : []),
        bodyPreview(match.message),
      ];
    }),
  );
}

function describeState({
  state,
  message: { finished, sentAtMs, remainingMs, heldBy },
}: FoundMessage): string {
  if (finished !== undefined) {
    const outcome = finished.outcome === "dead" ? "dead-lettered" : finished.outcome;
    return `${outcome} after ${formatShortDuration(finished.finishedAtMs - sentAtMs)}`;
  }
  if (heldBy !== undefined) return describeHolder(heldBy);
  const name = state === "in_flight" ? "in flight" : state;
  return remainingMs === undefined ? name : `${name}, ${formatShortDuration(remainingMs)} left`;
}
