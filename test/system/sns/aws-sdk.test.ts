/** Tests the SNS actions through the AWS SDK, against an in-process cluster of three nodes. */
import {
  paginateListSubscriptions,
  paginateListSubscriptionsByTopic,
  paginateListTopics,
} from "@aws-sdk/client-sns";
import { startTestCluster } from "@kqueuey/client/testing";
import { expect, onTestFinished, test } from "vitest";
import { AwsClients, queueArn, topicArn } from "./aws-clients.ts";

const TopicArn = topicArn("t");
const RAW = { RawMessageDelivery: "true" };

/** Starts a cluster with the topic `t` and the queues `a` and `b`. */
async function start(nodes = 3) {
  const kq = await startTestCluster({ nodes });
  onTestFinished(() => kq.stop());
  const aws = new AwsClients(kq.sqs);
  await aws.sns.createTopic({ Name: "t" });
  for (const QueueName of ["a", "b"]) await aws.sqs.createQueue({ QueueName });
  return { kq, aws, sns: aws.sns };
}

test("a publish reaches one queue in an envelope and another one raw", async () => {
  const { aws, sns } = await start();
  const arn = await aws.subscribe("t", "a");
  await aws.subscribe("t", "b", RAW);
  const MessageAttributes = {
    count: { DataType: "Number", StringValue: "5" },
    bytes: { DataType: "Binary", BinaryValue: Uint8Array.of(0, 1, 255) },
  };
  const Message = 'é <&> "+\n';
  const { MessageId } = await sns.publish({
    TopicArn,
    Message,
    Subject: "news",
    MessageAttributes,
    MessageGroupId: "g",
  });
  const [wrapped] = await aws.receive("a");
  expect(wrapped?.MessageAttributes).toBeUndefined();
  expect(JSON.parse(wrapped?.Body ?? "")).toMatchObject({
    Type: "Notification",
    MessageId,
    TopicArn,
    Subject: "news",
    Message,
    UnsubscribeURL: `http://kqueuey.test:9324/?Action=Unsubscribe&SubscriptionArn=${arn}`,
    MessageAttributes: {
      count: { Type: "Number", Value: "5" },
      bytes: { Type: "Binary", Value: "AAH/" },
    },
  });
  const [raw] = await aws.receive("b");
  expect(raw).toMatchObject({
    Body: Message,
    MessageAttributes,
    Attributes: { MessageGroupId: "g" },
  });
  expect(new Set([MessageId, wrapped?.MessageId, raw?.MessageId]).size).toBe(3);
});

test("filters in both scopes select the entries of a batch, and a structured message has its text for queues", async () => {
  const { aws, sns } = await start();
  const FilterPolicy = '{"kind":["x"]}';
  await aws.subscribe("t", "a", { FilterPolicy, ...RAW });
  await aws.subscribe("t", "b", { FilterPolicy, FilterPolicyScope: "MessageBody", ...RAW });
  const MessageAttributes = { kind: { DataType: "String.Array", StringValue: '["w","x"]' } };
  const result = await sns.publishBatch({
    TopicArn,
    PublishBatchRequestEntries: [
      {
        Id: "1",
        Message: '{"default":"one","sqs":1}',
        MessageStructure: "json",
        MessageAttributes,
      },
      {
        Id: "2",
        Message: JSON.stringify({ default: "two", sqs: '{"kind":"x"}' }),
        MessageStructure: "json",
      },
      { Id: "3", Message: "three" },
    ],
  });
  expect(result).toMatchObject({ Successful: [{ Id: "1" }, { Id: "2" }, { Id: "3" }], Failed: [] });
  expect([await aws.bodies("a"), await aws.bodies("b")]).toEqual([["one"], ['{"kind":"x"}']]);
});

test.each(["1", "3"])(
  "a FIFO topic with %s partitions deduplicates, and only FIFO queues show the ids",
  async (Partitions) => {
    const { aws, sns } = await start();
    const Attributes = {
      FifoTopic: "true",
      ContentBasedDeduplication: "true",
      FifoThroughputScope: "MessageGroup",
    };
    const { TopicArn: arn } = await sns.createTopic({
      Name: "t.fifo",
      Attributes: { Partitions, ...Attributes },
    });
    expect(await sns.getTopicAttributes({ TopicArn: arn })).toMatchObject({ Attributes });
    await aws.sqs.createQueue({ QueueName: "c.fifo", Attributes: { FifoQueue: "true" } });
    for (const queue of ["a", "c.fifo"]) await aws.subscribe("t.fifo", queue);
    const input = { TopicArn: arn, Message: "x", MessageGroupId: "g" };
    const { MessageId, SequenceNumber } = await sns.publish(input);
    expect(SequenceNumber).toMatch(/^\d{20}$/);
    expect(await sns.publish(input)).toMatchObject({ MessageId, SequenceNumber });
    const copies = await aws.receive("c.fifo");
    const ids = { MessageGroupId: "g", MessageDeduplicationId: expect.stringMatching(/^\w{64}$/) };
    expect(copies).toMatchObject([{ Attributes: ids }]);
    expect(JSON.parse(copies[0]?.Body ?? "")).toMatchObject({ MessageId, SequenceNumber });
    const [standard] = await aws.receive("a");
    expect(standard?.Body).not.toContain("Signature");
    for (const name of Object.keys(ids)) expect(standard?.Attributes).not.toHaveProperty(name);
  },
);

