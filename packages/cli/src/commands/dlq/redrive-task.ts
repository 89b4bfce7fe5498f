/** Starts, lists and cancels the tasks that redrive all dead letters of a queue. */
import type { ClusterClient, MoveTask } from "@kqueuey/client";
import { moveTasksOf } from "@kqueuey/client/internal";
import type { DeadLetterLocation } from "@kqueuey/client/shared";
import type { Command } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { countParser } from "../../args/values.ts";
import { type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { renderJson } from "../../render/json.ts";
import { formatCount, formatMessages, formatTime, renderTable } from "../../render/table.ts";
import { followTask } from "./redrive-progress.ts";

const RATE_MAX = 100_000;

/** The options of a redrive task. */
export interface TaskOptions extends ClusterOptions {
  readonly to?: string;
  readonly rate?: number;
  readonly list?: boolean;
  readonly cancel?: string;
  readonly follow?: boolean;
}

interface Target extends DeadLetterLocation {
  /** The command that the user has typed, without its options. */
  readonly command: string;
}

/** Adds the options that start, follow, list and cancel a task. */
export function addTaskOptions(command: Command): Command {
  return command
    .option("--to <queue>", "move the messages to this queue instead")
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

/** Starts, lists or cancels a task, depending on the options. */
export async function runTask(
  context: CliContext,
  client: ClusterClient,
  target: Target,
  options: TaskOptions,
): Promise<void> {
  const { signal } = context;
  const { list, cancel: taskId } = options;
  const { store, source } = target;
  if (list === true) {
    const tasks = await (source === undefined
      ? moveTasksOf(client).listMoveTasks(store, { signal })
      : client.listRedrives(source, { signal }));
    print(context, options, {
      json: tasks,
      text: tasks.length === 0 ? "no tasks\n" : renderTasks(tasks),
    });
  } else if (taskId === undefined) await start(context, client, target, options);
  else {
    const { moved } = await (source === undefined
      ? moveTasksOf(client).cancelMoveTask(store, taskId, { signal })
      : client.cancelRedrive(source, taskId, { signal }));
    print(context, options, {
      json: { queue: store, taskId, moved },
      text: `cancelled task ${taskId}, ${formatMessages(moved)} were moved\n`,
    });
  }
}

async function start(
  context: CliContext,
  client: ClusterClient,
  { store: queue, source, command }: Target,
  options: TaskOptions,
): Promise<void> {
  const { to, rate, json } = options;
  const isInteractiveRun = json !== true && context.outIsTerminal && context.isTyped?.() === true;
  const task = {
    ...(to === undefined ? {} : { destination: to }),
    ...(rate === undefined ? {} : { messagesPerSecond: rate }),
    signal: context.signal,
  };
  const { taskId } = await moveTasksOf(client).startMoveTask(queue, task, source);
  const follows = options.follow ?? isInteractiveRun;
  if (json !== true) context.out(`started task ${taskId}\n`);
  else if (!follows) context.out(renderJson({ queue, taskId }));
  if (follows) await followTask(context, client, { queue, taskId, json, command });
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
        (task.skipped === undefined ? "" : ` (${formatCount(task.skipped)} skipped)`),
      formatCount(task.toMove),
      formatTime(task.startedAtMs),
    ]),
  );
}
