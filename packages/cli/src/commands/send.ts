/** `kqueuey send`: sends an argument, a file or the lines of standard input. */
import type { NewMessage } from "@kqueuey/client";
import { RELAXED_LIMITS } from "@kqueuey/contract";
import type { Command } from "commander";
import { addClusterOptions, type ClusterOptions, print, withClient } from "../cluster-command.ts";
import type { CliContext } from "../context.ts";
import { messageOfJson } from "../input/json-message.ts";
import { UsageError } from "../usage-error.ts";
import { collectPair, countParser, parseDuration } from "../values.ts";
import { sendLines } from "./send-lines.ts";

interface Options extends ClusterOptions {
  readonly file?: string;
  readonly delay?: number;
  readonly attribute?: Readonly<Record<string, string>>;
  readonly group?: string;
  readonly dedupId?: string;
  readonly jsonl?: boolean;
  readonly fromLine?: number;
}

/** As a message or a file name, this stands for standard input. */
const STANDARD_INPUT = "-";
/** The largest message size that any configuration allows. */
const BODY_BYTES_MAX = RELAXED_LIMITS.maximumMessageBytes.max;

export function addSend(parent: Command, context: CliContext): void {
  const command = parent
    .command("send")
    .summary("send a message, a file, or one message per line of standard input")
    .description(
      "Sends a message to a queue: the argument, a file's bytes, or each line of standard input " +
        "(empty lines are passed over; other bytes than UTF-8 are sent as they are). It is on the disks of a majority when " +
        "the command returns.",
    )
    .argument("<queue>", "the queue")
    .argument("[message]", "the message's body; - is standard input, line by line")
    .option("-f, --file <path>", "send the bytes of a file as one message; - is standard input")
    .option("--jsonl", "each line is a message in JSON, as `poll --json` prints it")
    .option(
      "--from-line <number>",
      "begin at this line of standard input",
      countParser(1, Number.MAX_SAFE_INTEGER),
    )
    .option("--delay <time>", "how long until it can be received: up to 49d", parseDuration)
    .option("--attribute <name=value>", "a message attribute; may be repeated", collectPair)
    .option("--group <id>", "the message group; FIFO queues need it")
    .option("--dedup-id <id>", "sent again under the same id within a day it is one message");
  addClusterOptions(command, [
    'kqueuey send orders "hello"',
    'kqueuey send orders.fifo "hello" --group customer-7 --dedup-id order-12',
    "kqueuey send orders --file order.json --attribute type=order",
    "seq 100000 | kqueuey send orders",
    "kqueuey poll late --max 1000 --ack --json | kqueuey send orders --jsonl",
  ]).action((queue: string, message: string | undefined, options: Options) =>
    send(context, { queue, message, options }),
  );
}

async function send(
  context: CliContext,
  call: {
    readonly queue: string;
    readonly message: string | undefined;
    readonly options: Options;
  },
): Promise<void> {
  const { queue, options } = call;
  const message = call.message === STANDARD_INPUT ? undefined : call.message;
  if (call.message !== undefined && options.file !== undefined) {
    throw new UsageError("a message and --file are both given; give one of them");
  }
  if (message === undefined && options.file === undefined) {
    const { lines } = context;
    if (lines === undefined) {
      throw new UsageError("nothing to send: give a message, --file, or lines on standard input");
    }
    const read = (line: string | Uint8Array): NewMessage =>
      options.jsonl === true
        ? withDefaults(messageOfJson(line), options)
        : withOptions(line, options);
    const fromLine = options.fromLine ?? 1;
    await withClient(context, options, (client) =>
      sendLines(context, client, { queue, options, lines: lines(), fromLine, read }),
    );
    return;
  }
  if (options.jsonl === true || options.fromLine !== undefined) {
    throw new UsageError("--jsonl and --from-line are for lines on standard input");
  }
  const body = message ?? (await readBody(context, options.file ?? ""));
  const sent = await withClient(context, options, (client) =>
    client.queue(queue).send(withOptions(body, options), { signal: context.signal }),
  );
  print(context, options, { json: sent, text: `sent ${sent.messageId}\n` });
}

async function readBody(context: CliContext, path: string): Promise<Uint8Array> {
  try {
    if (path === STANDARD_INPUT && context.input !== undefined) {
      return await readWhole(context.input());
    }
    return context.readFile(path);
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    throw new UsageError(`--file ${path} can't be read: ${text}`);
  }
}

async function readWhole(input: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of input) {
    pieces.push(piece);
    bytes += piece.length;
    if (bytes > BODY_BYTES_MAX) throw new Error(`it has more than ${BODY_BYTES_MAX} bytes`);
  }
  return Buffer.concat(pieces);
}

/** Applies the options as defaults. The fields of a JSON line take precedence. */
function withDefaults(message: ReturnType<typeof messageOfJson>, options: Options): NewMessage {
  const { delay, attribute, group, dedupId } = options;
  return {
    ...message,
    delayMs: message.delayMs ?? delay,
    attributes: message.attributes ?? attribute,
    groupId: message.groupId ?? group,
    deduplicationId: message.deduplicationId ?? dedupId,
  };
}

function withOptions(body: string | Uint8Array, options: Options): NewMessage {
  const { delay, attribute, group, dedupId } = options;
  return {
    body,
    ...(delay === undefined ? {} : { delayMs: delay }),
    ...(attribute === undefined ? {} : { attributes: attribute }),
    ...(group === undefined ? {} : { groupId: group }),
    ...(dedupId === undefined ? {} : { deduplicationId: dedupId }),
  };
}