test("the copy for a missing queue goes to the subscription's dead-letter queue", async () => {
  const { kq, aws, sns } = await start();
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: queueArn("b") });
  const SubscriptionArn = await aws.subscribe("t", "missing", {
    RedrivePolicy,
    RawMessageDelivery: "TRUE",
  });
  await sns.publish({ TopicArn, Message: "x" });
  await kq.until(async () => (await aws.bodies("b")).includes("x"), "10s");
  expect(await sns.getSubscriptionAttributes({ SubscriptionArn })).toMatchObject({
    Attributes: { RedrivePolicy },
  });
  await sns.setSubscriptionAttributes({ SubscriptionArn, AttributeName: "RedrivePolicy" });
  expect((await sns.getSubscriptionAttributes({ SubscriptionArn })).Attributes).toEqual({
    SubscriptionArn,
    TopicArn,
    Owner: "000000000000",
    Protocol: "sqs",
    Endpoint: queueArn("missing"),
    PendingConfirmation: "false",
    ConfirmationWasAuthenticated: "true",
    SubscriptionPrincipal: "arn:aws:iam::000000000000:user/TEST",
    ...RAW,
  });
});

test("permissions are statements after the default one, and removing them restores the default attributes", async () => {
  const { sns } = await start();
  const read = async () => (await sns.getTopicAttributes({ TopicArn })).Attributes ?? {};
  const before = await read();
  expect(before).toEqual({
    TopicArn,
    Owner: "000000000000",
    DisplayName: "",
    Policy: expect.stringContaining("__default_policy_ID"),
    EffectiveDeliveryPolicy: expect.stringContaining("defaultHealthyRetryPolicy"),
    SubscriptionsConfirmed: "0",
    SubscriptionsPending: "0",
    SubscriptionsDeleted: "0",
  });
  const permission = {
    TopicArn,
    Label: "l",
    AWSAccountId: ["123456789012"],
    ActionName: ["Publish"],
  };
  await sns.addPermission(permission);
  await expect(sns.addPermission(permission)).rejects.toThrow("already exists");
  expect(JSON.parse((await read())["Policy"] ?? "")).toMatchObject({
    Statement: [
      { Sid: "__default_statement_ID" },
      {
        Sid: "l",
        Principal: { AWS: "arn:aws:iam::123456789012:root" },
        Action: "SNS:Publish",
        Resource: TopicArn,
      },
    ],
  });
  await sns.removePermission({ TopicArn, Label: "l" });
  expect(await read()).toEqual(before);
});

test("lists have pages of 100, and a deleted topic takes its subscriptions along", async () => {
  const { aws, sns: client } = await start(1);
  for (let at = 0; at < 101; at++) {
    await client.createTopic({ Name: `t${at}` });
    await aws.subscribe("t", `q${at}`);
  }
  await aws.subscribe("t0", "a");
  const sizes: (number | undefined)[] = [];
  for await (const page of paginateListTopics({ client }, {})) sizes.push(page.Topics?.length);
  for await (const page of paginateListSubscriptions({ client }, {}))
    sizes.push(page.Subscriptions?.length);
  for await (const page of paginateListSubscriptionsByTopic({ client }, { TopicArn }))
    sizes.push(page.Subscriptions?.length);
  expect(sizes).toEqual([100, 2, 100, 2, 100, 1]);
  await client.deleteTopic({ TopicArn });
  expect((await client.listSubscriptions({})).Subscriptions).toMatchObject([
    { TopicArn: topicArn("t0") },
  ]);
});

test("the SDK's retry after a lost response and a failover publishes once", async () => {
  const { kq, aws, sns } = await start();
  await aws.subscribe("t", "a", RAW);
  let isLost = false;
  sns.middlewareStack.add(
    (next) => async (args) => {
      const result = await next(args);
      if (isLost) return result;
      isLost = true;
      await kq.killLeader();
      throw Object.assign(new Error("the response was lost"), { code: "ECONNRESET" });
    },
    { step: "deserialize" },
  );
  expect(await sns.publish({ TopicArn, Message: "x" })).toMatchObject({
    $metadata: { attempts: 2 },
  });
  expect(await aws.bodies("a")).toEqual(["x"]);
});
