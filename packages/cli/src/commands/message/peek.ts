/** `kqueuey message peek`: lists messages without receiving them. */

import type {
  ClusterClient,
  DeadLetterSelection,
  PeekedMessage,
  PeekedPage,
  PeekState,
} from "@kqueuey/client";
import { ownerOfManagedQueue, startOfText } from "@kqueuey/contract";
import { type Command, InvalidArgumentError, Option } from "commander";
import { countParser, parseSize } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { formatDeadLetters } from "../../render/dead-letters.ts";
import { summarizeJob } from "../../render/jobs.ts";
import { formatShortDuration } from "../../render/progress.ts";
import { formatCount, formatMessages, renderTable } from "../../render/table.ts";
import { describeHolder } from "../../render/workers.ts";

interface Options extends ClusterOptions {
  readonly state: PeekState;
  readonly limit: number;
  readonly after?: number;
  readonly bytes?: number;
}

/** Maps the values of `--state` to the API's states. */
const STATES: Readonly<Record<string, PeekState>> = {
  next: "next",
  available: "available",
  delayed: "delayed",
  "in-flight": "in_flight",
  dead: "dead",
  all: "all",
};
/** `--json` spells these states differently, and its values are accepted too. */
const JSON_STATES: Readonly<Record<string, PeekState>> = {
  ready: "available",
  in_flight: "in_flight",
};
const LIMIT_MAX = 1_000;
/** The maximum number of messages in one response. */
const PAGE_MAX = 100;
/** How many characters of a body the table shows. */
const SHOWN_LENGTH = 60;

/** Registers `kqueuey message peek`. */
export function addMessagePeek(parent: Command, context: CliContext): void {
  const command = parent
    .command("peek")
    .summary("inspect messages without receiving them")
    .description(
      "Lists the messages that would be received next, or the messages in one state. No message is " +
        "leased and no attempt is used. With --json, attributes and bodies of up to --bytes are " +
        "included.",
    )
    .argument("<queue>", "queue name")
    .addOption(
      new Option("--state <state>", "which messages to list")
        .choices(Object.keys(STATES))
        .argParser(parseState)
        .default("next"),
    )
    .option(
      "--limit <count>",
      "maximum number of messages: 1 to 1000, or 100 with --state next",
      countParser(1, LIMIT_MAX),
      10,
    )
    .option(
      "--after <sequence>",
      "continue after this sequence number; not with --state next",
      countParser(0, Number.MAX_SAFE_INTEGER),
    )
    .option("--bytes <bytes>", "bytes to read of each body: 0 to 1MiB (default: 1KiB)", parseSize);
  addClusterOptions(command, [
    "kqueuey message peek orders",
    "kqueuey message peek orders --state in-flight --limit 100",
    "kqueuey message peek orders --state available --json | jq -r '.messages[].body'",
  ]).action((queue: string, options: Options) => peek(context, queue, options));
}

function parseState(text: string): PeekState {
  const state = new Map(Object.entries({ ...STATES, ...JSON_STATES })).get(text);
  if (state !== undefined) return state;
  throw new InvalidArgumentError(`Allowed choices are ${Object.keys(STATES).join(", ")}.`);
}

async function peek(context: CliContext, queue: string, options: Options): Promise<void> {
  const page = await withClient(context, options, (client) =>
    peekMany(client, queue, {
      state: options.state,
      limit: options.limit,
      after: options.after ?? 0,
      bodyBytes: options.bytes,
      signal: context.signal,
    }),
  );
  const { messages, nextAfter, queue: peekedQueue } = page;
  const json = { queue: peekedQueue, messages: messages.map(messageToJson), nextAfter };
  print(context, options, { json, text: renderPage(page, options) });
}

/** Peeks page by page until it has `limit` messages. A page may be short or empty even when more messages follow. */
export async function peekMany(
  client: ClusterClient,
  from: string | DeadLetterSelection,
  query: {
    readonly state: PeekState;
    readonly limit: number;
    readonly after: number;
    readonly search?: string | undefined;
    readonly bodyBytes: number | undefined;
    readonly signal: AbortSignal;
  },
): Promise<PeekedPage> {
  const { state, limit, search, bodyBytes, signal } = query;
  const messages: PeekedMessage[] = [];
  const options = {
    state,
    signal,
    ...(search === undefined ? {} : { search }),
    ...(bodyBytes === undefined ? {} : { bodyBytes }),
  };
  let after = query.after;
  let partlySearched = 0;
  for (;;) {
    const size = Math.min(PAGE_MAX, limit - messages.length);
    const page = await client.peekMessages(from, { ...options, after, limit: size });
    messages.push(...page.messages);
    partlySearched += page.partlySearched ?? 0;
    if (page.nextAfter === undefined || messages.length >= limit)
      return { ...page, messages, ...(partlySearched > 0 && { partlySearched }) };
    after = page.nextAfter;
  }
}

