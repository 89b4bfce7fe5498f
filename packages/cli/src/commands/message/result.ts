/**
 * `kqueuey message result`: shows or waits for the result of a message. Standard output holds only the result, so that
 * a script can capture it.
 */
import type { JobResult, JobStatus } from "@kqueuey/client";
import { JOB_LIMITS } from "@kqueuey/contract";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { durationParser } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE, type ExitCode } from "../../errors/exit-code.ts";
import { childPairs } from "../../render/jobs.ts";
import { renderJson } from "../../render/json.ts";
import { escapeControls } from "../../render/table.ts";
import { expandId } from "./short-ids.ts";

interface Options extends ClusterOptions {
  readonly slot?: string;
  readonly wait?: number;
}

/** Parses how long to wait for a result. */
export const parseResultWait: (text: string) => number = durationParser({
  min: 0,
  max: JOB_LIMITS.keepResultMs.max,
});

const STATUSES: Readonly<Record<JobStatus, readonly [text: string, code: ExitCode]>> = {
  done: ["is done and has no result", EXIT_CODE.done],
  waiting: ["is still waiting for a worker", EXIT_CODE.empty],
  running: ["is still running", EXIT_CODE.empty],
  dead: ["was dead-lettered", EXIT_CODE.refused],
  cancelled: ["was cancelled, or replaced in its slot", EXIT_CODE.refused],
  expired: ["expired before a worker finished it", EXIT_CODE.refused],
  unknown: [
    "has no known result: it was sent without --keep-result, it was purged, or its result is no longer kept",
    EXIT_CODE.refused,
  ],
};
const OMITTED = ["has succeeded, but its result could not be stored", EXIT_CODE.refused] as const;

/** Registers `kqueuey message result`. */
export function addMessageResult(parent: Command, context: CliContext): void {
  const command = parent
    .command("result")
    .summary("show or wait for the result of a message")
    .description(
      "Prints the result of a message that was sent with --keep-result. Without a result, it reports " +
        `the status, with the progress of a parent's children, and exits with ${EXIT_CODE.empty} if the message is still waiting or running, and with ` +
        `${EXIT_CODE.refused} if it did not succeed.`,
    )
    .argument("<queue>", "the queue that the message was sent to")
    .argument("[id]", "the message id, as printed by send")
    .option("--slot <name>", "select the newest message of this slot instead of giving an id")
    .option(
      "-w, --wait <time>",
      "wait this long for the message to end: up to 1d",
      parseResultWait,
    );
  addClusterOptions(command, [
    "kqueuey message result reports 0b5d50be-f5df-84f0-97aa-bb784e8820a1",
    "kqueuey message result reports 0b5d50be-f5df-84f0-97aa-bb784e8820a1 --wait 5m > report.json",
    "kqueuey message result exports --slot user-7",
  ]).action(async (queue: string, id: string | undefined, options: Options) => {
    const { slot = "" } = options;
    if ((id === undefined) === (options.slot === undefined))
      throw new UsageError("give either a message id or --slot");
    const { signal } = context;
    const result = await withClient(context, options, async (client) => {
      const target = id === undefined ? { slot } : await expandId(client, queue, id, signal);
      return client.queue(queue).result(target, { waitMs: options.wait, signal });
    });
    printResult(context, options, result);
  });
}

/** Prints a result or the status of its message, and exits with the code of that status. */
export function printResult(context: CliContext, options: ClusterOptions, result: JobResult): void {
  const { messageId, status, text, body, progress, lastError, children } = result;
  const isOmitted = status === "done" && lastError !== undefined;
  const [description, exitCode] = isOmitted ? OMITTED : STATUSES[status];
  const isBinary = text === undefined && body.length > 0;
  const resultBase64 = isBinary ? Buffer.from(body).toString("base64") : undefined;
  if (options.json === true) {
    context.out(
      renderJson({ messageId, status, result: text, resultBase64, progress, lastError, children }),
    );
  } else if (resultBase64 !== undefined) {
    context.err("the result is not UTF-8, so it is printed in Base64\n");
    context.out(`${resultBase64}\n`);
  } else if (text !== undefined && text !== "") {
    const shown = context.outIsTerminal ? text.split("\n").map(escapeControls).join("\n") : text;
    context.out(shown.endsWith("\n") ? shown : `${shown}\n`);
  } else if (messageId === "") {
    context.err("the slot has no message and no kept result\n");
  } else if (status === "unknown" && lastError !== undefined) {
    context.err(`${escapeControls(lastError)}\n`);
  } else {
    // A parent with failed children may be waiting for them or for a worker.
    const state = status === "waiting" && children !== undefined ? "is still waiting" : description;
    context.err(`message ${messageId} ${state}\n`);
    for (const [name, value] of childPairs(children)) context.err(`${name}: ${value}\n`);
    if (progress !== undefined) context.err(`progress: ${escapeControls(progress)}\n`);
    if (lastError !== undefined) context.err(`last error: ${escapeControls(lastError)}\n`);
  }
  if (exitCode !== EXIT_CODE.done) throw new CommandExit(exitCode);
}
