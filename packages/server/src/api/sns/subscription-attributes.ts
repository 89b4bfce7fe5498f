/** Converts between the attributes of an SNS subscription and the broker's settings. */
import type { SubscriptionChanges, SubscriptionDescription } from "../../broker/topic-api.ts";
import type { Members } from "../aws/input.ts";
import type { SqsIdentity } from "../sqs/call.ts";
import { queueArn, queueNameOfArn } from "../sqs/queue-url.ts";
import { subscriptionArn, topicArn } from "./arns.ts";
import {
  invalidValue,
  isCleared,
  notSettable,
  readBoolean,
  readJsonObject,
  requireCleared,
} from "./attribute-values.ts";
import { invalidParameter } from "./errors.ts";

/** Validates attributes and returns the changes that they stand for. The broker validates the filter. */
export function readSubscriptionAttributes(
  attributes: ReadonlyMap<string, string>,
): SubscriptionChanges {
  let changes: SubscriptionChanges = {};
  for (const [name, text] of attributes) changes = { ...changes, ...readAttribute(name, text) };
  return changes;
}

function readAttribute(name: string, text: string): SubscriptionChanges {
  switch (name) {
    case "RawMessageDelivery":
      return { isRaw: readBoolean(name, text) };
    case "FilterPolicy":
      return { filter: isCleared(text) ? "" : text };
    case "FilterPolicyScope":
      if (text === "MessageAttributes") return { filterScope: "attributes" };
      if (text === "MessageBody") return { filterScope: "body" };
      throw invalidValue(name, text, "MessageAttributes or MessageBody");
    case "RedrivePolicy":
      return { deadLetterQueue: isCleared(text) ? "" : readDeadLetterQueue(text) };
    case "ReplayPolicy":
      requireCleared(name, text, "replaying messages");
      return {};
    case "DeliveryPolicy":
    case "SubscriptionRoleArn":
      requireCleared(name, text, "this attribute, which does not apply to the protocol sqs");
      return {};
    default:
      throw notSettable(name);
  }
}

function readDeadLetterQueue(text: string): string {
  const { deadLetterTargetArn: arn } = readJsonObject("RedrivePolicy", text);
  const queue = typeof arn === "string" ? queueNameOfArn(arn) : undefined;
  if (queue !== undefined) return queue;
  throw invalidParameter("RedrivePolicy", "deadLetterTargetArn must be the ARN of a queue.");
}

/** Formats the attributes that lists show of a subscription. */
export function writeSubscription(
  identity: SqsIdentity,
  subscription: SubscriptionDescription,
): Members {
  return {
    SubscriptionArn: subscriptionArn(identity, subscription),
    TopicArn: topicArn(identity, subscription.topic),
    Owner: identity.account,
    Protocol: "sqs",
    Endpoint: queueArn(identity, subscription.queue),
  };
}

/** Formats all attributes of a subscription. */
export function writeSubscriptionAttributes(
  identity: SqsIdentity,
  subscription: SubscriptionDescription,
): Members {
  const { createdBy, isRaw, filter, filterScope, deadLetterQueue } = subscription;
  return {
    ...writeSubscription(identity, subscription),
    PendingConfirmation: false,
    ConfirmationWasAuthenticated: true,
    SubscriptionPrincipal: `arn:aws:iam::${identity.account}:user/${createdBy}`,
    RawMessageDelivery: isRaw,
    ...(filter !== undefined && {
      FilterPolicy: filter,
      FilterPolicyScope: filterScope === "body" ? "MessageBody" : "MessageAttributes",
    }),
    ...(deadLetterQueue !== undefined && {
      RedrivePolicy: JSON.stringify({ deadLetterTargetArn: queueArn(identity, deadLetterQueue) }),
    }),
  };
}
