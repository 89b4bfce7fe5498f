/** The SQS PurgeQueue action. */

import { AwsError } from "../../aws/aws-error.ts";
import { NO_OUTPUT, type SqsAction } from "../call.ts";
import { queueNameOf } from "../queue-url.ts";

/**
 * The minimum interval between purges. KQueuey does not need it, but enforces it because clients are written for Amazon
 * SQS.
 */
const INTERVAL_MS = 60_000;

/** Removes every message of a queue, whether available, delayed or in flight. */
export const purgeQueue: SqsAction = async (call, input) => {
  const name = queueNameOf(input);
  const options = { intervalMs: INTERVAL_MS };
  if (await call.broker.purgeQueue(call.context, name, options)) return NO_OUTPUT;
  throw new AwsError(
    "PurgeQueueInProgress",
    `Only one PurgeQueue operation on ${name} is allowed every 60 seconds.`,
  );
};
