/** Calls the native API for move tasks. Unlike the client's `redrive`, such a task can also move live messages. */
import { randomUUID } from "node:crypto";
import { callWithRetries, listAt, numberAt, textAt } from "./rpc.ts";

/** The progress of a move task. */
export interface TaskProgress {
  readonly status: string;
  readonly moved: number;
  readonly skipped: number;
}

/** Starts to move all messages of `queue` to `destination`. */
export async function startMoveTask(
  url: string,
  queue: string,
  destination: string,
): Promise<void> {
  const requestId = randomUUID();
  await callWithRetries(url, "QueueService/StartMoveTask", { queue, destination, requestId });
}

/** Returns the progress of the newest task of `queue`. Its status is "" if there is none. */
export async function latestMoveTask(url: string, queue: string): Promise<TaskProgress> {
  const response = await callWithRetries(url, "QueueService/ListMoveTasks", { queue });
  const [task] = listAt(response, "tasks");
  return {
    status: textAt(task, "status"),
    moved: numberAt(task, "moved"),
    skipped: numberAt(task, "skipped"),
  };
}
