/** `kqueuey ack`: acknowledges received messages by their receipts. */
import type { Completion } from "@kqueuey/client";
import { decodeText, errorMessage, RELAXED_LIMITS } from "@kqueuey/contract";
import { type Command, InvalidArgumentError } from "commander";
import { readInput, STANDARD_INPUT } from "../../args/input/input-file.ts";
import { parseJsonFollowUp } from "../../args/input/json-message.ts";
import { UsageError } from "../../args/usage-error.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { formatMessages } from "../../render/table.ts";
import { printOutcomes } from "./receipts.ts";

type FollowUp = NonNullable<Completion["send"]>[number];

interface Options extends ClusterOptions {
  readonly result?: string;
  readonly resultFile?: string;
  readonly send?: readonly FollowUp[];
  readonly sendJsonl?: string;
}

/** Leaves room for the escapes and the Base64 of the largest set of follow-up messages. */
const JSONL_BYTES_MAX = 8 * RELAXED_LIMITS.batchBytes.max;

/** Registers `kqueuey ack`. */
export function addAck(parent: Command, context: CliContext): void {
  const command = parent
    .command("ack")
    .summary("acknowledge received messages, which deletes them")
    .description(
      "Acknowledges messages by the receipts that `receive` printed. They are deleted permanently. " +
        "A result and follow-up messages are stored in the same step, and only if the lease is still valid.",
    )
    .argument("<queue>", "queue name")
    .argument("<receipts...>", "receipts, as printed by receive")
    .option("--result <text>", "the result of a message that was sent with --keep-result")
    .option("--result-file <path>", "read the result from a file; - reads standard input")
    .option("--send <queue=message>", "send a follow-up message; may be repeated", collectFollowUp)
    .option(
      "--send-jsonl <path>",
      'read follow-up messages as for `send --jsonl`, each with a "queue"; - reads standard input',
    );
  addClusterOptions(command, [
    "kqueuey ack orders RECEIPT",
    `kqueuey ack orders RECEIPT --result '{"total":42}' --send emails="order 7 has shipped"`,
    "kqueuey receive orders --max 10 --json | jq -r .receiptHandle | xargs kqueuey ack orders",
  ]).action(async (queue: string, receipts: readonly string[], options: Options) => {
    if ((options.result ?? options.resultFile ?? options.send ?? options.sendJsonl) !== undefined) {
      return complete(context, { queue, receipts, options });
    }
    const { signal } = context;
    const outcomes = await withClient(context, options, (client) =>
      client.queue(queue).tombstone(receipts, { signal }),
    );
    printOutcomes(context, options, { receipts, outcomes, done: "deleted" });
  });
}

async function complete(
  context: CliContext,
  call: { readonly queue: string; readonly receipts: readonly string[]; readonly options: Options },
): Promise<void> {
  const { queue, receipts, options } = call;
  const [receiptHandle] = receipts;
  if (receiptHandle === undefined || receipts.length > 1) {
    throw new UsageError("a result and follow-up messages belong to one message: give one receipt");
  }
  if (options.resultFile === STANDARD_INPUT && options.sendJsonl === STANDARD_INPUT) {
    throw new UsageError("only one of --result-file and --send-jsonl can read standard input");
  }
  const result = await resultOf(context, options);
  const send = [...(options.send ?? []), ...(await readFollowUps(context, options.sendJsonl))];
  const isEffective = await withClient(context, options, (client) =>
    client.queue(queue).complete(receiptHandle, { result, send }, { signal: context.signal }),
  );
  const sent = send.length === 0 ? "" : ` and sent ${formatMessages(send.length)}`;
  print(context, options, {
    json: [{ receiptHandle, outcome: isEffective ? "effective" : "ended" }],
    text: isEffective
      ? `deleted 1 message${sent}\n`
      : "the lease had already ended, so nothing was acknowledged, stored or sent\n",
  });
  if (!isEffective) throw new CommandExit(EXIT_CODE.refused);
}

/** Returns bytes, because the client would encode a string as JSON. */
async function resultOf(
  context: CliContext,
  { result, resultFile }: Options,
): Promise<Uint8Array | undefined> {
  if (resultFile === undefined) return result === undefined ? undefined : Buffer.from(result);
  if (result !== undefined) throw new UsageError("give either --result or --result-file, not both");
  return await readInput(context, "--result-file", resultFile);
}

async function readFollowUps(
  context: CliContext,
  path: string | undefined,
): Promise<readonly FollowUp[]> {
  if (path === undefined) return [];
  const bytes = await readInput(context, "--send-jsonl", path, JSONL_BYTES_MAX);
  let where = path;
  try {
    return decodeText(bytes)
      .split("\n")
      .flatMap((line, index) => {
        where = `${path}, line ${index + 1}`;
        return line.trim() === "" ? [] : [parseJsonFollowUp(line)];
      });
  } catch (error) {
    throw new UsageError(`--send-jsonl ${where}: ${errorMessage(error)}`);
  }
}

function collectFollowUp(text: string, previous: readonly FollowUp[] = []): readonly FollowUp[] {
  const at = text.indexOf("=");
  if (at < 1) throw new InvalidArgumentError("It must be queue=message.");
  return [...previous, { queue: text.slice(0, at), message: text.slice(at + 1) }];
}
