/** The SQS CancelMessageMoveTask action. */
import { KQueueyError } from "@kqueuey/contract";
import type { SqsAction } from "../call.ts";
import { readTaskHandle, resourceNotFound } from "./message-move-tasks.ts";

/** Cancels a running move task. Messages that were already moved stay at their destination. */
export const cancelMessageMoveTask: SqsAction = async (call, input) => {
  const { taskId, source } = readTaskHandle(input);
  const { moved } = await call.broker
    .cancelMoveTask(call.context, source, taskId)
    .catch(rethrowAsMissingSource);
  return { output: { ApproximateNumberOfMessagesMoved: moved } };
};

/** Reports a missing queue as a missing `SourceArn`, because the task handle identifies the queue by its ARN. */
function rethrowAsMissingSource(error: unknown): never {
  if (!KQueueyError.is(error) || error.code !== "QUEUE_NOT_FOUND") throw error;
  throw resourceNotFound("SourceArn");
}
