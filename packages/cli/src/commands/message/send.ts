/** `kqueuey send`: sends an argument, a file or the lines of standard input. */
import type { NewMessage } from "@kqueuey/client";
import { errorMessage, RELAXED_LIMITS } from "@kqueuey/contract";
import type { Command } from "commander";
import { parseJsonMessage } from "../../args/input/json-message.ts";
import { UsageError } from "../../args/usage-error.ts";
import { collectPair, countParser, parseDuration } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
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

/** Registers `kqueuey send`. */
export function addSend(parent: Command, context: CliContext): void {
  const command = parent
    .command("send")
    .summary("send a message, a file, or one message per line of standard input")
    .description(
      "Sends the argument, the contents of a file, or each line of standard input. Empty lines are " +
        "skipped, and bytes that are not UTF-8 are sent unchanged. When the command returns, a quorum " +
        "has written the messages to disk.",
    )
    .argument("<queue>", "queue name")
    .argument("[message]", "the message body; - reads one message per line from standard input")
    .option("-f, --file <path>", "send a file as one message; - reads standard input")
    .option("--jsonl", "each line is a JSON message, as printed by `receive --json`")
    .option(
      "--from-line <number>",
      "start at this line of standard input",
      countParser(1, Number.MAX_SAFE_INTEGER),
    )
    .option("--delay <time>", "delivery delay: up to 49d", parseDuration)
    .option("--attribute <name=value>", "a message attribute; may be repeated", collectPair)
    .option("--group <id>", "message group id; required for FIFO queues")
    .option(
      "--dedup-id <id>",
      "deduplication id: repeats within a day (5 minutes on a FIFO queue) are dropped",
    );
  addClusterOptions(command, [
    'kqueuey send orders "hello"',
    'kqueuey send orders.fifo "hello" --group customer-7 --dedup-id order-12',
    "kqueuey send orders --file order.json --attribute type=order",
    "seq 100000 | kqueuey send orders",
    "kqueuey receive late --max 1000 --ack --json | kqueuey send orders --jsonl",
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
    throw new UsageError("give either a message or --file, not both");
  }
  if (message === undefined && options.file === undefined) {
    const { lines } = context;
    if (lines === undefined) {
      throw new UsageError("nothing to send: give a message, --file, or lines on standard input");
    }
    const read = (line: string | Uint8Array): NewMessage =>
      options.jsonl === true
        ? withDefaults(parseJsonMessage(line), options)
        : withOptions(line, options);
    const fromLine = options.fromLine ?? 1;
    await withClient(context, options, (client) =>
      sendLines(context, client, { queue, options, lines: lines(), fromLine, read }),
    );
    return;
  }
  if (options.jsonl === true || options.fromLine !== undefined) {
    throw new UsageError("--jsonl and --from-line apply only to lines on standard input");
  }
  const body = message ?? (await readBody(context, options.file ?? ""));
  const sent = await withClient(context, options, (client) =>
    client.queue(queue).send(withOptions(body, options), { signal: context.signal }),
  );
  const text =
    sent.duplicate === true
      ? `dropped as a duplicate of ${sent.messageId}\n`
      : `sent ${sent.messageId}\n`;
  print(context, options, { json: sent, text });
}

async function readBody(context: CliContext, path: string): Promise<Uint8Array> {
  try {
    if (path === STANDARD_INPUT && context.input !== undefined) {
      return await readAll(context.input());
    }
    return context.readFile(path);
  } catch (error) {
    const text = errorMessage(error);
    throw new UsageError(`--file ${path} cannot be read: ${text}`);
  }
}

async function readAll(input: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of input) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > BODY_BYTES_MAX) throw new Error(`it is larger than ${BODY_BYTES_MAX} bytes`);
  }
  return Buffer.concat(chunks);
}

/** Applies the options as defaults. The fields of a JSON line take precedence. */
function withDefaults(message: ReturnType<typeof parseJsonMessage>, options: Options): NewMessage {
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
