/** Generates the SNS calls of topic programs. Their names start with `sns:`, because SQS shares some action names. */
import { isFifoQueueName } from "@kqueuey/contract";
import { type Caller, describeFailure } from "../caller.ts";
import type { Generator } from "../generators/choices.ts";
import { arnOf } from "../generators/sqs-calls.ts";
import { callText, type Step, step } from "../step.ts";
import { anyPublications, anySettings, type Route } from "./draws.ts";
import { onRoute } from "./native-generators.ts";
import { recordPublish, subscribe } from "./native-steps.ts";
import { FILTERS, messageOf, type Publication, type Settings } from "./publications.ts";
import { awaitBacklogs, consume } from "./subscribers.ts";

type Fields = Readonly<Record<string, string>>;

/** This attribute describes the layout. */
const PARTITIONS_ENTRY = /<entry><key>Partitions<\/key><value>\d+<\/value><\/entry>/;

const RECREATE_TOPIC = onRoute(1, (_, route) => {
  const { topic } = route;
  const fifo = { FifoTopic: "true", FifoThroughputScope: "MessageGroup" };
  return [
    step(callText("sns:DeleteTopic", topic), async (caller) => {
      await callSns(caller, "DeleteTopic", { TopicArn: topicArn(topic) });
      caller.copies.unsubscribe(topic);
      await awaitBacklogs(caller);
    }),
    call("CreateTopic", { Name: topic, ...(isFifoQueueName(topic) && attributeEntries(fifo)) }),
    snsSubscribe(route, {}),
  ];
});

const ATTRIBUTES = onRoute(1, (choices, { topic }) => {
  const TopicArn = topicArn(topic);
  const change = { AttributeName: "DisplayName", AttributeValue: choices.newLabel() };
  return [
    call("SetTopicAttributes", { TopicArn, ...change }),
    call("GetTopicAttributes", { TopicArn }),
  ];
});

/** Every node must apply a lowered limit to the next publish. All other generated batches are far smaller. */
const SIZE_LIMIT = onRoute(1, (choices, { topic }) => {
  const TopicArn = topicArn(topic);
  const bytes = 8_192 - Number(choices.newLabel().replace(/\D/g, ""));
  const change = { AttributeName: "MaximumMessageSize", AttributeValue: String(bytes) };
  const input = { TopicArn, Message: "x".repeat(bytes + 1), MessageGroupId: "a" };
  return [
    step(callText("sns:SetTopicAttributes", topic, change), async (caller) => {
      await callSns(caller, "SetTopicAttributes", { TopicArn, ...change });
      return callSns(caller, "Publish", input).catch(describeFailure);
    }),
    call("GetTopicAttributes", { TopicArn }),
  ];
});

const TAGS = onRoute(1, ({ random }, { topic }) => {
  const ResourceArn = topicArn(topic);
  return [
    random.pick([
      call("TagResource", { ResourceArn, "Tags.member.1.Key": "team", "Tags.member.1.Value": "a" }),
      call("UntagResource", { ResourceArn, "TagKeys.member.1": "team" }),
    ]),
    call("ListTagsForResource", { ResourceArn }),
  ];
});

/** Adds or removes a statement of a topic's policy. */
export const PERMISSIONS: Generator = onRoute(1, ({ random }, { topic }) => {
  const TopicArn = topicArn(topic);
  const grant = { "AWSAccountId.member.1": "123456789012", "ActionName.member.1": "Publish" };
  return [
    random.pick([
      call("AddPermission", { TopicArn, Label: "shop", ...grant }),
      call("RemovePermission", { TopicArn, Label: "shop" }),
    ]),
    call("GetTopicAttributes", { TopicArn }),
  ];
});

/** Changes a subscription that the native API has made, and reads it. */
export const CHANGE_SUBSCRIPTION: Generator = onRoute(1, (choices, route) => {
  const { topic, queue } = route;
  const envelope = choices.random.chance(1, 2);
  const change = { AttributeName: "RawMessageDelivery", AttributeValue: String(!envelope) };
  return [
    subscribe(route, anySettings(choices, route)),
    step(callText("sns:SetSubscriptionAttributes", topic, queue, change), async (caller) => {
      const { copies } = caller;
      const SubscriptionArn = await findSubscription(caller, route);
      await callSns(caller, "SetSubscriptionAttributes", { SubscriptionArn, ...change });
      copies.subscribe(topic, queue, { ...copies.settingsOf(topic, queue), envelope });
      return callSns(caller, "GetSubscriptionAttributes", { SubscriptionArn });
    }),
  ];
});

