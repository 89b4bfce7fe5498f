/** `kqueuey send`: sends an argument, a file or the lines of standard input. */
import type { ClusterClient, NewMessage } from "@kqueuey/client";
import { JOB_LIMITS, NO_MESSAGE_ID } from "@kqueuey/contract";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { collectPair, durationParser, parseDuration } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { addFanInOptions, type FanInFlags, fanInOptionsOf, withJoins } from "./fan-in-options.ts";
import { addInputOptions, type InputOptions, messageInputOf, readsLines } from "./message-input.ts";
import { addMessageJobOptions, checkSlotOptions } from "./message-options.ts";
import { parseResultWait, printResult } from "./result.ts";
import { sendLines, warnOfUnrepaired } from "./send-lines.ts";

interface Options extends ClusterOptions, InputOptions, FanInFlags {
  readonly wait?: number;
}

/** The default of `--keep-result` with `--wait`. It leaves time to ask again after a lost connection. */
const KEEP_RESULT_MS = 300_000;

/** Registers `kqueuey send`. */
export function addSend(parent: Command, context: CliContext): void {
  const command = parent
    .command("send")
    .summary("send a message, a file, or one message per line of standard input")
    .description(
      "Sends the argument, the contents of a file, or each line of standard input. Empty lines are " +
        "skipped. Lines in UTF-16 with a byte-order mark are converted to UTF-8, and other bytes are " +
        "sent unchanged. When the command returns, a quorum has written the messages to disk.",
    )
    .argument("<queue>", "queue name");
  addInputOptions(command, "send")
    .option("--delay <time>", "delivery delay: up to 366d", parseDuration)
    .option("--attribute <name=value>", "a message attribute; may be repeated", collectPair)
    .option("--group <id>", "message group id; required for FIFO queues")
    .option(
      "--key <key>",
      "deduplication key: repeats within a day (5 minutes on a FIFO queue) are dropped",
    );
  addMessageJobOptions(command)
    .option(
      "--max-delay <time>",
      "with --slot: the longest that later sends may postpone the delivery",
      durationParser(JOB_LIMITS.maxDelayMs),
    )
    .option(
      "-w, --wait <time>",
      "wait this long for the result and print it, as `message result` does",
      parseResultWait,
    );
  addFanInOptions(command);
  addClusterOptions(command, [
    'kqueuey send orders "hello"',
    'kqueuey send orders.fifo "hello" --group customer-7 --key order-12',
    "kqueuey send orders --file order.json --attribute type=order",
    'kqueuey send emails "reset password" --priority high --ttl 10m',
    'kqueuey send reindex "user 7" --slot user-7 --delay 30s --max-delay 5m',
    'kqueuey send exports "user 7" --slot user-7 --no-replace',
    'kqueuey send reports "2030-01" --wait 1m',
    'kqueuey send assemble "document 7" --key document-7 --children 300 --json',
    "seq 100000 | kqueuey send orders",
    "kqueuey send orders --jsonl < orders.jsonl",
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
  const { queue, message, options } = call;
  checkSlotOptions(options);
  if (options.wait !== undefined && readsLines(message, options)) {
    throw new UsageError(
      "--wait applies to a single message: give it as an argument or with --file",
    );
  }
  const fanIn = fanInOptionsOf(options, readsLines(message, options));
  const keep = options.wait === undefined ? {} : { keepResult: KEEP_RESULT_MS };
  const given = await messageInputOf(context, "send", message, { ...keep, ...options });
  const input =
    "lines" in given
      ? {
          ...given,
          read: (line: string | Uint8Array) => withJoins(context, options, given.read(line)),
        }
      : { message: withJoins(context, options, { ...given.message, ...fanIn }) };
  await withClient(context, options, (client) =>
    "lines" in input
      ? sendLines(context, {
          verb: "send",
          input,
          options,
          sendBatch: (...batch) => client.queue(queue).sendBatch(...batch),
        })
      : sendOne(context, client, { queue, options, message: input.message }),
  );
}

/** Sends one message, and then waits for its result if the options ask for that. */
async function sendOne(
  context: CliContext,
  client: ClusterClient,
  call: { readonly queue: string; readonly message: NewMessage; readonly options: Options },
): Promise<void> {
  const { message, options } = call;
  const { signal } = context;
  const queue = client.queue(call.queue);
  const sent = await queue.send(message, { signal });
  warnOfUnrepaired(context, sent.unrepaired);
  const original = sent.messageId === NO_MESSAGE_ID ? "an earlier child" : sent.messageId;
  const text =
    sent.duplicate === true
      ? `dropped as a duplicate of ${original}\n`
      : `sent ${sent.messageId}${sent.replaced === true ? ", which replaced the message in its slot" : ""}\n`;
  if (options.wait === undefined) return print(context, options, { json: sent, text });
  // The id is printed first, so that the user can still ask for the result after an interruption.
  if (options.json !== true) context.err(text);
  printResult(
    context,
    options,
    await queue.result(sent.messageId, { waitMs: options.wait, signal }),
  );
}
