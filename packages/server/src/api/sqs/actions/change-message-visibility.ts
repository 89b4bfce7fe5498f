/** The SQS ChangeMessageVisibility action. */
import { must } from "@kqueuey/base";
import { NO_OUTPUT, type SqsAction } from "../call.ts";
import { queueNameOf } from "../queue-url.ts";
import {
  REVIVES,
  readVisibilityChange,
  visibilityChangeError,
} from "../validation/visibility-timeout.ts";

/** Sets a message's visibility timeout, counted from now. A timeout of 0 makes the message available immediately. */
export const changeMessageVisibility: SqsAction = async (call, input) => {
  const queue = queueNameOf(input);
  const change = readVisibilityChange(call.limits, input);
  const results = await call.broker.extend(call.context, queue, [change], REVIVES);
  const result = must(results[0], "a receipt has a result");
  const error = visibilityChangeError(call.limits, change, result);
  if (error !== undefined) throw error;
  return NO_OUTPUT;
};
