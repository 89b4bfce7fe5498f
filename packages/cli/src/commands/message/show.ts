/** `kqueuey message show`: prints one message with its whole body and attributes, or saves one of them to a file. */
import { writeFile } from "node:fs/promises";
import type { ClusterClient, PeekedMessage } from "@kqueuey/client";
import { KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { definedPairs, fanInPairs, type Pair } from "../../render/jobs.ts";
import { escapeControls, formatCount, renderPairs } from "../../render/table.ts";
import { bodyPreview, messageToJson } from "./peek.ts";
import { expandId } from "./short-ids.ts";

interface Options extends ClusterOptions {
  readonly output?: string;
  readonly attribute?: string;
}

/** Registers `kqueuey message show`. */
export function addMessageShow(parent: Command, context: CliContext): void {
  const command = parent
    .command("show")
    .summary("show or save the whole body and attributes of a message")
    .description(
      "Shows a message or dead letter without consuming it. Of a finished message, it shows the part that the " +
        "history keeps.",
    )
    .argument("<queue>", "the queue that the message was sent to")
    .argument("<id>", "the message id, as printed by send, receive and peek")
    .option("--output <file>", "save the exact bytes of the body to a new file")
    .option("--attribute <name>", "with --output, save this attribute instead of the body");
  addClusterOptions(command, [
    "kqueuey message show orders 0b5d50be",
    "kqueuey message show orders 0b5d50be --output order.json",
  ]).action(async (queue: string, given: string, options: Options) => {
    const { output, attribute } = options;
    if (attribute !== undefined && output === undefined)
      throw new UsageError("--attribute requires --output");
    const { signal } = context;
    const message = await withClient(context, options, async (client) =>
      readMessage(client, queue, await expandId(client, queue, given, signal), signal),
    );
    if (output === undefined) {
      const text = renderPairs(
        definedPairs([
          ["message id", message.id],
          ...fanInPairs(message.job),
          ...contentPairs(message),
        ]),
      );
      print(context, options, { json: messageToJson(message), text });
      return;
    }
    const bytes = attribute === undefined ? wholeBody(message) : attributeOf(message, attribute);
    await writeFile(output, bytes, { flag: "wx" }).catch((error: unknown) => {
      throw new UsageError(
        `cannot create ${output}: ${error instanceof Error ? error.message : ""}`,
      );
    });
    const text = `saved ${formatCount(bytes.length)} bytes to ${escapeControls(output)}\n`;
    print(context, options, {
      json: { messageId: message.id, file: output, bytes: bytes.length },
      text,
    });
  });
}

/** Reads a message from its queue, its dead-letter queue or the history. */
async function readMessage(
  client: ClusterClient,
  queue: string,
  id: string,
  signal: AbortSignal,
): Promise<PeekedMessage> {
  const {
    sequence,
    deadLetterQueue = queue,
    record,
    text,
  } = await client.explainMessage(queue, id, { signal });
  if (sequence === undefined) {
    if (record === undefined) throw refusal(`message ${id} cannot be read: ${text}`);
    return record;
  }
  const bodyBytes = RELAXED_LIMITS.peekBodyBytes.max;
  const query = { state: "all", after: sequence - 1, limit: 1, bodyBytes, signal } as const;
  const { messages } = await client.peekMessages(deadLetterQueue, query);
  const message = messages.find((each) => each.id === id.toLowerCase());
  if (message === undefined)
    throw refusal(`message ${id} has just left ${deadLetterQueue}: try again`);
  return message;
}

/** Returns the rows for what the sender has given a message. A binary value is in Base64. */
export function contentPairs(message: PeekedMessage): readonly Pair[] {
  const { isLost, attributes, text, body } = message;
  return definedPairs([
    ["group", message.groupId],
    ["key", message.deduplicationId],
    ...Object.entries(attributes).map(
      ([name, value]): Pair => [`attribute ${name}`, formatValue(value)],
    ),
    ["other attributes", describeOmitted(message)],
    ["body", isLost ? bodyPreview(message) : formatValue(text ?? body)],
    ["incomplete", isLost ? undefined : whyIncomplete(message)],
  ]);
}

function formatValue(value: string | Uint8Array): string {
  return typeof value === "string" ? value : `${Buffer.from(value).toString("base64")} (base64)`;
}

function whyIncomplete({ isLost, body, bodyLength }: PeekedMessage): string | undefined {
  if (isLost) return "the body is lost: see `kqueuey cluster lost`";
  if (body.length === bodyLength) return undefined;
  return `the history keeps only ${formatCount(body.length)} of the body's ${formatCount(bodyLength)} bytes`;
}

function describeOmitted({ finished }: PeekedMessage): string | undefined {
  const count = finished?.omittedAttributes;
  return count === undefined ? undefined : `${formatCount(count)} did not fit into the history`;
}

function wholeBody(message: PeekedMessage): Uint8Array {
  const reason = whyIncomplete(message);
  if (reason !== undefined) throw refusal(`nothing was saved, because ${reason}`);
  return message.body;
}

function attributeOf({ id, attributes, finished }: PeekedMessage, name: string): Uint8Array {
  const value = Object.hasOwn(attributes, name) ? attributes[name] : undefined;
  if (value !== undefined) return typeof value === "string" ? Buffer.from(value) : value;
  const holder = finished === undefined ? "message" : "the history's record of message";
  throw refusal(`${holder} ${id} has no attribute ${name}`);
}

function refusal(text: string): KQueueyError {
  return new KQueueyError("INVALID_ARGUMENT", text);
}
