/** The SQS ListMessageMoveTasks action. */

import { optionalInteger, requiredString } from "../../aws/input.ts";
import { arnAsWritten } from "../../aws/written-arns.ts";
import type { SqsAction } from "../call.ts";
import { queueArn } from "../queue-url.ts";
import { formatTask, numberOutOfRange, readQueueArn } from "./message-move-tasks.ts";

const RESULTS_MAX = 10;

/** Lists a queue's most recent move tasks, newest first. */
export const listMessageMoveTasks: SqsAction = async (call, input) => {
  const maxResults = optionalInteger(input, "MaxResults");
  if (maxResults !== undefined && (maxResults < 1 || maxResults > RESULTS_MAX)) {
    throw numberOutOfRange("MaxResults", RESULTS_MAX);
  }
  const { name } = await readQueueArn(call, input, "SourceArn");
  const arn = arnAsWritten(requiredString(input, "SourceArn"), queueArn(call.identity, name));
  const tasks = await call.broker.listMoveTasks(call.context, name);
  const results = tasks
    .slice(0, maxResults ?? 1)
    .map((task) => formatTask(call.identity, arn, task));
  return { output: { Results: results } };
};
