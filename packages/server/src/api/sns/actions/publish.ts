/** The SNS actions Publish and PublishBatch. */
import { must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { SendResult } from "../../../broker/broker.ts";
import { SNS_MESSAGE_BYTES } from "../../../broker/publish/sns-size-limit.ts";
import { AwsError } from "../../aws/aws-error.ts";
import { hasMember, type Members } from "../../aws/input.ts";
import { readEntries } from "../../sqs/actions/batch.ts";
import { SQS_LIMITS } from "../../sqs/limits.ts";
import { readTopic, readTopicArn } from "../arns.ts";
import type { SnsAction, SnsCall } from "../call.ts";
import { invalidParameter } from "../errors.ts";
import { publishedBytes, readPublishedMessage } from "../published-message.ts";

/** Publishes one message and returns its id. */
export const publish: SnsAction = async (call, input) => {
  const member = targetMember(input);
  const topic = readTopic(input, member);
  const topicArn = readTopicArn(call.identity, input, member);
  const [result] = await publishAll(call, { topic, topicArn }, [input], messageTooLong);
  return writeResult(result);
};

/** Publishes up to ten messages. Unlike in SQS, one invalid entry fails the whole call. */
export const publishBatch: SnsAction = async (call, input) => {
  const topic = readTopic(input);
  const entries = readEntries(input, "PublishBatchRequestEntry", SQS_LIMITS.aws);
  const inputs = entries.map((entry) => entry.input);
  const topicArn = readTopicArn(call.identity, input);
  const results = await publishAll(call, { topic, topicArn }, inputs, batchTooLong);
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
  { topic, topicArn }: { readonly topic: string; readonly topicArn: string },
  inputs: readonly Members[],
  tooLong: (reason: string) => AwsError,
): Promise<readonly SendResult[]> {
  const snsBytes = inputs.reduce((sum, each) => sum + publishedBytes(each), 0);
  const { max } = SNS_MESSAGE_BYTES;
  if (snsBytes > max)
    throw tooLong(
      `${snsBytes} bytes, including attributes, exceed the highest possible MaximumMessageSize of ${max}`,
    );
  const messages = inputs.map((input) => readPublishedMessage(call, input, topic));
  const address = { topicArn, baseUrl: call.origin };
  return call.broker
    .publish(call.context, topic, messages, { address, isAllOrNothing: true, snsBytes })
    .catch((error: unknown) => {
      if (!KQueueyError.is(error)) throw error;
      if (error.code === "MESSAGE_TOO_LARGE") throw tooLong(error.message);
      // A topic's limits on message groups and deduplication ids clear with time, so the SDK should retry.
      throw error.code === "LIMIT_REACHED" ? new AwsError("Throttling", error.message) : error;
    });
}

function messageTooLong(reason: string): AwsError {
  return invalidParameter("Message", `Message too long: ${reason}.`);
}

function batchTooLong(reason: string): AwsError {
  return new AwsError("SnsBatchRequestTooLong", `The batch is too long: ${reason}.`);
}

function writeResult(given: SendResult | undefined): Members {
  const result = must(given, "every published message has a result");
  if (!result.ok) throw result.error;
  return { MessageId: result.messageId, SequenceNumber: result.sequenceNumber };
}
