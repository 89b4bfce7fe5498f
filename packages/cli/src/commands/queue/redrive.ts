/** `kqueuey queue redrive`: starts, lists and cancels the tasks that move messages between queues. */
import type { MoveTask } from "@kqueuey/client";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { countParser } from "../../args/values.ts";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { renderJson } from "../../render/json.ts";
import { formatCount, formatMessages, formatTime, renderTable } from "../../render/table.ts";
import { followTask } from "./redrive-progress.ts";

const RATE_MAX = 100_000;

/** The options of `queue redrive` and `dlq redrive`. */
export interface RedriveOptions extends ClusterOptions {
  readonly to?: string;
  readonly rate?: number;
  readonly list?: boolean;
  readonly cancel?: string;
  readonly follow?: boolean;
  /** Set by `dlq redrive` if it was given the queue that the dead letters came from. */
  readonly deadLetters?: boolean;
}

/** Registers `kqueuey queue redrive`. */
export function addQueueRedrive(parent: Command, context: CliContext): void {
  const command = parent
    .command("redrive")
    .summary("move messages back to their source or to another queue")
    .description(
      "Starts a background task that moves the queue's current messages: each dead letter back to " +
        "its source queue, or all messages to the queue given by --to. Messages in flight are not " +
        "moved. On a terminal the progress is shown; Ctrl-C stops the display but not the task. Also " +
        "lists and cancels tasks.",
    )
    .argument("<queue>", "the queue to move messages from");
  addMoveOptions(command)
    .option("--list", "list the queue's most recent tasks")
    .option("--cancel <task>", "cancel a running task; messages already moved stay moved");
  addClusterOptions(command, [
    "kqueuey queue redrive orders-failed",
    "kqueuey queue redrive orders-failed --to orders --rate 100",
    "kqueuey queue redrive orders-failed --follow && echo moved",
    "kqueuey queue redrive orders-failed --list --json",
  ]).action((name: string, options: RedriveOptions) => redrive(context, name, options));
}

/** Adds the options for the destination, the rate and progress reporting. */
export function addMoveOptions(command: Command): Command {
  return command
    .option("--to <queue>", "move all messages to this queue")
    .option("--rate <count>", "messages per second: 1 to 100000", countParser(1, RATE_MAX))
    .option("--follow", "wait until the task ends, even in a script")
    .option("--no-follow", "return as soon as the task has started");
}

/** Starts, lists or cancels a move task, depending on the options. */
export async function redrive(
  context: CliContext,
  name: string,
  options: RedriveOptions,
): Promise<void> {
  const { to, rate, list, cancel } = options;
  const starts = to !== undefined || rate !== undefined;
  if ((starts ? 1 : 0) + (list === true ? 1 : 0) + (cancel === undefined ? 0 : 1) > 1) {
    throw new UsageError("--list, --cancel and --to/--rate are mutually exclusive");
  }
  if (list === true && options.follow === true) {
    throw new UsageError(
      "--follow waits only for a task that this command starts, not with --list",
    );
  }
  if (list === true) await listTasks(context, name, options);
  else if (cancel === undefined) await start(context, name, options);
  else await cancelTask(context, name, { ...options, cancel });
}

async function start(context: CliContext, name: string, options: RedriveOptions): Promise<void> {
  const { to, rate, json, deadLetters = false } = options;
  const isInteractiveRun = json !== true && context.outIsTerminal && context.isTyped?.() === true;
  await withClient(context, options, async (client) => {
    const { taskId, queue = name } = await client.startMoveTask(name, {
      ...(deadLetters && { deadLetters }),
      ...(to === undefined ? {} : { destination: to }),
      ...(rate === undefined ? {} : { messagesPerSecond: rate }),
      signal: context.signal,
    });
    const follows = options.follow ?? isInteractiveRun;
    if (json !== true) context.out(`started task ${taskId}\n`);
    else if (!follows) context.out(renderJson({ queue, taskId }));
    if (follows) await followTask(context, client, { queue, taskId, json });
  });
}

async function listTasks(
  context: CliContext,
  name: string,
  options: RedriveOptions,
): Promise<void> {
  const tasks = await withClient(context, options, (client) =>
    client.listMoveTasks(name, { signal: context.signal }),
  );
  const text = tasks.length === 0 ? "no tasks\n" : renderTasks(tasks);
  print(context, options, { json: tasks, text });
}

async function cancelTask(
  context: CliContext,
  name: string,
  options: RedriveOptions & { readonly cancel: string },
): Promise<void> {
  const { cancel: taskId } = options;
  const { moved } = await withClient(context, options, (client) =>
    client.cancelMoveTask(name, taskId, { signal: context.signal }),
  );
  const json = { queue: name, taskId, moved };
  print(context, options, {
    json,
    text: `cancelled task ${taskId}, ${formatMessages(moved)} were moved\n`,
  });
}

function renderTasks(tasks: readonly MoveTask[]): string {
  return renderTable(
    [
      { title: "task" },
      { title: "status" },
      { title: "to" },
      { title: "rate", align: "right" },
      { title: "moved", align: "right" },
      { title: "of", align: "right" },
      { title: "started" },
    ],
    tasks.map((task) => [
      task.taskId,
      task.failure === undefined ? task.status : `${task.status}: ${task.failure}`,
      task.destination ?? "back",
      task.messagesPerSecond === undefined ? "" : formatCount(task.messagesPerSecond),
      formatCount(task.moved),
      formatCount(task.toMove),
      formatTime(task.startedAtMs),
    ]),
  );
}
