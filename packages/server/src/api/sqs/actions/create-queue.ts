/** The SQS CreateQueue action. */
import { KQueueyError } from "@kqueuey/contract";
import { AwsError } from "../../aws/aws-error.ts";
import { type Members, requiredString, stringMap } from "../../aws/input.ts";
import { WRITTEN_ARNS } from "../../aws/written-arns.ts";
import type { SqsAction, SqsCall, SqsResult } from "../call.ts";
import { isFifoQueueName, isQueueName, queueUrl } from "../queue-url.ts";
import { isFifo } from "../validation/fifo-attributes.ts";
import {
  type AttributeChanges,
  adviseOnScope,
  asNewFifo,
  checkDeadLetterTarget,
  differingAttribute,
  findQueue,
  readAttributeChanges,
  withWrittenArn,
} from "../validation/queue-attributes.ts";
import { checkAllTags, checkTags } from "../validation/tags.ts";

/** Creates a queue and returns its URL. It also succeeds if the queue already exists with the requested attributes. */
export const createQueue: SqsAction = async (call, input) => {
  const name = requiredString(input, "QueueName");
  const texts = stringMap(input, "Attributes");
  checkName(name, texts);
  const given = isFifo(texts)
    ? asNewFifo(readAttributeChanges(call.limits, texts, "fifo"))
    : readAttributeChanges(call.limits, texts);
  const changes = withWrittenArn(call.identity, texts, given);
  const tags = readTags(name, input);
  await checkDeadLetterTarget(call, name, changes);
  try {
    const { created } = await call.broker.createQueue(call.context, name, {
      attributes: changes.attributes,
      extra: changes.extra,
      tags,
    });
    if (created) return urlOf(call, name);
  } catch (error) {
    if (!KQueueyError.is(error) || error.code !== "QUEUE_EXISTS") throw adviseOnScope(error, name);
    await checkExisting(call, name, { names: texts.keys(), changes });
  }
  await updateWrittenArn(call, name, changes);
  return urlOf(call, name);
};

/**
 * Makes an existing queue show its dead-letter queue as this caller wrote it, if the caller may change the queue.
 * Terraform would otherwise wait for that ARN in vain, and then plan to replace the queue.
 */
async function updateWrittenArn(
  call: SqsCall,
  name: string,
  changes: AttributeChanges,
): Promise<void> {
  const key = WRITTEN_ARNS.deadLetter;
  const arn = changes.extra[key];
  if (arn === undefined) return;
  try {
    const queue = await findQueue(call, name);
    if (queue === undefined || (queue.extra[key] ?? "") === arn) return;
    await call.broker.setQueueAttributes(call.context, name, {
      attributes: {},
      extra: { [key]: arn },
    });
  } catch (error) {
    if (!KQueueyError.is(error) || error.code !== "ACCESS_DENIED") throw error;
  }
}

function readTags(queue: string, input: Members): Record<string, string> {
  const given = stringMap(input, "tags");
  checkTags(given);
  const tags = Object.fromEntries(given);
  checkAllTags(queue, tags);
  return tags;
}

function urlOf(call: SqsCall, name: string): SqsResult {
  return { output: { QueueUrl: queueUrl(call, name) } };
}

function checkName(name: string, attributes: ReadonlyMap<string, string>): void {
  if (!isFifo(attributes) && !isQueueName(name)) {
    throw new AwsError(
      "InvalidParameterValue",
      "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length",
    );
  }
  if (isFifo(attributes) && !isFifoQueueName(name)) {
    throw new AwsError(
      "InvalidParameterValue",
      "The name of a FIFO queue can only include alphanumeric characters, hyphens, or underscores, must end with .fifo suffix and be 1 to 80 in length",
    );
  }
}

/**
 * Called when the broker reports an existing queue with different attributes. SQS is more lenient than the broker: it
 * compares only the attributes named in the request, and accepts equivalent values such as "05" and "5".
 */
async function checkExisting(
  call: SqsCall,
  name: string,
  wanted: { readonly names: Iterable<string>; readonly changes: AttributeChanges },
): Promise<void> {
  const queue = await findQueue(call, name);
  if (queue === undefined) {
    throw new AwsError(
      "ServiceUnavailable",
      "The queue was deleted concurrently. Retry the request.",
    );
  }
  const attribute = differingAttribute(queue, wanted, call.identity);
  if (attribute === undefined) return;
  throw new AwsError(
    "QueueNameExists",
    `A queue already exists with the same name and a different value for attribute ${attribute}`,
  );
}
