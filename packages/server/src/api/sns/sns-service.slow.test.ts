/** Tests SNS on the wire: the choice of the service, the XML, every kind of rejection, and retries. */
import { errorWithReason, KQueueyError } from "@kqueuey/contract";
import { beforeAll, expect, test } from "vitest";
import { signHeader } from "../../../test/sqs/request-signer.ts";
import { SqsCaller } from "../../../test/sqs/sqs-caller.ts";
import { createAuthenticator } from "../../auth/sigv4/authenticator.ts";
import { snsErrorOf } from "./errors.ts";

const T = "arn:aws:sns:us-east-1:000000000000:t";
const Q = "arn:aws:sqs:us-east-1:000000000000:q";
const UNKNOWN = `${T}:12345678-1234-4234-8234-123456789012`;
const PUBLISH = `Publish&TopicArn=${T}&Message=x`;
const BATCH = `PublishBatch&TopicArn=${T}`;
const SUBSCRIBE = `Subscribe&TopicArn=${T}&Protocol=sqs&Endpoint=${Q}`;
const SET = `SetTopicAttributes&TopicArn=${T}&AttributeName=`;
const PERMIT = `AddPermission&TopicArn=${T}&Label=l&AWSAccountId.member.1=123456789012&ActionName.member.1=`;

const caller = new SqsCaller();
const call = (form: string, headers = {}) =>
  caller.query(`Version=2010-03-31&Action=${form}`, {}, headers);
const set = (key: string, value: string) =>
  `&Attributes.entry.1.key=${key}&Attributes.entry.1.value=${value}`;
const tag = (key: string, at = 1) => `&Tags.member.${at}.Key=${key}&Tags.member.${at}.Value=v`;
const times = (length: number, part: (at: number) => string) =>
  Array.from({ length }, (_, at) => part(at + 1)).join("");

function attribute(name: string, type = "String", at = 1): string {
  const path = `&MessageAttributes.entry.${at}`;
  return `${path}.Name=${name}${path}.Value.DataType=${type}${path}.Value.StringValue=v`;
}

function entry(at: number, message = "x", id = `e${at}`): string {
  const path = `&PublishBatchRequestEntries.member.${at}`;
  return `${path}.Id=${id}${path}.Message=${message}`;
}

async function receiveAll(): Promise<unknown> {
  return (await caller.call("ReceiveMessage", { QueueUrl: "q", MaxNumberOfMessages: 10 })).output[
    "Messages"
  ];
}

beforeAll(async () => {
  await caller.createQueue("q");
  await call("CreateTopic&Name=t");
  await call(`CreateTopic&Name=t.fifo${set("FifoTopic", "True")}`);
  await call(SUBSCRIBE);
});

test.each([
  ["Action=ListTopics", "sns"],
  ["Action=ListQueues&Version=2010-03-31", "queue"],
  ["Action=AddPermission&Version=2010-03-31", "sns"],
  ["Action=AddPermission&Version=2012-11-05", "queue"],
  ["Action=AddPermission&Label=Version=2010-03-31", "queue"],
  ["MessageBody=Action=Publish&Action=SendMessage", "queue"],
])("the request %s gets a response in the namespace of %s", async (form, host) => {
  for (const method of ["GET", "POST"])
    expect((await caller.query(form, { method })).text).toContain(
      `xmlns="http://${host}.amazonaws.com/`,
    );
});

test.each([
  ["ListTopics", "sns", "<ListTopicsResult><Topics/></ListTopicsResult>"],
  ["ListTopics", "sqs", "scoped to correct service: 'sns'"],
  ["ListQueues", "sns", "scoped to correct service: 'sqs'"],
])("%s with a signature for %s gets %s", async (action, service, expected) => {
  const authenticate = createAuthenticator({ secretsOf: () => ["s"], wallMs: () => 0 });
  const date = "19700101T000000Z";
  const headers = { host: "sqs.test:9324", "x-amz-date": date };
  const body = `Action=${action}`;
  const authorization = signHeader(
    { method: "POST", path: "/", query: [], headers, body },
    { accessKeyId: "key", secret: "s", date, service, signedHeaders: Object.keys(headers) },
  );
  const secured = new SqsCaller({ authenticate });
  expect((await secured.query(body, {}, { authorization, ...headers })).text).toContain(expected);
});

