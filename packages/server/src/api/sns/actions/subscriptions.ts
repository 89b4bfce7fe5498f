/** The SNS actions that create, describe, change and remove a subscription. */
import { echo } from "../../../http/echo.ts";
import { requiredString, stringMap } from "../../aws/input.ts";
import { arnToStore, WRITTEN_ARNS } from "../../aws/written-arns.ts";
import { isFifoQueueName, queueArn, queueNameOfArn } from "../../sqs/queue-url.ts";
import { readSubscription, readTopic, subscriptionArn, topicArn } from "../arns.ts";
import { readOneAttribute } from "../attribute-values.ts";
import type { SnsAction } from "../call.ts";
import { invalidParameter, unlessFailing } from "../errors.ts";
import {
  readSubscriptionAttributes,
  writeSubscriptionAttributes,
} from "../subscription-attributes.ts";

/** The options with which `kqueuey work` takes the place of an unsupported protocol. */
const WORKER_OPTIONS = new Map([
  ["http", "--post"],
  ["https", "--post"],
  ["lambda", "--lambda"],
]);

/** Subscribes a queue, which need not exist yet, or returns the subscription that already has the given attributes. */
export const subscribe: SnsAction = async ({ broker, context, identity }, input) => {
  const topic = readTopic(input);
  const protocol = requiredString(input, "Protocol");
  if (protocol.toLowerCase() !== "sqs") {
    const worker = WORKER_OPTIONS.get(protocol.toLowerCase());
    const alternative = worker === undefined ? "" : `, and run kqueuey work ${worker} on it`;
    throw invalidParameter(
      "Protocol",
      `KQueuey does not support the protocol ${echo(protocol)}. Subscribe a queue with the protocol sqs${alternative}.`,
    );
  }
  const endpoint = requiredString(input, "Endpoint");
  const queue = queueNameOfArn(endpoint);
  if (queue === undefined) {
    throw invalidParameter(
      "Endpoint",
      "An SQS endpoint ARN has the form arn:aws:sqs:REGION:ACCOUNT:QUEUE.",
    );
  }
  if (isFifoQueueName(queue) && !topic.endsWith(".fifo")) {
    throw invalidParameter("Endpoint", "A FIFO queue cannot subscribe to a standard SNS topic.");
  }
  const settings = readSubscriptionAttributes(identity, stringMap(input, "Attributes"));
  const { subscription } = await broker.subscribe(context, topic, {
    queue,
    ifDifferent: "fail",
    dropsCopies: true,
    ...settings,
    extra: {
      [WRITTEN_ARNS.topic]: arnToStore(
        requiredString(input, "TopicArn"),
        topicArn(identity, topic),
      ),
      [WRITTEN_ARNS.endpoint]: arnToStore(endpoint, queueArn(identity, queue)),
      ...settings.extra,
    },
  });
  return { SubscriptionArn: subscriptionArn(identity, subscription) };
};

/** Always fails, because subscriptions are confirmed at once and no token is ever issued. */
export const confirmSubscription: SnsAction = (_call, input) => {
  readTopic(input);
  return Promise.reject(
    invalidParameter("Token", "Invalid token. The subscription of a queue needs no confirmation."),
  );
};

/** Removes a subscription. It succeeds if the subscription or its topic does not exist. */
export const unsubscribe: SnsAction = async ({ broker, context }, input) => {
  const { topic, id } = readSubscription(input);
  await unlessFailing("TOPIC_NOT_FOUND", broker.unsubscribe(context, topic, { id }));
  return undefined;
};

/** Returns all attributes of a subscription. */
export const getSubscriptionAttributes: SnsAction = async (
  { broker, context, identity },
  input,
) => {
  const { topic, id } = readSubscription(input);
  const subscription = await broker.describeSubscription(context, topic, { id });
  return { Attributes: writeSubscriptionAttributes(identity, subscription) };
};

/** Sets one attribute of a subscription. */
export const setSubscriptionAttributes: SnsAction = async (
  { broker, context, identity },
  input,
) => {
  const { topic, id } = readSubscription(input);
  const changes = readSubscriptionAttributes(identity, readOneAttribute(input));
  await broker.changeSubscription(context, topic, { id, ...changes });
  return undefined;
};
