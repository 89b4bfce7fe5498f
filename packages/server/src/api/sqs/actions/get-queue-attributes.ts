/** The SQS GetQueueAttributes action. */

import { stringList } from "../../aws/input.ts";
import type { SqsAction } from "../call.ts";
import { queueNameOf } from "../queue-url.ts";
import { includesCounts, writeAttributes } from "../validation/queue-attributes.ts";

/** Returns the requested attributes, omitting any that have no value. */
export const getQueueAttributes: SqsAction = async (call, input) => {
  const name = queueNameOf(input);
  const names = stringList(input, "AttributeNames");
  const omitCounts = !includesCounts(names);
  const queue = await call.broker.describeQueue(call.context, name, { omitCounts });
  const attributes = writeAttributes(queue, names, call.identity);
  return { output: Object.keys(attributes).length === 0 ? {} : { Attributes: attributes } };
};
