/** Converts between the attributes of an SNS topic and the broker's settings. */
import { SNS_MESSAGE_BYTES } from "../../broker/publish/sns-size-limit.ts";
import type { TopicChanges, TopicSummary } from "../../broker/topic-api.ts";
import type { Members } from "../aws/input.ts";
import type { SqsIdentity } from "../sqs/call.ts";
import { isWithinRange } from "../sqs/limits.ts";
import { topicArn } from "./arns.ts";
import {
  invalidValue,
  notSettable,
  readBoolean,
  readJsonObject,
  requireCleared,
} from "./attribute-values.ts";
import { defaultPolicy, formatPolicy, storedPolicy } from "./topic-policy.ts";

/** The attributes that are stored without having any effect, with their valid values. */
const STORED: readonly (readonly [name: RegExp, value: RegExp, expected: string])[] = [
  [/^DisplayName$/, /^\P{Cc}{1,100}$/u, "at most 100 characters, without control characters"],
  [/^KmsMasterKeyId$/, /^[!-~]{1,2048}$/, "the id, alias or ARN of a key"],
  [/^SignatureVersion$/, /^[12]$/, "1 or 2"],
  [/^TracingConfig$/, /^(?:PassThrough|Active)$/, "PassThrough or Active"],
  [
    /^(?:Application|Firehose|HTTP|Lambda|SQS)(?:Success|Failure)FeedbackRoleArn$/,
    /^[!-~]{1,2048}$/,
    "the ARN of a role",
  ],
  [
    /^(?:Application|Firehose|HTTP|Lambda|SQS)SuccessFeedbackSampleRate$/,
    /^(?:100|\d\d?)$/,
    "0 to 100",
  ],
];

/** It describes HTTP deliveries, which do not exist here, but clients expect the attribute. */
const EFFECTIVE_DELIVERY_POLICY = JSON.stringify({
  http: {
    defaultHealthyRetryPolicy: {
      minDelayTarget: 20,
      maxDelayTarget: 20,
      numRetries: 3,
      numMaxDelayRetries: 0,
      numNoDelayRetries: 0,
      numMinDelayRetries: 0,
      backoffFunction: "linear",
    },
    disableSubscriptionOverrides: false,
    defaultRequestPolicy: { headerContentType: "text/plain; charset=UTF-8" },
  },
});

/** Validates attributes and returns the changes that they stand for. */
export function readTopicAttributes(
  identity: SqsIdentity,
  topic: string,
  attributes: ReadonlyMap<string, string>,
): TopicChanges {
  let changes: TopicChanges = {};
  for (const [name, text] of attributes) {
    const change =
      name === "Policy"
        ? { extra: { Policy: storedPolicy(identity, topic, text) } }
        : readAttribute(name, text);
    changes = { ...changes, ...change, extra: { ...changes.extra, ...change.extra } };
  }
  return changes;
}

function readAttribute(name: string, text: string): TopicChanges {
  switch (name) {
    case "ContentBasedDeduplication":
      return { contentBasedDeduplication: readBoolean(name, text) };
    case "FifoThroughputScope":
      if (text === "MessageGroup") return { deduplicationScope: "messageGroup" };
      // SNS returns the default scope only if it was set explicitly.
      if (text === "Topic") return { deduplicationScope: "topic", extra: { [name]: text } };
      throw invalidValue(name, text, "Topic or MessageGroup");
    case "Partitions":
      if (/^\d{1,9}$/.test(text)) return { partitions: Number(text) };
      throw invalidValue(name, text, "a whole number");
    case "MaximumMessageSize":
      if (
        text === "" ||
        (/^[1-9]\d*$/.test(text) && isWithinRange(SNS_MESSAGE_BYTES, Number(text)))
      )
        return { extra: { [name]: text } };
      throw invalidValue(name, text, `${SNS_MESSAGE_BYTES.min} to ${SNS_MESSAGE_BYTES.max}`);
    case "DeliveryPolicy":
      if (text !== "") readJsonObject(name, text);
      return { extra: { [name]: text } };
    case "ArchivePolicy":
      requireCleared(name, text, "message archives");
      return {};
    default: {
      const rule = STORED.find(([names]) => names.test(name));
      if (rule === undefined) throw notSettable(name);
      const [, values, expected] = rule;
      if (text !== "" && !values.test(text)) throw invalidValue(name, text, expected);
      return { extra: { [name]: text } };
    }
  }
}

/** Formats all attributes of a topic. */
export function writeTopicAttributes(identity: SqsIdentity, topic: TopicSummary): Members {
  const { fifo, partitions } = topic.attributes;
  return {
    TopicArn: topicArn(identity, topic.name),
    Owner: identity.account,
    DisplayName: "",
    Policy: formatPolicy(defaultPolicy(identity, topic.name)),
    EffectiveDeliveryPolicy: EFFECTIVE_DELIVERY_POLICY,
    SubscriptionsConfirmed: topic.subscriptionCount,
    SubscriptionsPending: 0,
    SubscriptionsDeleted: 0,
    ...topic.extra,
    ...(fifo && { FifoTopic: true, ContentBasedDeduplication: fifo.contentBasedDeduplication }),
    ...(fifo?.deduplicationScope === "messageGroup" && { FifoThroughputScope: "MessageGroup" }),
    ...(partitions > 1 && { Partitions: partitions }),
  };
}
