/** Tests that SQS and SNS return ARNs as their clients wrote them. */
import { beforeAll, expect, test } from "vitest";
import { SqsCaller } from "../../../test/sqs/sqs-caller.ts";
import { arnAsWritten } from "./written-arns.ts";

const OWN = "arn:aws:sqs:us-east-1:000000000000:";
const IRELAND = "arn:aws:sqs:eu-west-1:123456789012:";
const CHINA = "arn:aws-cn:sqs:cn-north-1:210987654321:";
const TOPIC = "arn:aws:sns:ap-south-1:111111111111:news";

const caller = new SqsCaller();
const sns = async (form: string) => (await caller.query(`Action=${form}`)).text;
const redrive = (prefix: string) => ({
  RedrivePolicy: JSON.stringify({ deadLetterTargetArn: `${prefix}dead`, maxReceiveCount: 4 }),
});

beforeAll(async () => {
  await caller.createQueue("dead");
  await caller.call("CreateQueue", { QueueName: "mail", Attributes: redrive(OWN) });
  await sns("CreateTopic&Name=news");
});

test.each([
  ["CreateQueue", "new"],
  ["SetQueueAttributes", "mail"],
])("a queue shows the dead-letter ARN of the last %s", async (action, QueueUrl) => {
  for (const Attributes of [IRELAND, CHINA, OWN].map(redrive)) {
    const changed = await caller.call(action, { QueueName: QueueUrl, QueueUrl, Attributes });
    expect(changed.status).toBe(200);
    const { output } = await caller.call("GetQueueAttributes", {
      QueueUrl,
      AttributeNames: ["All"],
    });
    expect(output).toMatchObject({ Attributes });
  }
});

test("a move task is listed in the region and account of the request", async () => {
  const task = { SourceArn: `${CHINA}dead`, DestinationArn: `${CHINA}mail` };
  await caller.call("StartMessageMoveTask", task);
  expect((await caller.call("ListMessageMoveTasks", task)).output).toMatchObject({
    Results: [task],
  });
});

test("a subscription keeps its written ARNs when Subscribe is repeated with others", async () => {
  const policy = (prefix: string) => `{"deadLetterTargetArn":"${prefix}dead"}`;
  const subscribe = async (prefix: string) => {
    const attribute = `Attributes.entry.1.key=RedrivePolicy&Attributes.entry.1.value=${policy(prefix)}`;
    const text = await sns(
      `Subscribe&TopicArn=${TOPIC}&Protocol=sqs&Endpoint=${prefix}new&${attribute}`,
    );
    return /<SubscriptionArn>(.+?)</.exec(text)?.[1];
  };
  const arn = await subscribe(IRELAND);
  expect(arn).toContain(`${TOPIC}:`);
  expect(await subscribe(CHINA)).toBe(arn);
  const get = `GetSubscriptionAttributes&SubscriptionArn=${arn}`;
  for (const form of [get, "ListSubscriptions", `ListSubscriptionsByTopic&TopicArn=${TOPIC}`]) {
    for (const written of [arn, TOPIC, `${IRELAND}new`])
      expect(await sns(form)).toContain(`>${written}<`);
  }
  expect(await sns(get)).toContain(`${IRELAND}dead`);
  await sns(
    `SetSubscriptionAttributes&SubscriptionArn=${arn}&AttributeName=RedrivePolicy&AttributeValue=${policy(CHINA)}`,
  );
  expect(await sns(get)).toContain(`${CHINA}dead`);
});

test("the attributes of a topic and the envelope of a message have the ARN of the request", async () => {
  expect(await sns(`GetTopicAttributes&TopicArn=${TOPIC}`)).toContain(`>${TOPIC}<`);
  await sns(`Subscribe&TopicArn=${TOPIC}&Protocol=sqs&Endpoint=${OWN}mail`);
  await sns(`Publish&TopicArn=${TOPIC}&Message=x`);
  expect((await caller.call("ReceiveMessage", { QueueUrl: "mail" })).output).toMatchObject({
    Messages: [{ Body: expect.stringContaining(`"${TOPIC}"`) }],
  });
});

test.each([
  ["names another queue", `${IRELAND}undead`],
  ["has a region of 65 characters", `arn:aws:sqs:${"r".repeat(65)}:1:dead`],
  ["has a control character", "arn:aws:sqs:\u0000:1:dead"],
])("a written ARN that %s is replaced by the cluster's own", (_what, written) => {
  expect(arnAsWritten(written, `${OWN}dead`)).toBe(`${OWN}dead`);
});