/** One generator for each SNS action. */
export const SNS_GENERATORS: Readonly<Record<string, Generator>> = {
  "sns:Publish": onRoute(5, (choices, { topic, queue }) => [
    snsPublish("Publish", topic, anyPublications(choices, topic, 1)),
    consume(queue),
  ]),
  "sns:PublishBatch": onRoute(5, (choices, { topic }) => [
    snsPublish("PublishBatch", topic, anyPublications(choices, topic)),
  ]),
  "sns:Subscribe": onRoute(4, (choices, route) => [
    snsSubscribe(route, anySettings(choices, route)),
  ]),
  "sns:Unsubscribe": onRoute(2, (_, route) => [
    step(callText("sns:Unsubscribe", route.topic, route.queue), async (caller) => {
      const SubscriptionArn = await findSubscription(caller, route);
      await callSns(caller, "Unsubscribe", { SubscriptionArn });
      caller.copies.unsubscribe(route.topic, route.queue);
      await awaitBacklogs(caller);
    }),
  ]),
  // Every token is invalid, so the refusal is the effect.
  "sns:ConfirmSubscription": onRoute(1, (_, { topic }) => [
    step(callText("sns:ConfirmSubscription", topic), (caller) =>
      callSns(caller, "ConfirmSubscription", { TopicArn: topicArn(topic), Token: "token" }).catch(
        describeFailure,
      ),
    ),
  ]),
  "sns:ListTopics": onRoute(1, () => [call("ListTopics", {})]),
  "sns:ListSubscriptions": onRoute(1, () => [call("ListSubscriptions", {})]),
  "sns:ListSubscriptionsByTopic": onRoute(1, (_, { topic }) => [
    call("ListSubscriptionsByTopic", { TopicArn: topicArn(topic) }),
  ]),
  "sns:CreateTopic": RECREATE_TOPIC,
  "sns:DeleteTopic": RECREATE_TOPIC,
  "sns:GetTopicAttributes": ATTRIBUTES,
  "sns:SetTopicAttributes": SIZE_LIMIT,
  "sns:GetSubscriptionAttributes": CHANGE_SUBSCRIPTION,
  "sns:SetSubscriptionAttributes": CHANGE_SUBSCRIPTION,
  "sns:TagResource": TAGS,
  "sns:UntagResource": TAGS,
  "sns:ListTagsForResource": TAGS,
  "sns:AddPermission": PERMISSIONS,
  "sns:RemovePermission": PERMISSIONS,
};

function snsSubscribe({ topic, queue }: Route, settings: Settings): Step {
  const { filter, envelope, deadLetterQueue } = settings;
  const attributes = attributeEntries({
    ...(envelope !== true && { RawMessageDelivery: "true" }),
    ...(filter !== undefined && {
      FilterPolicy: JSON.stringify(FILTERS[filter].filter),
      FilterPolicyScope:
        FILTERS[filter].filterScope === "body" ? "MessageBody" : "MessageAttributes",
    }),
    ...(deadLetterQueue !== undefined && {
      RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arnOf(deadLetterQueue) }),
    }),
  });
  return step(callText("sns:Subscribe", topic, queue, settings), async (caller) => {
    const target = { TopicArn: topicArn(topic), Protocol: "sqs", Endpoint: arnOf(queue) };
    const result = await callSns(caller, "Subscribe", { ...target, ...attributes });
    // SNS leaves an existing subscription as it is.
    caller.copies.subscribe(topic, queue, caller.copies.settingsOf(topic, queue) ?? settings);
    return result;
  });
}

function snsPublish(
  action: "Publish" | "PublishBatch",
  topic: string,
  publications: readonly Publication[],
): Step {
  const fields = publications.flatMap((publication, at) =>
    action === "Publish"
      ? Object.entries(messageFields(publication))
      : Object.entries({ Id: publication.label, ...messageFields(publication) }).map(
          ([name, value]) => [`PublishBatchRequestEntries.member.${at + 1}.${name}`, value],
        ),
  );
  return step(callText(`sns:${action}`, topic, ...publications), async (caller) => {
    const input = { TopicArn: topicArn(topic), ...Object.fromEntries(fields) };
    const result = await callSns(caller, action, input);
    const ids = valuesOf(result, "MessageId");
    for (const [at, publication] of publications.entries())
      recordPublish(caller, topic, publication, ids[at]);
    return result;
  });
}

function messageFields(publication: Publication): Fields {
  const { label, region, groupId, key } = publication;
  return {
    Message: messageOf(publication).body,
    Subject: `About ${label}`,
    ...(groupId !== undefined && { MessageGroupId: groupId }),
    ...(key !== undefined && { MessageDeduplicationId: key }),
    ...(region !== undefined && {
      "MessageAttributes.entry.1.Name": "region",
      "MessageAttributes.entry.1.Value.DataType": "String",
      "MessageAttributes.entry.1.Value.StringValue": region,
    }),
  };
}

/** Returns the ARN of a subscription, or an invalid ARN if there is none. */
async function findSubscription(caller: Caller, { topic, queue }: Route): Promise<string> {
  const list = await callSns(caller, "ListSubscriptionsByTopic", { TopicArn: topicArn(topic) });
  const at = valuesOf(list, "Endpoint").indexOf(arnOf(queue));
  return valuesOf(list, "SubscriptionArn")[at] ?? "none";
}

function call(action: string, input: Fields): Step {
  return step(callText(`sns:${action}`, input), (caller) => callSns(caller, action, input));
}

/** Calls an action, and returns the elements of the response that have no children, in order. */
async function callSns(caller: Caller, action: string, input: Fields): Promise<Fields[]> {
  const xml = await caller.deployment.sns(action, input);
  const leaves = [...xml.replace(PARTITIONS_ENTRY, "").matchAll(/<(\w+)>([^<]*)<\/\1>/g)];
  return leaves.map(([, name = "", text = ""]) => ({ [name]: text }));
}

function valuesOf(elements: readonly Fields[], name: string): string[] {
  return elements.flatMap((element) => element[name] ?? []);
}

function attributeEntries(attributes: Fields): Fields {
  return Object.fromEntries(
    Object.entries(attributes).flatMap(([key, value], at) => [
      [`Attributes.entry.${at + 1}.key`, key],
      [`Attributes.entry.${at + 1}.value`, value],
    ]),
  );
}

function topicArn(topic: string): string {
  return arnOf(topic).replace(":sqs:", ":sns:");
}
