/** The SQS ListQueueTags action. */

import { OMIT_COUNTS } from "../../../broker/broker.ts";
import type { SqsAction } from "../call.ts";
import { queueNameOf } from "../queue-url.ts";

/** Returns a queue's tags. `Tags` is omitted when there are none. */
export const listQueueTags: SqsAction = async (call, input) => {
  const { tags } = await call.broker.describeQueue(call.context, queueNameOf(input), OMIT_COUNTS);
  return { output: Object.keys(tags).length === 0 ? {} : { Tags: tags } };
};