test.each([
  ["Topic Name", "CreateTopic&Name=a.b"],
  ["Topic Name", `CreateTopic&Name=${"a".repeat(257)}`],
  ["FifoTopic", "CreateTopic&Name=a.fifo"],
  ["FifoTopic", `CreateTopic&Name=a${set("FifoTopic", "true")}`],
  ["ContentBasedDeduplication", `CreateTopic&Name=a${set("ContentBasedDeduplication", "true")}`],
  ["different attributes", `CreateTopic&Name=t${set("DisplayName", "other")}`],
  ["different tags", `CreateTopic&Name=t${tag("a")}`],
  ["data protection", 'CreateTopic&Name=a&DataProtectionPolicy={"Name":"a"}'],
  ["archives", `${SET}ArchivePolicy&AttributeValue={"MessageRetentionPeriod":1}`],
  ["AttributeName", `${SET}FifoTopic&AttributeValue=true`],
  ["AttributeName", `${SET}__proto__&AttributeValue=a`],
  ["Policy", `${SET}Policy&AttributeValue={}`],
  ["SignatureVersion", `${SET}SignatureVersion&AttributeValue=3`],
  ["MaximumMessageSize", `${SET}MaximumMessageSize&AttributeValue=2e3`],
  ["TopicArn", `DeleteTopic&TopicArn=${Q}`],
  ["SubscriptionArn", `Unsubscribe&SubscriptionArn=${T}`],
  ["NextToken", "ListTopics&NextToken=abcd"],
  ["Duplicated keys", `TagResource&ResourceArn=${T}${tag("a")}${tag("a", 2)}`],
  ["ActionName", `${PERMIT}Fly`],
  ["Token", `ConfirmSubscription&TopicArn=${T}2&Token=a`],
  ["the protocol https", `${SUBSCRIBE}&Protocol=https`],
  ["kqueuey work --post", `${SUBSCRIBE}&Protocol=http`],
  ["kqueuey work --lambda", `${SUBSCRIBE}&Protocol=lambda`],
  ["Endpoint", `${SUBSCRIBE}&Endpoint=http://sqs.test/000000000000/q`],
  ["standard SNS topic", `${SUBSCRIBE}.fifo`],
  ["already exists", `${SUBSCRIBE}${set("RawMessageDelivery", "true")}`],
  ["RawMessageDelivery", `${SUBSCRIBE}${set("RawMessageDelivery", "yes")}`],
  ["FilterPolicy: &quot;a&quot; must be", `${SUBSCRIBE}${set("FilterPolicy", '{"a":1}')}`],
  ["RedrivePolicy", `${SUBSCRIBE}${set("RedrivePolicy", `{"deadLetterTargetArn":"${Q}.fifo"}`)}`],
  ["replaying", `${SUBSCRIBE}${set("ReplayPolicy", '{"PointType":"Timestamp"}')}`],
  ["TopicArn or TargetArn", "Publish&Message=x"],
  ["TargetArn", `Publish&Message=x&TargetArn=${T}/GCM/app`],
  ["PhoneNumber", "Publish&Message=x&PhoneNumber=1"],
  ["Empty message", `${PUBLISH}&Message=`],
  ["Empty message", `${BATCH}${entry(1)}${entry(2, "")}`],
  ["too long", `${PUBLISH}${"x".repeat(262_136)}${attribute("a")}`],
  ["Subject", `${PUBLISH}&Subject=`],
  ["Subject", `${PUBLISH}&Subject=a%0Ab`],
  ["Subject", `${PUBLISH}&Subject=${"s".repeat(101)}`],
  ["default", `${PUBLISH}&MessageStructure=json&Message={"sqs":"a"}`],
  ["MessageDeduplicationId", `${PUBLISH}&MessageDeduplicationId=a`],
  ["MessageGroupId", `${PUBLISH}&TopicArn=${T}.fifo`],
  ["topic has ContentBasedDeduplication", `${PUBLISH}&TopicArn=${T}.fifo&MessageGroupId=g`],
])(
  "invalid request %# stores nothing and gets an InvalidParameter that mentions %s",
  async (word, form) => {
    const { status, text } = await call(form);
    expect(text).toContain("<Code>InvalidParameter</Code><Message>Invalid parameter: ");
    expect(text).toContain(word);
    expect([status, await receiveAll()]).toEqual([400, undefined]);
  },
);

