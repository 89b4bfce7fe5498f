/**
 * Shows the progress of a move task, which redrives messages from one queue to another. The task runs in the cluster,
 * so it continues if this process stops.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterClient, MoveTask } from "@kqueuey/client";
import { moveTasksOf } from "@kqueuey/client/internal";
import { describeLeftMessages } from "@kqueuey/client/shared";
import { KQueueyError } from "@kqueuey/contract";
import { print } from "../../cluster/cluster-command.ts";
import { ignoreUnlessCancelled } from "../../cluster/queue-stats.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { Progress } from "../../render/progress.ts";
import { formatMessages } from "../../render/table.ts";
import { peekMany } from "../message/peek.ts";
import { formatPlace, type Selected } from "./selection.ts";

const POLL_INTERVAL_MS = 500;
/** Even the lowest rate moves several messages in this time. */
const STALLED_MS = 10_000;

const ADVICE_BY_REASON: ReadonlyMap<string, string> = new Map([
  ["slot", "redrive again when those slots are free"],
  ["source_deleted", "name a destination with --to, which takes the letters of all sources"],
  ["not_allowed", "use an access key with that right"],
  ["refused", "check that queue, or name another one with --to"],
]);
const NO_SOURCE_ADVICE =
  ": it has reached a message that has no queue to return to; after `kqueuey cluster upgrade`, a redrive passes over such messages";

/** A task that a command has started. */
export interface StartedTask {
  readonly queue: string;
  readonly taskId: string;
  /** The command that has started the task, without its options. */
  readonly command: string;
  /** The dead letters that were counted before the start. It is undefined on nodes that cannot count them. */
  readonly selected: Selected | undefined;
  readonly json: boolean | undefined;
}

/** Polls a task until it ends and prints the result. Exits with code 5 if it was incomplete or has left messages. */
export async function followTask(
  context: CliContext,
  client: ClusterClient,
  call: StartedTask,
): Promise<void> {
  const { queue, taskId, selected, json } = call;
  const progress = new Progress(context, "moved");
  try {
    const task = await untilEnded(context, client, call, progress);
    progress.end();
    const { status, failure, moved, skipped, left, toMove } = task;
    const rest = left === undefined ? "" : `; left ${formatMessages(countLeft(task))} in ${queue}`;
    const lines = (left ?? []).map(
      (each) =>
        `  ${describeLeftMessages(each)}: ${ADVICE_BY_REASON.get(each.reason) ?? "redrive again later"}\n`,
    );
    const why = failure === undefined ? "" : ` (${failure})`;
    const advice = failure === "no-source" ? NO_SOURCE_ADVICE : "";
    const how = status === "completed" ? "" : `; the task is ${status}${why}${advice}`;
    print(
      context,
      { json },
      {
        json: { queue, taskId, status, failure, moved, skipped, left, toMove },
        text: `moved ${formatMessages(moved)}${rest}${how}\n${lines.join("")}`,
      },
    );
    if (status !== "completed" || left !== undefined) throw new CommandExit(EXIT_CODE.refused);
    if (selected !== undefined && moved < selected.count)
      await checkNoneRemain(context, client, selected);
  } catch (error) {
    progress.end();
    if (!context.signal.aborted) throw error;
    context.err(
      `the task is still running: \`${call.command} --list\` shows it, \`--cancel ${taskId}\` cancels it\n`,
    );
    throw new CommandExit(EXIT_CODE.interrupted);
  }
}

/** Returns how many messages a task has passed without moving them. */
export function countLeft({ left = [] }: MoveTask): number {
  return left.reduce((sum, { count }) => sum + count, 0);
}

/** Exits with code 5 if a counted letter is still stored. Below feature level 11, a task does not report those. */
async function checkNoneRemain(
  context: CliContext,
  client: ClusterClient,
  { selection }: Selected,
): Promise<void> {
  const query = { state: "all", limit: 1, after: 0, bodyBytes: 0, signal: context.signal } as const;
  const page = await peekMany(client, selection, query).catch(ignoreUnlessCancelled);
  if (page === undefined || page.messages.length === 0) return;
  context.err(
    `some dead letters ${formatPlace(selection)} remain: until \`kqueuey cluster upgrade\`, a redrive leaves those that are in flight, the rest of their FIFO group, and those that were sent to a managed queue\n`,
  );
  throw new CommandExit(EXIT_CODE.refused);
}

/** The cluster does not report why a task waits, so this text names the causes and the way out. */
function describeStall({ taskId, command, selected }: StartedTask): string {
  const causes =
    "the task is making no progress: it waits while a destination is full, which `kqueuey doctor` shows, and while a dead letter in a FIFO queue is in flight or delayed\n";
  if ((selected?.sources.length ?? 0) < 2) return causes;
  return `${causes}if the cluster is below feature level 11, the letters of the other sources wait too: in that case, run \`${command} --cancel ${taskId}\`, and then \`kqueuey dlq redrive --source QUEUE\` for each other source\n`;
}

async function untilEnded(
  context: CliContext,
  client: ClusterClient,
  call: StartedTask,
  progress: Progress,
): Promise<MoveTask> {
  const { signal } = context;
  let latest = { handled: 0, atMs: context.nowMs() };
  let hasReportedStall = false;
  while (true) {
    const tasks = await moveTasksOf(client).listMoveTasks(call.queue, { signal });
    const task = tasks.find(({ taskId }) => taskId === call.taskId);
    if (task === undefined) {
      throw new KQueueyError("UNAVAILABLE", `the cluster no longer lists task ${call.taskId}`);
    }
    if (task.status !== "running") return task;
    const handled = task.moved + countLeft(task);
    const fraction = task.toMove === 0 ? undefined : Math.min(1, handled / task.toMove);
    const nowMs = context.nowMs();
    if (handled !== latest.handled) latest = { handled, atMs: nowMs };
    if (!hasReportedStall && nowMs - latest.atMs >= STALLED_MS) {
      hasReportedStall = true;
      progress.end();
      context.err(describeStall(call));
    }
    progress.show({ done: task.moved, fraction });
    await sleep(POLL_INTERVAL_MS, undefined, { signal });
  }
}
