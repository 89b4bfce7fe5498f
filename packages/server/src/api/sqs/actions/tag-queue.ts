/** The SQS TagQueue action. */

import { OMIT_COUNTS } from "../../../broker/broker.ts";
import { missingParameter } from "../../aws/aws-error.ts";
import { stringMap } from "../../aws/input.ts";
import { NO_OUTPUT, type SqsAction } from "../call.ts";
import { queueNameOf } from "../queue-url.ts";
import { checkAllTags, checkTags } from "../validation/tags.ts";

/** Adds tags to a queue, overwriting existing tags with the same keys. */
export const tagQueue: SqsAction = async (call, input) => {
  const name = queueNameOf(input);
  const added = stringMap(input, "Tags");
  if (added.size === 0) throw missingParameter("Tags");
  checkTags(added);
  const tags = Object.fromEntries(added);
  const queue = await call.broker.describeQueue(call.context, name, OMIT_COUNTS);
  checkAllTags(name, { ...queue.tags, ...tags });
  await call.broker.setQueueAttributes(call.context, name, { attributes: {}, extra: {}, tags });
  return NO_OUTPUT;
};
