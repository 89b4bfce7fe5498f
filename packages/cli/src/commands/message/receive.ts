/** `kqueuey receive`: receives messages and prints them. */
import type { ClusterClient, Message } from "@kqueuey/client";
import { KQueueyError } from "@kqueuey/contract";
import type { Command } from "commander";
import { countParser, parseDuration } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { childPairs } from "../../render/jobs.ts";
import { bodyText, messageToJson, renderJsonLine } from "../../render/json.ts";
import { escapeControls, formatMessages, renderPairs } from "../../render/table.ts";

interface Options extends ClusterOptions {
  readonly max: number;
  readonly wait?: number;
  readonly visibilityTimeout?: number;
  readonly ack?: boolean;
  readonly follow?: boolean;
  readonly failIfEmpty?: boolean;
}

/** The default wait time of `--follow`, which is the longest that a long poll allows. */
const FOLLOW_WAIT_MS = 20_000;

/** Registers `kqueuey receive`. */
export function addReceive(parent: Command, context: CliContext): void {
  const command = parent
    .command("receive")
    .summary("receive messages")
    .description(
      "Receives messages and prints them with their receipts. They stay leased until their " +
        "visibility timeout expires; --ack acknowledges them once they are printed. With --json, each " +
        "message is one object on one line.",
    )
    .argument("<queue>", "queue name")
    .option("-m, --max <count>", "maximum number of messages: 1 to 1000", countParser(1, 1_000), 1)
    .option("-w, --wait <time>", "how long to wait for the first message: 0 to 20s", parseDuration)
    .option(
      "--visibility-timeout <time>",
      "lease duration (default: the queue's visibility timeout)",
      parseDuration,
    )
    .option("--ack", "acknowledge the messages once they are printed")
    .option("--follow", "keep receiving until Ctrl-C")
    .option("--fail-if-empty", `exit with ${EXIT_CODE.empty} if no message was received`);
  addClusterOptions(command, [
    "kqueuey receive orders",
    "kqueuey receive orders --max 10 --wait 20s --ack",
    "kqueuey receive orders --follow --ack --json | jq -r .body",
    "while kqueuey receive orders --ack --fail-if-empty; do :; done",
  ]).action((queue: string, options: Options) => receiveAndPrint(context, queue, options));
}

async function receiveAndPrint(
  context: CliContext,
  queue: string,
  options: Options,
): Promise<void> {
  await withClient(context, options, async (client) => {
    const follow = options.follow === true;
    let isEmpty = true;
    do {
      const messages = await receive(context, client, { queue, options });
      if (messages.length > 0) isEmpty = false;
      for (const message of messages) printMessage(context, options, message);
      // Flush the output before acknowledging, because after the acknowledgement the output is the only copy of the
      // messages.
      if ((await context.outTaken?.()) === false) throw new CommandExit(EXIT_CODE.interrupted);
      if (options.ack === true) await acknowledge(context, client, { queue, messages });
      if (messages.length === 0 && !follow && options.json !== true) context.err("no messages\n");
    } while (follow && !context.signal.aborted);
    if (isEmpty && options.failIfEmpty === true) throw new CommandExit(EXIT_CODE.empty);
  });
}

async function receive(
  context: CliContext,
  client: ClusterClient,
  call: { readonly queue: string; readonly options: Options },
): Promise<readonly Message[]> {
  const { max, wait, visibilityTimeout, follow } = call.options;
  const waitMs = wait ?? (follow === true ? FOLLOW_WAIT_MS : undefined);
  const { signal } = context;
  try {
    return await client
      .queue(call.queue)
      .receive({ maxMessages: max, waitMs, visibilityTimeoutMs: visibilityTimeout, signal });
  } catch (error) {
    // Ctrl-C is the normal way to end --follow.
    if (follow === true && signal.aborted && KQueueyError.is(error)) return [];
    throw error;
  }
}

function printMessage(context: CliContext, options: Options, message: Message): void {
  if (options.json === true) {
    context.out(renderJsonLine(messageToJson(message)));
    return;
  }
  const seconds = (message.remainingMs() / 1_000).toFixed(1);
  const attributes = Object.entries(message.attributes).map(
    ([name, value]): readonly [string, string] => [
      `  ${name}`,
      typeof value === "string" ? value : Buffer.from(value).toString("base64"),
    ],
  );
  const text = bodyText(message.body);
  const body = text ?? `${Buffer.from(message.body).toString("base64")} (base64)`;
  const head = `message ${message.id}, attempt ${message.attempt}, ${seconds} s left\n`;
  context.out(
    `${head}${renderPairs([...optionalFields(message), ...attributes, ["  receipt", message.receiptHandle]])}  ${escapeControls(body)}\n\n`,
  );
}

function optionalFields(message: Message): readonly (readonly [string, string])[] {
  const { groupId, sequenceNumber, deduplicationId, lastError, attributes } = message;
  const shown = [
    ["  group", groupId],
    ["  sequence number", sequenceNumber],
    ["  key", deduplicationId],
    ...childPairs(message.children).map(([name, value]) => [`  ${name}`, value] as const),
    // A message that a handler dead-lettered already shows the error among its attributes.
    ["  last error", lastError === attributes["DeadLetterReason"] ? undefined : lastError],
  ] as const;
  return shown.flatMap(([name, value]) => (value === undefined ? [] : [[name, value] as const]));
}

async function acknowledge(
  context: CliContext,
  client: ClusterClient,
  call: { readonly queue: string; readonly messages: readonly Message[] },
): Promise<void> {
  const { messages } = call;
  if (messages.length === 0) return;
  const outcomes = await client.queue(call.queue).tombstone(messages);
  const failed = outcomes.filter((outcome) => outcome.outcome !== "effective").length;
  if (failed === 0) return;
  context.err(`kqueuey: ${formatMessages(failed)} not acknowledged: the lease expired\n`);
  throw new CommandExit(EXIT_CODE.refused);
}
