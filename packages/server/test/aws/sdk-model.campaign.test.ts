/**
 * Compares the SQS and SNS APIs with the models of the installed SDKs, so that an addition by AWS fails a test when the
 * SDKs are updated. Implement the addition, or list it here with the reason. `REWRITE=1` then records the new outlines.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { must } from "@kqueuey/base";
import { ERRORS, isErrorCode, KQueueyError } from "@kqueuey/contract";
import { beforeAll, describe, expect, test } from "vitest";
import { AWS_ERRORS } from "../../src/api/aws/aws-error.ts";
import { type Members, stringMap } from "../../src/api/aws/input.ts";
import { SNS_ACTIONS } from "../../src/api/sns/actions/registry.ts";
import { snsErrorOf } from "../../src/api/sns/errors.ts";
import { ACTION_NAMES } from "../../src/api/sqs/actions/registry.ts";
import { sqsErrorOf } from "../../src/api/sqs/broker-errors.ts";
import { SQS_LIMITS } from "../../src/api/sqs/limits.ts";
import { MODELS, ModelCaller, TOPIC_ARN } from "./model-caller.ts";
import { captures, type SdkModel, type Service } from "./sdk-model.ts";

/** The SNS actions for text messages, mobile applications and data protection. */
const UNSUPPORTED = /SMS|PhoneNumber|OriginationNumbers|Platform|Endpoint|DataProtection/;

/** The parameters that have no effect. */
const IGNORED = {
  sqs: [
    // A cluster has one account.
    "GetQueueUrlRequest.QueueOwnerAWSAccountId",
  ],
  sns: [
    // Subscriptions are confirmed at once, so every token is invalid, and the ARN is always returned.
    "ConfirmSubscriptionInput.Token",
    "ConfirmSubscriptionInput.AuthenticateOnUnsubscribe",
    "SubscribeInput.ReturnSubscriptionArn",
  ],
};

/** The names in the lists of SNS attributes that are values, or that report the progress of a replay. */
const NOT_SETTABLE =
  /^(?:Topic|MessageGroup|MessageAttributes|MessageBody|ReplayStatus|Completed|Failed|Pending)$/;

/** Some SDKs retry by the code, and botocore's legacy mode by the code together with the status. All retry these. */
const RETRIED = {
  sqs: ["403 RequestThrottled", "503 ServiceUnavailable"],
  sns: ["400 Throttling", "503 ServiceUnavailable"],
};

const caller = new ModelCaller();

beforeAll(async () => {
  await caller.call("sqs", "CreateQueue");
  await caller.call("sqs", "CreateQueue", {
    QueueName: "q.fifo",
    Attributes: { FifoQueue: "true" },
  });
  await caller.call("sns", "CreateTopic");
  await caller.call("sns", "CreateTopic", { Name: "t.fifo", Attributes: { FifoTopic: "true" } });
});

/** Returns "ok" or the text of the error. */
function outcomeOf(service: Service, action: string, changes: Members): Promise<string> {
  return caller.call(service, action, changes).then(() => "ok", String);
}

/** Lists the names in a model, and the numbers in its documentation. */
function outlineOf(model: SdkModel, supported: readonly string[]): string {
  const lineOf = (subject: string, more: readonly string[] = []): string =>
    [
      subject,
      ...more,
      ...model.listedBy(subject),
      ...captures(model.textOf(subject), /\b(\d+)/g),
    ].join(" ");
  const lines = [...model.operations].flatMap(([action, { input, output, errors }]) => {
    if (!supported.includes(action)) return `${action} is not supported`;
    const structures = [input, output].flatMap((each) => model.reachableFrom(each));
    const members = structures.flatMap((each) =>
      model.membersOf(each).map(({ name }) => lineOf(`${each}.${name}`)),
    );
    return [lineOf(action, errors), ...members];
  });
  const enums = [...model.enums].map((entry) => entry.flat().join(" "));
  return `${[...new Set([...lines, ...enums])].sort().join("\n")}\n`;
}

