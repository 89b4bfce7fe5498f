/** The SQS StartMessageMoveTask action. */

import { optionalString, requiredString } from "../../aws/input.ts";
import { arnAsWritten } from "../../aws/written-arns.ts";
import type { SqsAction } from "../call.ts";
import { queueArn } from "../queue-url.ts";
import { sourcesOf } from "./list-dead-letter-source-queues.ts";
import {
  checkDestination,
  readMessagesPerSecond,
  readQueueArn,
  writeTaskHandle,
} from "./message-move-tasks.ts";

/** Starts a background task that moves the messages currently in a dead-letter queue. */
export const startMessageMoveTask: SqsAction = async (call, input) => {
  const arn = requiredString(input, "SourceArn");
  const messagesPerSecond = readMessagesPerSecond(input);
  const source = await readQueueArn(call, input, "SourceArn");
  const destination =
    optionalString(input, "DestinationArn") === undefined
      ? undefined
      : await readQueueArn(call, input, "DestinationArn");
  const sources = await sourcesOf(call, source.name, { after: "", limit: 1 });
  if (destination !== undefined) checkDestination(source, destination);
  const { taskId } = await call.broker.startMoveTask(call.context, source.name, {
    ...(sources.length === 0 && { needsSubscription: true }),
    ...(destination === undefined ? {} : { destination: destination.name }),
    ...(messagesPerSecond === undefined ? {} : { messagesPerSecond }),
  });
  const handle = writeTaskHandle(taskId, arnAsWritten(arn, queueArn(call.identity, source.name)));
  return { output: { TaskHandle: handle } };
};
