/** The SQS UntagQueue action. */

import { OMIT_COUNTS } from "../../../broker/broker.ts";
import { AwsError, missingParameter } from "../../aws/aws-error.ts";
import { hasMember, stringList } from "../../aws/input.ts";
import { NO_OUTPUT, type SqsAction } from "../call.ts";
import { queueNameOf } from "../queue-url.ts";
import { checkTagKey, INVALID_TAG_KEY_MESSAGE } from "../validation/tags.ts";

/** Removes tags from a queue. Unknown keys are ignored. */
export const untagQueue: SqsAction = async (call, input) => {
  const name = queueNameOf(input);
  const keys = stringList(input, "TagKeys");
  if (keys.length === 0) {
    // An empty list counts as an invalid key, because a form encodes it as a single empty key.
    throw hasMember(input, "TagKeys")
      ? new AwsError("InvalidParameterValue", INVALID_TAG_KEY_MESSAGE)
      : missingParameter("TagKeys");
  }
  for (const key of keys) checkTagKey(key);
  const queue = await call.broker.describeQueue(call.context, name, OMIT_COUNTS);
  const known = keys.filter((key) => Object.hasOwn(queue.tags, key));
  if (known.length === 0) return NO_OUTPUT;
  const tags = Object.fromEntries(known.map((key) => [key, undefined]));
  await call.broker.setQueueAttributes(call.context, name, { attributes: {}, extra: {}, tags });
  return NO_OUTPUT;
};