describe.each([
  ["sqs", ACTION_NAMES, sqsErrorOf],
  ["sns", [...SNS_ACTIONS.keys()], snsErrorOf],
] as const)("the model of %s", (service, actions, errorOf) => {
  const model = MODELS[service];

  test("every action of the SDK is implemented or belongs to an unsupported feature", () => {
    const expected = [...model.operations.keys()].filter((name) => !UNSUPPORTED.test(name));
    expect(actions.toSorted()).toEqual(expected.sort());
  });

  test("every parameter of the SDK is read by its action or ignored on purpose", async () => {
    const own = new ModelCaller();
    const unread: string[] = [];
    for (const action of actions) {
      await own.call(service, service === "sqs" ? "CreateQueue" : "CreateTopic");
      // Some samples, such as receipt handles, are refused once they have been read.
      await Promise.allSettled([own.call(service, action)]);
      const unreadWithText = [...own.unread];
      await Promise.allSettled([
        own.call(service, action, { DataType: "Binary", BinaryValue: "AA==" }),
      ]);
      unread.push(...unreadWithText.filter((member) => own.unread.has(member)));
    }
    expect(unread).toEqual(IGNORED[service]);
  });

  test("every error that the SDK knows has the SDK's status", () => {
    const known = Object.values(AWS_ERRORS).filter(({ code }) => model.statuses.has(code));
    expect(known.length).toBeGreaterThan(10);
    expect(known.filter(({ code, status }) => model.statuses.get(code) !== status)).toEqual([]);
  });

  test("every retryable error of the broker becomes one that the SDKs retry", () => {
    const errors = Object.keys(ERRORS)
      .filter(isErrorCode)
      // The broker never returns this code.
      .filter((code) => ERRORS[code].retryable && code !== "QUEUE_DELETED_RECENTLY")
      .map((code) => errorOf(new KQueueyError(code, "")));
    expect(new Set(errors.map(({ status, code }) => `${status} ${code}`))).toEqual(
      new Set(RETRIED[service]),
    );
  });

  test("the SDK has no member, attribute, error or documented number that has not been reviewed", () => {
    const file = new URL(`../../testdata/aws/${service}-outline.txt`, import.meta.url);
    const outline = outlineOf(model, actions);
    if (process.env["REWRITE"] === "1") writeFileSync(file, outline);
    expect(outline).toBe(readFileSync(file, "utf8"));
  });
});

test("every queue attribute of the SDK can be requested", async () => {
  const request = (AttributeNames: readonly string[]) =>
    outcomeOf("sqs", "GetQueueAttributes", { QueueUrl: "q.fifo", AttributeNames });
  expect(await request(must(MODELS.sqs.enums.get("QueueAttributeName"), "the names"))).toBe("ok");
  expect(await request(["Invented"])).toContain("Unknown Attribute");
});

test.each([
  ["CreateTopic", "Attributes"],
  ["SetTopicAttributes", "AttributeName"],
  ["Subscribe", "Attributes"],
  ["SetSubscriptionAttributes", "AttributeName"],
])("%s knows every attribute that the SDK lists", async (action, member) => {
  const names = MODELS.sns
    .listedBy(`${action}Input.${member}`)
    .filter((name) => !NOT_SETTABLE.test(name));
  const unknown: string[] = [];
  for (const name of [...names, "Invented"]) {
    const outcome = await outcomeOf("sns", action, {
      AttributeName: name,
      Attributes: { [name]: "" },
    });
    if (outcome.includes("is unknown")) unknown.push(name);
  }
  expect(unknown).toEqual(["Invented"]);
});

/** Returns the numbers that a pattern captures in the documentation. */
function documented(service: Service, subject: string, pattern: RegExp): number[] {
  return must(
    pattern.exec(MODELS[service].textOf(subject)) ?? undefined,
    `${pattern} in ${subject}`,
  )
    .slice(1)
    .map(Number);
}

test.each([
  "DelaySeconds",
  "KmsDataKeyReusePeriodSeconds",
  "MaximumMessageSize",
  "MessageRetentionPeriod",
  "ReceiveMessageWaitTimeSeconds",
  "VisibilityTimeout",
])("the queue attribute %s has the SDK's range and default", async (name) => {
  const pattern = new RegExp(
    `${name} – .*?(?:from|between) (\\d+) .*?(?:to|and) (\\d+).*?Default: (\\d+)`,
  );
  const [min = 0, max = 0, usual] = documented("sqs", "CreateQueueRequest.Attributes", pattern);
  await caller.call("sqs", "CreateQueue", {
    QueueName: name,
    Attributes: { KmsMasterKeyId: "key" },
  });
  const output = await caller.call("sqs", "GetQueueAttributes", {
    QueueUrl: name,
    AttributeNames: [name],
  });
  expect(stringMap(output, "Attributes").get(name)).toBe(String(usual));
  const accepted: number[] = [];
  for (const value of [min - 1, min, max, max + 1]) {
    const changes = { QueueUrl: name, Attributes: { [name]: value } };
    if ((await outcomeOf("sqs", "SetQueueAttributes", changes)) === "ok") accepted.push(value);
  }
  expect(accepted).toEqual([min, max]);
});

