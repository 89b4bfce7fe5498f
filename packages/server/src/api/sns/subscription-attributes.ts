/** Converts between the attributes of an SNS subscription and the broker's settings. */
import type { SubscriptionChanges, SubscriptionDescription } from "../../broker/topic-api.ts";
import type { Members } from "../aws/input.ts";
import { arnAsWritten, arnToStore, WRITTEN_ARNS } from "../aws/written-arns.ts";
import type { SqsIdentity } from "../sqs/call.ts";
import { queueArn, queueNameOfArn } from "../sqs/queue-url.ts";
import { subscribedTopicArn, subscriptionArn } from "./arns.ts";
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
  identity: SqsIdentity,
  attributes: ReadonlyMap<string, string>,
): SubscriptionChanges {
  let changes: SubscriptionChanges = {};
  for (const [name, text] of attributes)
    changes = { ...changes, ...readAttribute(identity, name, text) };
  return changes;
}

function readAttribute(identity: SqsIdentity, name: string, text: string): SubscriptionChanges {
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
      return readRedrivePolicy(identity, text);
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

function readRedrivePolicy(identity: SqsIdentity, text: string): SubscriptionChanges {
  if (isCleared(text)) return { deadLetterQueue: "", extra: { [WRITTEN_ARNS.deadLetter]: "" } };
  const { deadLetterTargetArn: arn } = readJsonObject("RedrivePolicy", text);
  const queue = typeof arn === "string" ? queueNameOfArn(arn) : undefined;
  if (queue === undefined)
    throw invalidParameter("RedrivePolicy", "deadLetterTargetArn must be the ARN of a queue.");
  const stored = arnToStore(String(arn), queueArn(identity, queue));
  return { deadLetterQueue: queue, extra: { [WRITTEN_ARNS.deadLetter]: stored } };
}

/** Formats the attributes that lists show of a subscription. */
export function writeSubscription(
  identity: SqsIdentity,
  subscription: SubscriptionDescription,
): Members {
  return {
    SubscriptionArn: subscriptionArn(identity, subscription),
    TopicArn: subscribedTopicArn(identity, subscription),
    Owner: identity.account,
    Protocol: "sqs",
    Endpoint: arnAsWritten(
      subscription.extra[WRITTEN_ARNS.endpoint],
      queueArn(identity, subscription.queue),
    ),
  };
}

/** Formats all attributes of a subscription. */
export function writeSubscriptionAttributes(
  identity: SqsIdentity,
  subscription: SubscriptionDescription,
): Members {
  const { createdBy, isRaw, filter, filterScope, deadLetterQueue, extra } = subscription;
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
      RedrivePolicy: JSON.stringify({
        deadLetterTargetArn: arnAsWritten(
          extra[WRITTEN_ARNS.deadLetter],
          queueArn(identity, deadLetterQueue),
        ),
      }),
    }),
  };
}
