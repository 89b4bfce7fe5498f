/** The SNS actions Publish and PublishBatch. */
import { must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { SendResult } from "../../../broker/broker.ts";
import { AwsError } from "../../aws/aws-error.ts";
import { hasMember, type Members } from "../../aws/input.ts";
import { readEntries } from "../../sqs/actions/batch.ts";
import { SQS_LIMITS } from "../../sqs/limits.ts";
import { readTopic, readTopicArn } from "../arns.ts";
import type { SnsAction, SnsCall } from "../call.ts";
import { invalidParameter } from "../errors.ts";
import { PUBLISH_BYTES_MAX, publishedBytes, readPublishedMessage } from "../published-message.ts";

/** Publishes one message and returns its id. */
export const publish: SnsAction = async (call, input) => {
  const member = targetMember(input);
  const topic = readTopic(input, member);
  if (publishedBytes(input) > PUBLISH_BYTES_MAX) {
    throw invalidParameter(
      "Message",
      `Message too long. With its attributes, it can have ${PUBLISH_BYTES_MAX} bytes.`,
    );
  }
  const [result] = await publishAll(call, topic, readTopicArn(call.identity, input, member), [
    input,
  ]);
  return writeResult(result);
};

/** Publishes up to ten messages. Unlike in SQS, one invalid entry fails the whole call. */
export const publishBatch: SnsAction = async (call, input) => {
  const topic = readTopic(input);
  const entries = readEntries(input, "PublishBatchRequestEntry", SQS_LIMITS.aws);
  const inputs = entries.map((entry) => entry.input);
  const bytes = inputs.reduce((sum, each) => sum + publishedBytes(each), 0);
  if (bytes > PUBLISH_BYTES_MAX) {
    const text = `The messages of a batch can have ${PUBLISH_BYTES_MAX} bytes in total. You have sent ${bytes} bytes.`;
    throw new AwsError("SnsBatchRequestTooLong", text);
  }
  const results = await publishAll(call, topic, readTopicArn(call.identity, input), inputs);
  return {
    Successful: entries.map(({ id }, at) => ({ Id: id, ...writeResult(results[at]) })),
    Failed: [],
  };
};

function targetMember(input: Members): string {
  if (hasMember(input, "PhoneNumber")) {
    throw invalidParameter(
      "PhoneNumber",
      "KQueuey does not send text messages. Publish to a topic.",
    );
  }
  const hasTarget = hasMember(input, "TargetArn");
  if (hasTarget !== hasMember(input, "TopicArn")) return hasTarget ? "TargetArn" : "TopicArn";
  throw invalidParameter("TopicArn or TargetArn", "Exactly one of them is required.");
}

function publishAll(
  call: SnsCall,
  topic: string,
  topicArn: string,
  inputs: readonly Members[],
): Promise<readonly SendResult[]> {
  const messages = inputs.map((input) => readPublishedMessage(call, input, topic));
  const address = { topicArn, baseUrl: call.origin };
  return call.broker
    .publish(call.context, topic, messages, { address, isAllOrNothing: true })
    .catch(throwLimitAsThrottled);
}

/** A topic's limits on message groups and deduplication ids clear with time, so the SDK should retry. */
function throwLimitAsThrottled(error: unknown): never {
  const isLimit = KQueueyError.is(error) && error.code === "LIMIT_REACHED";
  throw isLimit ? new AwsError("Throttled", error.message) : error;
}

function writeResult(given: SendResult | undefined): Members {
  const result = must(given, "every published message has a result");
  if (!result.ok) throw result.error;
  return { MessageId: result.messageId, SequenceNumber: result.sequenceNumber };
}
