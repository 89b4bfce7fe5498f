/** Parses and formats the ARNs of topics and subscriptions. On input, the partition, region and account are ignored. */
import { parseTopicName } from "@kqueuey/contract";
import { subscriptionUuid } from "@kqueuey/queue";
import type { SubscriptionDescription } from "../../broker/topic-api.ts";
import { type Members, requiredString } from "../aws/input.ts";
import { arnAsWritten, WRITTEN_ARNS } from "../aws/written-arns.ts";
import type { SqsIdentity } from "../sqs/call.ts";
import { invalidParameter } from "./errors.ts";

/** Identifies a subscription. */
interface SubscriptionAddress {
  readonly topic: string;
  readonly id: number;
}

const ARN =
  /^arn:[a-z-]+:sns:[a-z0-9-]*:\d*:([^:]+)(?::([\da-f]{8}(?:-[\da-f]{4}){3}-([\da-f]{12})))?$/;
const TOPIC_FORM = "arn:aws:sns:REGION:ACCOUNT:TOPIC";
/** No subscription has this id. It stands for a UUID that this cluster cannot have issued. */
const UNKNOWN_ID = 0;

/** The ARN of a topic. */
export function topicArn({ region, account }: SqsIdentity, topic: string): string {
  return `arn:aws:sns:${region}:${account}:${topic}`;
}

/** The ARN of a subscription's topic, as the subscriber wrote it. */
export function subscribedTopicArn(
  identity: SqsIdentity,
  { topic, extra }: SubscriptionDescription,
): string {
  return arnAsWritten(extra[WRITTEN_ARNS.topic], topicArn(identity, topic));
}

/** The ARN of a subscription. */
export function subscriptionArn(
  identity: SqsIdentity,
  subscription: SubscriptionDescription,
): string {
  return `${subscribedTopicArn(identity, subscription)}:${subscriptionUuid(subscription.id)}`;
}

/** Reads the name of a topic from the ARN in `member`. */
export function readTopic(input: Members, member = "TopicArn"): string {
  const [, topic = "", uuid] = ARN.exec(requiredString(input, member)) ?? [];
  if (uuid === undefined && parseTopicName(topic).ok) return topic;
  throw invalidParameter(member, `The ARN of a topic has the form ${TOPIC_FORM}.`);
}

/** Reads the ARN of a topic in the form in which responses and envelopes show it. */
export function readTopicArn(identity: SqsIdentity, input: Members, member = "TopicArn"): string {
  return arnAsWritten(requiredString(input, member), topicArn(identity, readTopic(input, member)));
}

/** Reads `SubscriptionArn`. */
export function readSubscription(input: Members): SubscriptionAddress {
  const [, topic = "", uuid, digits = ""] =
    ARN.exec(requiredString(input, "SubscriptionArn")) ?? [];
  if (uuid === undefined || !parseTopicName(topic).ok) {
    throw invalidParameter(
      "SubscriptionArn",
      `The ARN of a subscription has the form ${TOPIC_FORM}:UUID.`,
    );
  }
  const id = Number.parseInt(digits, 16);
  return { topic, id: subscriptionUuid(id) === uuid ? id : UNKNOWN_ID };
}
