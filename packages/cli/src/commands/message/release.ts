/** `kqueuey release`: ends the leases of received messages early. */
import { JOB_LIMITS } from "@kqueuey/contract";
import { type Command, Option } from "commander";
import { durationParser, parseDuration } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { printOutcomes } from "./receipts.ts";

interface Options extends ClusterOptions {
  readonly delay?: number;
  readonly retry?: boolean;
  readonly postpone?: boolean;
  readonly error?: string;
  readonly holdGroup?: number;
}

/** Registers `kqueuey release`. */
export function addRelease(parent: Command, context: CliContext): void {
  const command = parent
    .command("release")
    .summary("release received messages for redelivery")
    .description("Ends the leases of received messages early, so that they are redelivered.")
    .argument("<queue>", "queue name")
    .argument("<receipts...>", "receipts, as printed by receive")
    .option("--delay <time>", "delay before redelivery: 0 to 30d", parseDuration)
    .addOption(
      new Option("--retry", "take the delay from the queue's retry policy").conflicts("delay"),
    )
    .addOption(
      new Option("--postpone", "do not count this delivery as an attempt").conflicts([
        "retry",
        "error",
      ]),
    )
    .option("--error <text>", "why the attempt failed; `message explain` and `dlq list` show it")
    .option(
      "--hold-group <time>",
      "also suspend deliveries of the message's group: up to 1d",
      durationParser(JOB_LIMITS.holdGroupMs),
    );
  addClusterOptions(command, [
    "kqueuey release orders RECEIPT",
    "kqueuey release orders RECEIPT --delay 30s",
    'kqueuey release orders RECEIPT --retry --error "payment service timed out"',
    "kqueuey release webhooks RECEIPT --hold-group 1m",
  ]).action(async (queue: string, receipts: readonly string[], options: Options) => {
    const { delay = 0, retry, error, holdGroup } = options;
    const how = {
      postpone: options.postpone,
      ...(retry === true ? { useRetryPolicy: true } : { delayMs: delay }),
      ...(error === undefined ? {} : { error }),
      ...(holdGroup === undefined ? {} : { holdGroupMs: holdGroup }),
    };
    const outcomes = await withClient(context, options, (client) =>
      client.queue(queue).release(receipts, { ...how, signal: context.signal }),
    );
    printOutcomes(context, options, { receipts, outcomes, done: "released" });
  });
}
