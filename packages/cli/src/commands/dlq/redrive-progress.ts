/**
 * Shows the progress of a move task, which redrives messages from one queue to another. The task runs in the cluster,
 * so it continues if this process stops.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ClusterClient, MoveTask } from "@kqueuey/client";
import { moveTasksOf } from "@kqueuey/client/internal";
import { KQueueyError } from "@kqueuey/contract";
import { print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { Progress } from "../../render/progress.ts";
import { formatMessages } from "../../render/table.ts";

const POLL_INTERVAL_MS = 500;

const SKIPPED_ADVICE =
  " because of occupied slots in the destination: redrive again when those slots are free";
const NO_SOURCE_ADVICE =
  ": a message that was sent directly, or whose subscription no longer leads to a queue that you may send to, has no queue to return to, so name one with --to, which moves every message of this queue, including live jobs";

/** Polls a task until it ends and prints the result. Exits with code 5 if it was incomplete or skipped messages. */
export async function followTask(
  context: CliContext,
  client: ClusterClient,
  call: {
    readonly queue: string;
    readonly taskId: string;
    /** The command that has started the task, without its options. */
    readonly command: string;
    readonly json: boolean | undefined;
  },
): Promise<void> {
  const { queue, taskId, json } = call;
  const progress = new Progress(context, "moved");
  try {
    const task = await untilEnded(context, client, { queue, taskId, progress });
    progress.end();
    const { status, failure, moved, skipped, toMove } = task;
    const left =
      skipped === undefined ? "" : `; left ${formatMessages(skipped)} in ${queue}${SKIPPED_ADVICE}`;
    const why = failure === undefined ? "" : ` (${failure})`;
    const advice = failure === "no-source" ? NO_SOURCE_ADVICE : "";
    const how = status === "completed" ? "" : `; the task is ${status}${why}${advice}`;
    print(
      context,
      { json },
      {
        json: { queue, taskId, status, failure, moved, skipped, toMove },
        text: `moved ${formatMessages(moved)}${left}${how}\n`,
      },
    );
    if (status !== "completed" || skipped !== undefined) throw new CommandExit(EXIT_CODE.refused);
  } catch (error) {
    progress.end();
    if (!context.signal.aborted) throw error;
    context.err(
      `the task is still running: \`${call.command} --list\` shows it, \`--cancel ${taskId}\` cancels it\n`,
    );
    throw new CommandExit(EXIT_CODE.interrupted);
  }
}

async function untilEnded(
  context: CliContext,
  client: ClusterClient,
  call: { readonly queue: string; readonly taskId: string; readonly progress: Progress },
): Promise<MoveTask> {
  const { signal } = context;
  while (true) {
    const tasks = await moveTasksOf(client).listMoveTasks(call.queue, { signal });
    const task = tasks.find(({ taskId }) => taskId === call.taskId);
    if (task === undefined) {
      throw new KQueueyError("UNAVAILABLE", `the cluster no longer lists task ${call.taskId}`);
    }
    if (task.status !== "running") return task;
    const handled = task.moved + (task.skipped ?? 0);
    const fraction = task.toMove === 0 ? undefined : Math.min(1, handled / task.toMove);
    call.progress.show({ done: task.moved, fraction });
    await sleep(POLL_INTERVAL_MS, undefined, { signal });
  }
}