test.each([
  ["InvalidAction", 400, "CreatePlatformApplication"],
  ["ParameterValueInvalid", 400, PUBLISH + attribute("a", "String.")],
  ["ParameterValueInvalid", 400, PUBLISH + attribute("a", "Number")],
  ["ParameterValueInvalid", 400, PUBLISH + attribute("kqueuey.priority")],
  ["ParameterValueInvalid", 400, PUBLISH + times(65, (at) => attribute(`a${at}`, "String", at))],
  ["ValidationError", 400, `${PUBLISH}&MessageAttributes.entry.1.Name=a`],
  ["EmptyBatchRequest", 400, `${BATCH}&PublishBatchRequestEntries=`],
  ["TooManyEntriesInBatchRequest", 400, BATCH + times(11, entry)],
  ["BatchEntryIdsNotDistinct", 400, BATCH + entry(1) + entry(2, "", "e1")],
  ["InvalidBatchEntryId", 400, BATCH + entry(1, "x", "a.b")],
  ["BatchRequestTooLong", 400, BATCH + entry(1, "") + entry(2, "x".repeat(1_048_577))],
  ["BatchRequestTooLong", 400, BATCH + entry(1) + entry(2, "x".repeat(262_144))],
  ["TagLimitExceeded", 400, `TagResource&ResourceArn=${T}${times(51, (at) => tag(`k${at}`, at))}`],
  ["NotFound", 404, `${PUBLISH}&TopicArn=${T}2`],
  ["NotFound", 404, `${SUBSCRIBE}&TopicArn=${T}2`],
  ["NotFound", 404, `ListSubscriptionsByTopic&TopicArn=${T}2`],
  ["NotFound", 404, `GetSubscriptionAttributes&SubscriptionArn=${UNKNOWN}`],
  ["ResourceNotFound", 404, `ListTagsForResource&ResourceArn=${T}2`],
])("rejected request %# gets %s with status %i", async (code, status, form) => {
  expect(await call(form)).toMatchObject({
    status,
    text: expect.stringContaining(`<Code>${code}</Code>`),
  });
});

const limitError = (limit: string) => new KQueueyError("LIMIT_REACHED", "", { details: { limit } });

test.each([
  ["TopicLimitExceeded", 403, limitError("topics")],
  ["SubscriptionLimitExceeded", 403, limitError("subscriptions")],
  ["FilterPolicyLimitExceeded", 403, limitError("filters")],
  ["AuthorizationError", 403, new KQueueyError("ACCESS_DENIED", "")],
  ["Throttling", 400, errorWithReason("backlog-full", "the backlog of t is full")],
  ["InternalError", 500, new TypeError("a bug")],
  ["ServiceUnavailable", 503, new KQueueyError("OUTCOME_UNKNOWN", "")],
])("a broker error becomes %s with status %i", (code, status, error) => {
  expect(snsErrorOf(error)).toMatchObject({ code, status });
});

test.each([
  ["the deletion of a missing topic", `DeleteTopic&TopicArn=${T}2`],
  ["the removal of a missing subscription", `Unsubscribe&SubscriptionArn=${UNKNOWN}`],
  ["the removal of an unknown label", `RemovePermission&TopicArn=${T}&Label=none`],
  ["a name of 256 characters", `CreateTopic&Name=${"a".repeat(256)}`],
  ["a repeated subscription with a default value", SUBSCRIBE + set("RawMessageDelivery", "FALSE")],
])("%s succeeds", async (_what, form) => {
  expect(await call(form)).toMatchObject({ status: 200 });
});

test.each([
  ["the maximum size", `${PUBLISH}${"x".repeat(262_135)}${attribute("a")}`],
  ["a subject of 100 characters", `${PUBLISH}&Subject=${"s".repeat(100)}`],
  ["64 attributes", PUBLISH + times(64, (at) => attribute(`a${at}`, "String. any.", at))],
  [
    "a TargetArn in another region",
    "Publish&Message=x&TargetArn=arn:aws:sns:eu-west-1:123456789012:t",
  ],
])("a message with %s is delivered", async (_what, form) => {
  expect((await call(form)).text).toContain("<MessageId>");
  expect(await receiveAll()).toHaveLength(1);
});

test.each([
  ["Publish", PUBLISH, 1],
  ["PublishBatch", BATCH + times(3, entry), 3],
  ["AddPermission", `${PERMIT}Publish`, 0],
])("a retry of %s at another address has no second effect", async (id, form, copies) => {
  const attempt = (number: number) =>
    call(form, {
      host: `node${number}.test`,
      "amz-sdk-invocation-id": id,
      "amz-sdk-request": `attempt=${number}; max=3`,
      "x-amzn-trace-id": `Root=1-${number}`,
    });
  const { text } = await attempt(1);
  expect(await attempt(2)).toMatchObject({ status: 200, text });
  expect((await receiveAll()) ?? []).toHaveLength(copies);
});

test.each([1_024, 1_048_576])(
  "a MaximumMessageSize of %i limits messages and batches, and is returned only while it is set",
  async (bytes) => {
    const attributes = async () => (await call(`GetTopicAttributes&TopicArn=${T}`)).text;
    const largest = "x".repeat(bytes);
    await call(`${SET}MaximumMessageSize&AttributeValue=${bytes}`);
    expect(await attributes()).toContain(`<key>MaximumMessageSize</key><value>${bytes}</value>`);
    expect((await call(PUBLISH + largest)).text).toContain("Message too long");
    expect((await call(BATCH + entry(1) + entry(2, largest))).text).toContain(
      "BatchRequestTooLong",
    );
    await call(`${PUBLISH}&Message=${largest}`);
    expect(await receiveAll()).toHaveLength(1);
    await call(`${SET}MaximumMessageSize`);
    expect(await attributes()).not.toContain("MaximumMessageSize");
  },
);
