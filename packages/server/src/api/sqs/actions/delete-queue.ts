/** The SQS DeleteQueue action. */
import { NO_OUTPUT, type SqsAction } from "../call.ts";
import { queueNameOf } from "../queue-url.ts";

/** Deletes a queue and its messages immediately. */
export const deleteQueue: SqsAction = async (call, input) => {
  const name = queueNameOf(input);
  await call.broker.deleteQueue(call.context, name);
  return NO_OUTPUT;
};