function renderPage({ messages, nextAfter, queue }: PeekedPage, options: Options): string {
  const { state } = options;
  const owner = ownerOfManagedQueue(queue);
  const isDead = state === "dead" || owner !== undefined;
  const what = state === "next" || state === "all" ? "" : ` ${state.replace("_", "-")}`;
  const place = owner === undefined ? `in ${queue}` : `of ${owner}`;
  // A queue without a next message can still have messages that are delayed, in flight, paused or limited.
  if (messages.length === 0 && state === "next")
    return `no messages ${place} can be received now; --state all lists any others\n`;
  if (messages.length === 0)
    return `no${state === "dead" ? " dead letters" : `${what} messages`} ${place}\n`;
  const jobs = messages.map(({ job }) => summarizeJob(job));
  const hasJobs = jobs.some((job) => job !== "");
  const table = renderTable(
    [
      { title: "message id" },
      { title: "state" },
      { title: "sent" },
      { title: "attempts", align: "right" },
      ...(hasJobs ? [{ title: "job" }] : []),
      { title: "body" },
    ],
    messages.map((message, index) => [
      message.id,
      stateText(message, isDead),
      `${formatShortDuration(Date.now() - message.sentAtMs)} ago`,
      formatCount(message.attempts),
      ...(hasJobs ? [jobs[index] ?? ""] : []),
      bodyPreview(message),
    ]),
  );
  // The state "next" has no paging, so its result ends after one response.
  const isTruncated =
    options.state === "next" && messages.length === PAGE_MAX && options.limit > PAGE_MAX;
  const last = isTruncated
    ? "\n--state next shows at most 100 messages; --state available shows up to 1000\n"
    : "";
  const more =
    nextAfter === undefined
      ? last
      : `\nthere are more messages: continue with --after ${nextAfter}\n`;
  const shown = more === "" ? "" : "showing ";
  const count = (isDead ? formatDeadLetters : formatMessages)(messages.length);
  return `${shown}${count} ${place}, none consumed\n\n${table}${more}`;
}

function stateText({ state, remainingMs, heldBy, job }: PeekedMessage, isDead: boolean): string {
  if (job?.isClosed) return "being cancelled";
  if (job?.childrenUnchangedMs !== undefined) return "waiting for children";
  if (state === "ready") return isDead ? "dead" : "available";
  if (heldBy !== undefined)
    return `${describeHolder(heldBy)}, leased for ${formatShortDuration(remainingMs ?? 0)} more`;
  const name = state === "in_flight" ? "in flight" : state;
  return remainingMs === undefined ? name : `${name}, ${formatShortDuration(remainingMs)} left`;
}

/** Returns the beginning of the body for a table cell. */
export function bodyPreview({ isLost, text, body, bodyLength }: PeekedMessage): string {
  if (isLost) return "(lost: see `kqueuey cluster lost`)";
  const shown = text ?? `${Buffer.from(body).toString("base64")} (base64)`;
  const isComplete = shown.length <= SHOWN_LENGTH && body.length === bodyLength;
  return isComplete
    ? shown
    : `${startOfText(shown, SHOWN_LENGTH)}… (${formatCount(bodyLength)} bytes)`;
}

/** Converts a peeked message to the JSON of `receive --json`, without the fields of a delivery. */
export function messageToJson(message: PeekedMessage): Record<string, unknown> {
  const { id, text, body, attributes, ...others } = message;
  const values = Object.entries(attributes).map(([name, value]) => [
    name,
    typeof value === "string" ? value : { base64: Buffer.from(value).toString("base64") },
  ]);
  return {
    messageId: id,
    ...(text === undefined ? { bodyBase64: Buffer.from(body).toString("base64") } : { body: text }),
    attributes: Object.fromEntries(values),
    ...others,
  };
}
