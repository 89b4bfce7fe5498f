/** The SQS GetQueueUrl action. */

import { requiredString } from "../../aws/input.ts";
import type { SqsAction } from "../call.ts";
import { queueDoesNotExist } from "../errors.ts";
import { isFifoQueueName, isQueueName, queueUrl } from "../queue-url.ts";

/**
 * Returns the URL of an existing queue. `QueueOwnerAWSAccountId` is ignored, because a cluster has a single account.
 */
export const getQueueUrl: SqsAction = async (call, input) => {
  const name = requiredString(input, "QueueName");
  if (!isQueueName(name) && !isFifoQueueName(name)) throw queueDoesNotExist();
  await call.broker.describeQueue(call.context, name, { omitCounts: true, isLookup: true });
  return { output: { QueueUrl: queueUrl(call, name) } };
};
