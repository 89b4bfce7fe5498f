/** `kqueuey publish --dry-run`: tries messages against a topic's filters, with the matcher that the nodes use. */
import type { AttributeValue, Subscription } from "@kqueuey/client";
import {
  compileFilter,
  describeInvalidContent,
  type FilterAttribute,
  FilterInput,
  KQueueyError,
} from "@kqueuey/contract";
import type { MessageObject } from "../../args/input/json-message.ts";
import { type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { errorToJson, renderJsonLine } from "../../render/json.ts";
import { escapeControls, formatCount, renderTable } from "../../render/table.ts";
import type { MessageLines } from "../message/message-input.ts";

/** The result for one message, as `--json` prints it. */
interface Matches {
  readonly matched: number;
  readonly subscriptions: readonly {
    readonly queue: string;
    readonly matches: boolean;
    readonly reasons: readonly string[];
  }[];
}

type Matcher = (message: MessageObject) => Matches;

/** Prints the matching subscriptions of each message, and the reasons for each mismatch. */
export async function printMatches(
  context: CliContext,
  options: ClusterOptions,
  subscriptions: readonly Subscription[],
  input: MessageLines | { readonly message: MessageObject },
): Promise<void> {
  const match = matcherOf(subscriptions);
  if ("lines" in input) return printLines(context, options, match, input);
  const result = match(input.message);
  print(context, options, { json: result, text: renderMatches("dry run", result) });
}

/** Prints each result at once, because the input has no limit. */
async function printLines(
  context: CliContext,
  { json }: ClusterOptions,
  match: Matcher,
  input: MessageLines,
): Promise<void> {
  let line = 0;
  let hasFailed = false;
  for await (const text of input.lines()) {
    context.signal.throwIfAborted();
    line += 1;
    if (input.skips(text, line)) continue;
    try {
      const result = match(input.read(text));
      context.out(
        json
          ? renderJsonLine({ line, ...result })
          : `${renderMatches(`dry run of line ${line}`, result)}\n`,
      );
    } catch (error) {
      if (!KQueueyError.is(error)) throw error;
      hasFailed = true;
      if (json) context.out(renderJsonLine({ line, ...errorToJson(error) }));
      else context.err(`kqueuey: line ${line}: ${error.code}: ${escapeControls(error.message)}\n`);
    }
    await context.outTaken?.();
  }
  if (line === 0) context.err("kqueuey: standard input was empty\n");
  if (hasFailed) throw new CommandExit(EXIT_CODE.refused);
}

function matcherOf(all: readonly Subscription[]): Matcher {
  const filters = all.map(({ queue, filter = "{}", filterScope }) => ({
    queue,
    filter: compileFilter(filter, filterScope),
  }));
  return ({ body = "", attributes = {} }) => {
    const typed = Object.entries(attributes).map(filterAttributeOf);
    const problem = describeInvalidContent(
      body,
      typed.map(({ name, dataType, value }) => ({ name, type: dataType, value })),
    );
    if (problem !== undefined) throw new KQueueyError("INVALID_MESSAGE", problem);
    const input = new FilterInput(body, typed);
    const subscriptions = filters.map(({ queue, filter }) => {
      const reasons = filter.mismatches(input);
      return { queue, matches: reasons.length === 0, reasons };
    });
    return { matched: subscriptions.filter(({ matches }) => matches).length, subscriptions };
  };
}

function filterAttributeOf([name, value]: readonly [string, AttributeValue]): FilterAttribute {
  if (typeof value === "string") return { name, dataType: "String", value };
  if (value instanceof Uint8Array) return { name, dataType: "Binary", value };
  return { name, dataType: value.type, value: value.value };
}

function renderMatches(label: string, { matched, subscriptions }: Matches): string {
  const { length } = subscriptions;
  if (length === 0) return `${label}: the topic has no subscriptions\n`;
  const rows = subscriptions.flatMap(({ queue, matches, reasons: [first = "", ...others] }) => [
    [queue, matches ? "yes" : "no", first],
    ...others.map((reason) => ["", "", reason]),
  ]);
  const table = renderTable([{ title: "queue" }, { title: "matches" }, { title: "reason" }], rows);
  return `${table}${label}: the message matches ${formatCount(matched)} of ${formatCount(length)} ${length === 1 ? "subscription" : "subscriptions"}\n`;
}
