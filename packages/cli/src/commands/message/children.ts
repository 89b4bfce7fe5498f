/** `kqueuey message children`: lists the unfinished descendants of a parent, or redrives the dead ones. */
import type { Child, ClusterClient } from "@kqueuey/client";
import {
  describeChildCounts,
  describeChildState,
  describeLeftMessages,
  describeMissingChildren,
} from "@kqueuey/client/shared";
import { KQueueyError } from "@kqueuey/contract";
import { type Command, Option } from "commander";
import { countParser } from "../../args/values.ts";
import {
  addClusterOptions,
  announceTarget,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import { tryRead } from "../../cluster/unchanged.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { formatDeadLetters } from "../../render/dead-letters.ts";
import { renderTable } from "../../render/table.ts";
import { EXAMPLE_ID } from "../dlq/target.ts";
import { expandId } from "./short-ids.ts";

interface Options extends ClusterOptions {
  readonly dead?: boolean;
  readonly redrive?: boolean;
  readonly limit: number;
}

interface Parent {
  readonly queue: string;
  readonly messageId: string;
}

interface Listing {
  readonly children: readonly Child[];
  /** True if the listing lacks children, because it has reached the limit or has failed. */
  readonly hasMore: boolean;
  /** The error that has ended the listing after its first children. */
  readonly error?: KQueueyError;
}

const LIMIT_MAX = 100_000;

/** Registers `kqueuey message children`. */
export function addMessageChildren(parent: Command, context: CliContext): void {
  const command = parent
    .command("children")
    .summary("list or redrive a parent's unfinished children")
    .description(
      "Lists the unfinished children of a parent and their own children, in every queue and stage. " +
        `With --redrive, it redrives the dead letters among them, and exits with ${EXIT_CODE.refused} if one has stayed.`,
    )
    .argument("<queue>", "the queue of the parent")
    .argument("<id>", "the message id of the parent")
    .option("--dead", "list only the dead letters")
    .option(
      "--limit <count>",
      `maximum number of children to list: 1 to ${LIMIT_MAX}`,
      countParser(1, LIMIT_MAX),
      100,
    )
    .addOption(
      new Option("--redrive", "redrive all the dead letters instead of listing").conflicts("limit"),
    );
  addClusterOptions(command, [
    `kqueuey message children documents ${EXAMPLE_ID} --dead`,
    `kqueuey message children documents ${EXAMPLE_ID} --redrive`,
  ]).action(async (queue: string, id: string, options: Options) => {
    announceTarget(context, options, options.redrive ? "change" : "read");
    await withClient(context, options, async (client) => {
      const messageId = await expandId(client, queue, id, context.signal);
      await (options.redrive ? redrive : list)(context, client, { queue, messageId }, options);
    });
  });
}

async function redrive(
  context: CliContext,
  client: ClusterClient,
  parent: Parent,
  options: Options,
): Promise<void> {
  const { queue, messageId } = parent;
  const { redriven, left = [] } = await client
    .queue(queue)
    .redriveChildren(messageId, { signal: context.signal });
  const summary =
    redriven === 0 && left.length === 0
      ? `nothing changed: no child of message ${messageId} is a dead letter\nnext: kqueuey message children ${queue} ${messageId}\n`
      : `redrove ${formatDeadLetters(redriven)}\n`;
  const lines = left.map((each) => `left ${describeLeftMessages(each)}\n`);
  print(context, options, { json: { ...parent, redriven, left }, text: summary + lines.join("") });
  if (left.length > 0) throw new CommandExit(EXIT_CODE.refused);
}

async function list(
  context: CliContext,
  client: ClusterClient,
  parent: Parent,
  options: Options,
): Promise<void> {
  const { queue, messageId } = parent;
  const { children, hasMore, error } = await readListing(client, parent, options, context.signal);
  const isComplete = !hasMore && !options.dead;
  const result =
    isComplete && !options.json
      ? await tryRead(context, (call) => client.queue(queue).result(messageId, call))
      : undefined;
  const notes = [
    children.length === 0 &&
      `found no ${options.dead ? "dead" : "unfinished"} child of message ${messageId}`,
    hasMore &&
      !error &&
      `there are more: raise --limit${options.dead ? "" : ", or list the dead letters with --dead"}`,
    result?.children && describeMissingChildren(messageId, result.children, children),
    children.some(({ state }) => state === "dead") &&
      `next: kqueuey message children ${queue} ${messageId} --redrive`,
  ].flatMap((note) => (note ? `${note}\n` : []));
  const parts = [renderChildren(messageId, children), notes.join("")];
  print(context, options, {
    json: { ...parent, children, hasMore },
    text: parts.filter((part) => part !== "").join("\n"),
  });
  if (error !== undefined) throw error;
}

/** The client throws after the last child if the listing is incomplete, and the children before it are still of use. */
async function readListing(
  client: ClusterClient,
  { queue, messageId }: Parent,
  { dead, limit }: Options,
  signal: AbortSignal,
): Promise<Listing> {
  const children: Child[] = [];
  try {
    for await (const child of client.queue(queue).children(messageId, { deadOnly: dead, signal })) {
      if (children.length === limit) return { children, hasMore: true };
      children.push(child);
    }
  } catch (error) {
    if (children.length === 0 || !KQueueyError.is(error)) throw error;
    return { children, hasMore: true, error };
  }
  return { children, hasMore: false };
}

function renderChildren(id: string, children: readonly Child[]): string {
  if (children.length === 0) return "";
  const isNested = children.some(({ parent }) => parent?.id !== id.toLowerCase());
  return renderTable(
    [
      { title: "id" },
      { title: "queue" },
      ...(isNested ? [{ title: "parent" }] : []),
      { title: "index", align: "right" },
      { title: "state" },
    ],
    children.map(({ messageId, queue, source, parent, state, children: counts }) => [
      messageId,
      source ?? queue,
      ...(isNested ? [parent?.id.slice(0, 8) ?? ""] : []),
      parent?.index.toString() ?? "",
      describeChildState(state) + (counts ? ` (${describeChildCounts(counts)})` : ""),
    ]),
  );
}
