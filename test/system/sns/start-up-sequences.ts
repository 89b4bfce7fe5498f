/**
 * The calls with which common frameworks set up their topics, made with the AWS SDK. The frameworks themselves do not
 * run. Each sequence ends with a queue that is subscribed to the topic of the same name, with raw delivery.
 */
import { expect } from "vitest";
import { type AwsClients, queueArn, topicArn } from "./aws-clients.ts";

type Sequence = (aws: AwsClients, name: string) => Promise<void>;

const RAW = { RawMessageDelivery: "true" };
const NOT_FOUND = { name: "NotFoundException" };

/** Lets the topic send to the queue of the same name, and reads the policy back. */
async function allowTopic({ sqs }: AwsClients, name: string, statement: object): Promise<void> {
  const usual = {
    Effect: "Allow",
    Principal: { Service: "sns.amazonaws.com" },
    Action: "sqs:SendMessage",
    Resource: queueArn(name),
    Condition: { ArnLike: { "aws:SourceArn": topicArn(name) } },
  };
  const Policy = JSON.stringify({ Version: "2012-10-17", Statement: [{ ...usual, ...statement }] });
  await sqs.setQueueAttributes({ QueueUrl: name, Attributes: { Policy } });
  expect(
    await sqs.getQueueAttributes({ QueueUrl: name, AttributeNames: ["Policy"] }),
  ).toMatchObject({ Attributes: { Policy } });
}

const massTransit: Sequence = async (aws, Name) => {
  const { sns } = aws;
  await sns.listTopics({ NextToken: "" });
  const { TopicArn } = await sns.createTopic({ Name, Attributes: {}, Tags: [] });
  await sns.getTopicAttributes({ TopicArn });
  // An earlier deployment subscribed with other attributes.
  await aws.subscribe(Name, Name);
  await expect(aws.subscribe(Name, Name, RAW)).rejects.toThrow("exists");
  const { Subscriptions = [] } = await sns.listSubscriptionsByTopic({ TopicArn });
  const SubscriptionArn = Subscriptions.find(
    ({ Endpoint }) => Endpoint === queueArn(Name),
  )?.SubscriptionArn;
  await sns.getSubscriptionAttributes({ SubscriptionArn });
  await sns.setSubscriptionAttributes({
    SubscriptionArn,
    AttributeName: "RawMessageDelivery",
    AttributeValue: "true",
  });
  await allowTopic(aws, Name, {});
};

const nServiceBus: Sequence = async (aws, Name) => {
  await aws.sns.listTopics({});
  const subscribe = async (): Promise<string | undefined> => {
    await aws.sns.createTopic({ Name });
    return aws.subscribe(Name, Name, RAW);
  };
  expect(new Set(await Promise.all(Array.from({ length: 6 }, subscribe))).size).toBe(1);
  const Condition = { ArnLike: { "aws:SourceArn": [topicArn("other-*"), `${topicArn(Name)}*`] } };
  await allowTopic(aws, Name, { Principal: { AWS: "*" }, Condition });
};

const spring: Sequence = async (aws, Name) => {
  const { TopicArn } = await aws.sns.createTopic({ Name, Attributes: { DisplayName: "kept" } });
  expect(await aws.sns.createTopic({ Name })).toMatchObject({ TopicArn });
  expect(await aws.sns.getTopicAttributes({ TopicArn })).toMatchObject({
    Attributes: { DisplayName: "kept" },
  });
  const timestamp = { DataType: "Number.java.lang.Long", StringValue: "1798567200000" };
  await aws.sns.publish({ TopicArn, Message: "early", MessageAttributes: { timestamp } });
  await aws.subscribe(Name, Name, RAW);
  await allowTopic(aws, Name, {});
};

const watermill: Sequence = async (aws, Name) => {
  const TopicArn = topicArn(Name);
  await expect(aws.sns.publish({ TopicArn, Message: "early" })).rejects.toMatchObject(NOT_FOUND);
  expect(await aws.sns.createTopic({ Name })).toMatchObject({ TopicArn });
  await allowTopic(aws, Name, { Condition: { ArnEquals: { "aws:SourceArn": TopicArn } } });
  await aws.subscribe(Name, Name, RAW);
};

const kombu: Sequence = async (aws, Name) => {
  const Tags = [{ Key: "ManagedBy", Value: "Celery/Kombu" }];
  const input = { Name, Attributes: { FifoTopic: "False" }, Tags };
  const { TopicArn } = await aws.sns.createTopic(input);
  await aws.sns.createTopic(input);
  await aws.subscribe(Name, "gone", RAW);
  const { Subscriptions = [] } = await aws.sns.listSubscriptionsByTopic({ TopicArn });
  await aws.sns.unsubscribe({ SubscriptionArn: Subscriptions[0]?.SubscriptionArn });
  await aws.subscribe(Name, Name, RAW);
  await allowTopic(aws, Name, { Action: "SQS:SendMessage" });
};

const terraform: Sequence = async (aws, Name) => {
  const { sns } = aws;
  const { TopicArn } = await sns.createTopic({ Name, Tags: [{ Key: "old", Value: "" }] });
  const Attributes = {
    KmsMasterKeyId: "alias/aws/sns",
    SQSSuccessFeedbackSampleRate: "0",
    TracingConfig: "Active",
  };
  for (const [AttributeName, AttributeValue] of Object.entries(Attributes))
    await sns.setTopicAttributes({ TopicArn, AttributeName, AttributeValue });
  expect(await sns.getTopicAttributes({ TopicArn })).toMatchObject({ Attributes });
  const Tags = [{ Key: "team", Value: "shop" }];
  await sns.tagResource({ ResourceArn: TopicArn, Tags });
  await sns.untagResource({ ResourceArn: TopicArn, TagKeys: ["old"] });
  expect(await sns.listTagsForResource({ ResourceArn: TopicArn })).toMatchObject({ Tags });
  const filter = { FilterPolicy: '{"a": [1]}', FilterPolicyScope: "MessageBody" };
  const SubscriptionArn = await aws.subscribe(Name, Name, filter);
  const read = async () => (await sns.getSubscriptionAttributes({ SubscriptionArn })).Attributes;
  expect(await read()).toMatchObject({ PendingConfirmation: "false", ...filter });
  await sns.setSubscriptionAttributes({
    SubscriptionArn,
    AttributeName: "FilterPolicy",
    AttributeValue: "{}",
  });
  expect(await read()).not.toHaveProperty("FilterPolicyScope");
  await sns.unsubscribe({ SubscriptionArn });
  await expect(read()).rejects.toMatchObject(NOT_FOUND);
  await aws.subscribe(Name, Name, RAW);
  await allowTopic(aws, Name, {});
};

/** The sequences, by the name of the framework. */
export const SEQUENCES: Readonly<Record<string, Sequence>> = {
  MassTransit: massTransit,
  NServiceBus: nServiceBus,
  Spring: spring,
  Watermill: watermill,
  kombu,
  Terraform: terraform,
};
