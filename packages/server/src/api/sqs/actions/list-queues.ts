/** The SQS ListQueues action. */

import { optionalString } from "../../aws/input.ts";
import type { SqsAction } from "../call.ts";
import { queueUrl } from "../queue-url.ts";
import { readPage, toPage } from "../validation/paging.ts";

/** Lists queue URLs ordered by name. The result is paginated if `MaxResults` is given. */
export const listQueues: SqsAction = async (call, input) => {
  const prefix = optionalString(input, "QueueNamePrefix") ?? "";
  const page = readPage(input);
  const { limit, after } = page;
  const found = await call.broker.listQueues(call.context, { prefix, after, limit: limit + 1 });
  const { names, token } = toPage(found, page);
  return {
    output: {
      ...(names.length === 0 ? {} : { QueueUrls: names.map((name) => queueUrl(call, name)) }),
      ...token,
    },
  };
};