test("the topic attribute MaximumMessageSize has the SDK's range", async () => {
  const [min = 0, max = 0] = documented(
    "sns",
    "CreateTopicInput.Attributes",
    /MaximumMessageSize – .*?(\d+) to (\d+)/,
  );
  const accepted: number[] = [];
  for (const value of [min - 1, min, max, max + 1]) {
    const changes = { Name: `t${value}`, Attributes: { MaximumMessageSize: value } };
    if ((await outcomeOf("sns", "CreateTopic", changes)) === "ok") accepted.push(value);
  }
  expect(accepted).toEqual([min, max]);
});

const text = (length: number) => "x".repeat(length);
const LENGTH = /(\d+) (?:alphanumeric )?characters/;
const RANGE = /\d to (\d+)/;
const FIFO = { QueueUrl: "q.fifo", TopicArn: `${TOPIC_ARN}.fifo`, MessageGroupId: "g" };

test.each<[Service, string, RegExp, (size: number) => unknown, Members?]>([
  ["sqs", "AddPermissionRequest.Label", LENGTH, text],
  ["sqs", "CreateQueueRequest.QueueName", LENGTH, text],
  ["sqs", "ListDeadLetterSourceQueuesRequest.MaxResults", RANGE, Number],
  ["sqs", "ListMessageMoveTasksRequest.MaxResults", /limit is (\d+)/, Number],
  ["sqs", "ListQueuesRequest.MaxResults", RANGE, Number],
  ["sqs", "ReceiveMessageRequest.MaxNumberOfMessages", RANGE, Number],
  ["sqs", "ReceiveMessageRequest.ReceiveRequestAttemptId", LENGTH, text, FIFO],
  ["sqs", "SendMessageBatchRequestEntry.Id", LENGTH, text],
  ["sqs", "SendMessageRequest.DelaySeconds", RANGE, Number],
  ["sqs", "SendMessageRequest.MessageBody", /(\d+) bytes/, text],
  ["sqs", "SendMessageRequest.MessageDeduplicationId", LENGTH, text, FIFO],
  ["sqs", "SendMessageRequest.MessageGroupId", LENGTH, text],
  ["sns", "CreateTopicInput.Name", LENGTH, text],
  ["sns", "PublishBatchRequestEntry.Id", LENGTH, text],
  ["sns", "PublishInput.Message", /(\d+) bytes/, text],
  ["sns", "PublishInput.MessageDeduplicationId", LENGTH, text, FIFO],
  ["sns", "PublishInput.MessageGroupId", LENGTH, text],
  ["sns", "PublishInput.Subject", LENGTH, text],
])("in %s, %s has the SDK's maximum", async (...[service, subject, pattern, ofSize, others]) => {
  const [action = "", member = ""] = subject.split(/(?:Input|Request|RequestEntry)\./);
  const [max = 0] = documented(service, subject, pattern);
  const outcomeAt = (size: number) =>
    outcomeOf(service, action, { MessageAttributes: {}, ...others, [member]: ofSize(size) });
  expect(await outcomeAt(max + 1)).not.toBe("ok");
  expect(await outcomeAt(max)).toBe("ok");
});

test.each([
  ["sqs", "SendMessageBatch", "batchEntriesMax", /up to (\d+) messages/],
  ["sns", "PublishBatch", "batchEntriesMax", /up to (\d+) messages/],
  ["sqs", "SendMessageBatch", "batchBytesMax", /(\d+) bytes/],
  ["sqs", "ChangeMessageVisibility", "inFlightMax", /(\d+) in flight/],
] as const)("in %s, the documentation of %s agrees with %s", (service, action, limit, pattern) => {
  expect(documented(service, action, pattern)).toEqual([SQS_LIMITS.aws[limit]]);
});
