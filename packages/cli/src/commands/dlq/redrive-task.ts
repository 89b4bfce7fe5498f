/** Starts, lists and cancels the tasks that redrive all dead letters of a queue. */
import type { ClusterClient, DeadLetterTarget, MoveTask } from "@kqueuey/client";
import { deadLetterCallsOf } from "@kqueuey/client/internal";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { countParser } from "../../args/values.ts";
import { type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { renderJson } from "../../render/json.ts";
import { formatCount, formatMessages, formatTime, renderTable } from "../../render/table.ts";
import { countLeft, followTask, type StartedTask } from "./redrive-progress.ts";
import type { Target } from "./target.ts";

const RATE_MAX = 100_000;

/** The options of a redrive task. */
export interface TaskOptions extends ClusterOptions {
  readonly to?: string;
  readonly rate?: number;
  readonly list?: boolean;
  readonly cancel?: string;
  readonly follow?: boolean;
}

/** Adds the options that start, follow, list and cancel a task. */
export function addTaskOptions(command: Command): Command {
  return command
    .option("--to <queue>", "move the dead letters to this queue instead")
    .option("--rate <count>", "messages per second: 1 to 100000", countParser(1, RATE_MAX))
    .option("--follow", "wait until the task ends, even in a script")
    .option("--no-follow", "return as soon as the task has started")
    .option("--list", "list the most recent tasks")
    .option("--cancel <task>", "cancel a running task; messages already moved stay moved");
}

/** Throws if the options contradict each other. */
export function checkTaskOptions(options: TaskOptions): void {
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
}

/** Prints the most recent tasks. */
export async function listTasks(
  context: CliContext,
  client: ClusterClient,
  target: Target,
  options: TaskOptions,
): Promise<void> {
  const tasks = await client.listRedrives(target, { signal: context.signal });
  const text = tasks.length === 0 ? "no tasks\n" : renderTasks(tasks);
  print(context, options, { json: tasks, text });
}

/** Cancels the task with the id `cancel`. */
export async function cancelTask(
  context: CliContext,
  client: ClusterClient,
  { target, cancel: taskId }: { readonly target: Target; readonly cancel: string },
  options: TaskOptions,
): Promise<void> {
  const { signal } = context;
  const { moved, store } = await deadLetterCallsOf(client).cancelRedrive(target, taskId, {
    signal,
  });
  print(context, options, {
    json: { queue: store, taskId, moved },
    text: `cancelled task ${taskId}, ${formatMessages(moved)} were moved\n`,
  });
}

/** Starts a task, and follows it if the options say so. */
export async function startTask(
  context: CliContext,
  client: ClusterClient,
  { letters, ...origin }: Pick<StartedTask, "command" | "selected"> & { letters: DeadLetterTarget },
  options: TaskOptions,
): Promise<void> {
  const { to, rate, json } = options;
  const isInteractiveRun = json !== true && context.outIsTerminal && context.isTyped?.() === true;
  const task = {
    ...(to === undefined ? {} : { destination: to }),
    ...(rate === undefined ? {} : { messagesPerSecond: rate }),
    signal: context.signal,
  };
  const { taskId, store: queue } = await deadLetterCallsOf(client).redrive(letters, task);
  const follows = options.follow ?? isInteractiveRun;
  if (json !== true) context.out(`started task ${taskId}\n`);
  else if (!follows) context.out(renderJson({ queue, taskId }));
  if (follows) await followTask(context, client, { queue, taskId, json, ...origin });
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
      formatCount(task.moved) +
        (task.left === undefined ? "" : ` (${formatCount(countLeft(task))} left)`),
      formatCount(task.toMove),
      formatTime(task.startedAtMs),
    ]),
  );
}
