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
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { Progress } from "../../render/progress.ts";
import { formatMessages } from "../../render/table.ts";

const POLL_INTERVAL_MS = 500;

const ADVICE_BY_REASON: ReadonlyMap<string, string> = new Map([
  ["slot", "redrive again when those slots are free"],
  ["source_deleted", "name a destination with --to"],
  ["not_allowed", "use an access key with that right"],
  ["refused", "check that queue, or name another one with --to"],
]);
const NO_SOURCE_ADVICE =
  ": it has reached a message that has no queue to return to; after `kqueuey cluster upgrade`, a redrive passes over such messages";

/** Polls a task until it ends and prints the result. Exits with code 5 if it was incomplete or has left messages. */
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
    const handled = task.moved + countLeft(task);
    const fraction = task.toMove === 0 ? undefined : Math.min(1, handled / task.toMove);
    call.progress.show({ done: task.moved, fraction });
    await sleep(POLL_INTERVAL_MS, undefined, { signal });
  }
}
