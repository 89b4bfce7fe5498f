/** Starts the move task for the dead letters of one queue, given that queue's own name. */
import { KQueueyError } from "@kqueuey/contract";
import type { StartMoveTaskOptions } from "../api/move-task-types.ts";
import type { CallOptions } from "../api/types.ts";
import type { Admin } from "./admin.ts";

const PAGE_SIZE = 1_000;

/** Returns the id of the task, and the dead-letter queue to which it belongs. */
export async function redriveDeadLetters(
  admin: Admin,
  source: string,
  options: StartMoveTaskOptions,
): Promise<{ readonly taskId: string; readonly queue: string }> {
  const queue = (await admin.describeAttributes(source, options)).attributes.deadLetter?.queue;
  if (queue === undefined) {
    const text = `queue ${source} has no dead letters, because it has neither attempts nor a dead-letter queue`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const { taskId } = await admin
    .startMoveTask(queue, options, source)
    .catch(async (error: unknown) => {
      // An earlier server cannot select messages, which matters only in a shared dead-letter queue.
      const isTooOld = KQueueyError.is(error) && error.code === "UNSUPPORTED";
      if (!isTooOld || (await isShared(admin, { queue, source }, options))) throw error;
      return admin.startMoveTask(queue, options);
    });
  return { taskId, queue };
}

async function isShared(
  admin: Admin,
  { queue, source }: { readonly queue: string; readonly source: string },
  options: CallOptions,
): Promise<boolean> {
  for (let offset = 0; ; offset += PAGE_SIZE) {
    const { queues } = await admin.exchange(
      "listQueueFigures",
      { offset, limit: PAGE_SIZE },
      options,
    );
    if (queues.some((each) => each.deadLetterQueue === queue && each.queue !== source)) return true;
    if (queues.length < PAGE_SIZE) return false;
  }
}
