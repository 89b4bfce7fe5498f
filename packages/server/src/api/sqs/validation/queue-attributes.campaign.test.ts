/** Tests GetQueueAttributes and SetQueueAttributes: defaults, ranges, policies, encryption and dead-letter settings. */
import { beforeEach, describe, expect, test } from "vitest";
import { errorOutput, QUEUES_URL, SqsCaller } from "../../../../test/sqs/sqs-caller.ts";

const INVALID = "com.amazon.coral.service#InvalidParameterValueException";
const VALUE = "com.amazonaws.sqs#InvalidAttributeValue";
const NAME = "com.amazonaws.sqs#InvalidAttributeName";
const ARN = "arn:aws:sqs:us-east-1:000000000000";

let sqs: SqsCaller;
let url: string;

beforeEach(async () => {
  sqs = new SqsCaller();
  url = await sqs.createQueue("q");
});

async function set(attributes: Record<string, unknown>): Promise<[number, unknown]> {
  const reply = await sqs.call("SetQueueAttributes", { QueueUrl: url, Attributes: attributes });
  return [reply.status, reply.text === "" ? undefined : reply.output];
}

async function get(...names: string[]): Promise<unknown> {
  const reply = await sqs.call("GetQueueAttributes", { QueueUrl: url, AttributeNames: names });
  return reply.output["Attributes"] ?? reply.output;
}

const SUCCESS = [200, undefined];

describe("GetQueueAttributes", () => {
  test("requesting All attributes of a new queue returns exactly the defaults", async () => {
    expect(await get("All")).toEqual({
      ApproximateNumberOfMessages: "0",
      ApproximateNumberOfMessagesDelayed: "0",
      ApproximateNumberOfMessagesNotVisible: "0",
      CreatedTimestamp: "1700000000",
      DelaySeconds: "0",
      LastModifiedTimestamp: "1700000000",
      MaximumMessageSize: "1048576",
      MessageRetentionPeriod: "345600",
      QueueArn: `${ARN}:q`,
      ReceiveMessageWaitTimeSeconds: "0",
      SqsManagedSseEnabled: "true",
      VisibilityTimeout: "30",
    });
  });

  test("only attributes that are both requested and set are returned", async () => {
    expect(await get()).toEqual({});
    expect(await get("QueueArn")).toEqual({ QueueArn: `${ARN}:q` });
    expect(await get("Policy", "FifoQueue")).toEqual({});
  });

  test.each(["Foobar", "visibilityTimeout", "toString", ""])(
    "getting the unknown attribute %j fails",
    async (name) => {
      expect(await get(name)).toEqual(errorOutput(NAME, `Unknown Attribute ${name}.`));
    },
  );

  test("available, in-flight and delayed messages are counted separately", async () => {
    await sqs.sendMessage(url, "a");
    await sqs.sendMessage(url, "b");
    await sqs.call("SendMessage", { QueueUrl: url, MessageBody: "c", DelaySeconds: 9 });
    await sqs.receiveHandle(url);
    expect(
      await get(
        "ApproximateNumberOfMessages",
        "ApproximateNumberOfMessagesNotVisible",
        "ApproximateNumberOfMessagesDelayed",
      ),
    ).toEqual({
      ApproximateNumberOfMessages: "1",
      ApproximateNumberOfMessagesNotVisible: "1",
      ApproximateNumberOfMessagesDelayed: "1",
    });
  });
});

describe("numeric queue attributes", () => {
  test.each([
    ["VisibilityTimeout", 0, 43_200],
    ["DelaySeconds", 0, 900],
    ["MaximumMessageSize", 1_024, 1_048_576],
    ["MessageRetentionPeriod", 60, 1_209_600],
    ["ReceiveMessageWaitTimeSeconds", 0, 20],
    ["KmsDataKeyReusePeriodSeconds", 60, 86_400],
  ])("%s accepts only integers from %i to %i", async (name, min, max) => {
    const wrong = [400, errorOutput(VALUE, `Invalid value for the parameter ${name}.`)];
    if (name.startsWith("Kms")) await set({ KmsMasterKeyId: "k" });
    for (const value of [min, max]) {
      expect(await set({ [name]: String(value) })).toEqual(SUCCESS);
      expect(await get(name)).toEqual({ [name]: String(value) });
    }
    for (const value of [min - 1, max + 1, "", "x", "1.5", " 1", "1e2"]) {
      expect(await set({ [name]: String(value) })).toEqual(wrong);
    }
    expect(await set({ [name]: max })).toEqual(SUCCESS);
  });

  test("setting an attribute changes only that attribute and LastModifiedTimestamp", async () => {
    const before = await get("All");
    sqs.clock.advance(5_000);
    await set({ DelaySeconds: "3" });
    expect(await get("All")).toEqual({
      ...Object(before),
      DelaySeconds: "3",
      LastModifiedTimestamp: "1700000005",
    });
  });

  test("no attribute is set if any value is invalid", async () => {
    expect((await set({ DelaySeconds: "3", VisibilityTimeout: "-1" }))[0]).toBe(400);
    expect(await get("DelaySeconds")).toEqual({ DelaySeconds: "0" });
  });
});

describe("attributes that cannot be set", () => {
  test.each([
    "QueueArn",
    "CreatedTimestamp",
    "ApproximateNumberOfMessages",
    "All",
    "Foobar",
    "FifoQueue",
    "ContentBasedDeduplication",
    "hasOwnProperty",
  ])("setting %s on a standard queue fails as an unknown attribute", async (name) => {
    expect(await set({ [name]: "true" })).toEqual([
      400,
      errorOutput(NAME, `Unknown Attribute ${name}.`),
    ]);
  });

  test.each(["DeduplicationScope", "FifoThroughputLimit"])(
    "%s can be set only on a FIFO queue",
    async (name) => {
      expect(await set({ [name]: "queue" })).toEqual([
        400,
        errorOutput(NAME, `You can specify the ${name} only when FifoQueue is set to true.`),
      ]);
    },
  );

  test("FifoQueue=false on a standard queue is rejected, not ignored", async () => {
    const reply = await sqs.call("CreateQueue", {
      QueueName: "r",
      Attributes: { FifoQueue: "false" },
    });
    expect(reply.output).toEqual(errorOutput(NAME, "Unknown Attribute FifoQueue."));
  });

  test("SetQueueAttributes without attributes fails with a missing parameter", async () => {
    const expected = "The request must contain the parameter Attribute.Name.";
    expect((await set({}))[1]).toMatchObject({ message: expected });
  });
});

describe("policy and encryption attributes", () => {
  const statement = { Effect: "Allow", Principal: "*", Action: "sqs:SendMessage", Resource: "*" };
  const policy = JSON.stringify({ Version: "2012-10-17", Statement: [statement] });

  test("a policy is returned exactly as it was set, and an empty string removes it", async () => {
    expect(await set({ Policy: policy })).toEqual(SUCCESS);
    expect(await get("All")).toMatchObject({ Policy: policy });
    expect(await set({ Policy: "" })).toEqual(SUCCESS);
    expect(await get("Policy")).toEqual({});
  });

  const policyOf = (length: number): string => {
    const text = JSON.stringify({ Id: "", Statement: statement });
    return JSON.stringify({ Id: "x".repeat(length - text.length), Statement: statement });
  };
  const statements = (count: number): string =>
    JSON.stringify({ Statement: Array.from({ length: count }, () => statement) });

  test.each([policyOf(8_192), statements(20)])(
    "a policy at the size or statement limit is accepted",
    async (text) => {
      expect(await set({ Policy: text })).toEqual(SUCCESS);
    },
  );

  test.each([
    "{",
    "[]",
    "7",
    policyOf(8_193),
    JSON.stringify({ Id: "€".repeat(2_731), Statement: statement }),
    statements(21),
    '{"a":1}',
    JSON.stringify({ Statement: [] }),
    JSON.stringify({ Version: "2020-01-01", Statement: statement }),
    JSON.stringify({ Statement: { ...statement, Effect: "Maybe" } }),
    JSON.stringify({ Statement: { ...statement, Action: "s3:PutObject" } }),
    JSON.stringify({ Statement: { ...statement, Principal: undefined } }),
    JSON.stringify({ Statement: { ...statement, NotAction: "sqs:SendMessage" } }),
    JSON.stringify({ Statement: { ...statement, Condition: "x" } }),
  ])("%s is rejected as a policy", async (text) => {
    expect(await set({ Policy: text })).toEqual([
      400,
      errorOutput(VALUE, "Invalid value for the parameter Policy."),
    ]);
  });

  const policyOfAll = (...statements: object[]): string =>
    JSON.stringify({ Statement: statements.map((each) => ({ ...statement, ...each })) });
  const list = (count: number): string[] => Array.from({ length: count }, (_, at) => `sqs:a${at}`);
  const conditions = (count: number): object => ({
    Condition: {
      StringEquals: Object.fromEntries(list(count - 1).map((key) => [key, "x"])),
      Bool: { "aws:SecureTransport": "true" },
    },
  });

  test.each([
    policyOfAll({ Action: list(7) }, { Action: list(7) }),
    policyOfAll({ Principal: { AWS: list(49) } }, { Principal: "*" }),
    policyOfAll(conditions(5), conditions(5)),
  ])("the policy %s is within the count limits and is accepted", async (text) => {
    expect(await set({ Policy: text })).toEqual(SUCCESS);
  });

  test.each([
    ["8 Actions were found, maximum allowed is 7.", policyOfAll({ Action: list(8) })],
    [
      "51 Principals were found, maximum allowed is 50.",
      policyOfAll({ Principal: { AWS: list(50) } }, { Principal: { Service: "s3.amazonaws.com" } }),
    ],
    ["11 Conditions were found, maximum allowed is 10.", policyOfAll(conditions(6), conditions(5))],
  ])('a policy over a count limit fails with "%s"', async (message, text) => {
    expect(await set({ Policy: text })).toEqual([
      403,
      errorOutput("com.amazonaws.sqs#OverLimit", message),
    ]);
  });

  test("setting a KMS key disables SqsManagedSseEnabled, and removing the key does not enable it again", async () => {
    expect(await set({ KmsMasterKeyId: "alias/k" })).toEqual(SUCCESS);
    const names = ["KmsMasterKeyId", "SqsManagedSseEnabled"];
    expect(await get(...names)).toEqual({
      KmsMasterKeyId: "alias/k",
      SqsManagedSseEnabled: "false",
    });
    await set({ KmsMasterKeyId: "" });
    expect(await get(...names)).toEqual({ SqsManagedSseEnabled: "false" });
  });

  test("enabling both encryption types at once is rejected", async () => {
    expect(await set({ KmsMasterKeyId: "k", SqsManagedSseEnabled: "true" })).toEqual([
      400,
      errorOutput(
        NAME,
        "You can use one type of server-side encryption (SSE) at one time. You can either enable KMS SSE or SQS SSE.",
      ),
    ]);
  });

  test.each([
    ["False", SUCCESS],
    ["true", SUCCESS],
    ["yes", [400, errorOutput(VALUE, "Invalid value for the parameter SqsManagedSseEnabled.")]],
  ])("setting SqsManagedSseEnabled to %s returns %j", async (value, expected) => {
    expect(await set({ SqsManagedSseEnabled: value })).toEqual(expected);
  });
});

describe("RedrivePolicy", () => {
  function policyOf(target: string, count: unknown): string {
    return JSON.stringify({ deadLetterTargetArn: `${ARN}:${target}`, maxReceiveCount: count });
  }

  beforeEach(async () => {
    await sqs.createQueue("dead");
  });

  test.each([1, 1000, "1", "1000"])(
    "maxReceiveCount %j is accepted and returned as a number",
    async (n) => {
      expect(await set({ RedrivePolicy: policyOf("dead", n) })).toEqual(SUCCESS);
      expect(await get("RedrivePolicy")).toEqual({
        RedrivePolicy: `{"deadLetterTargetArn":"${ARN}:dead","maxReceiveCount":${n}}`,
      });
    },
  );

  test.each([0, 1001, "0", "1001", -1, 1.5, "x", true])(
    "maxReceiveCount %j is rejected",
    async (n) => {
      const text = policyOf("dead", n);
      expect(await set({ RedrivePolicy: text })).toEqual([
        400,
        errorOutput(
          INVALID,
          `Value ${text} for parameter RedrivePolicy is invalid. Reason: Invalid value for maxReceiveCount: ${n}, valid values are from 1 to 1000 both inclusive.`,
        ),
      ]);
    },
  );

  test.each([
    ["{", "Redrive policy is not a valid JSON map."],
    ["[]", "Redrive policy is not a valid JSON map."],
    [
      '{"maxReceiveCount":1}',
      "Redrive policy does not contain mandatory attribute: deadLetterTargetArn.",
    ],
    [
      '{"deadLetterTargetArn":"dead"}',
      "Redrive policy does not contain mandatory attribute: maxReceiveCount.",
    ],
    [
      '{"deadLetterTargetArn":"dead","maxReceiveCount":1}',
      "Invalid value for deadLetterTargetArn.",
    ],
    ['{"deadLetterTargetArn":7,"maxReceiveCount":1}', "Invalid value for deadLetterTargetArn."],
    ['{"a":1}', "Only following attributes are supported: [deadLetterTargetArn, maxReceiveCount]."],
  ])('the RedrivePolicy %s is rejected with "%s"', async (text, reason) => {
    expect(await set({ RedrivePolicy: text })).toEqual([
      400,
      errorOutput(
        INVALID,
        `Value ${text} for parameter RedrivePolicy is invalid. Reason: ${reason}`,
      ),
    ]);
  });

  test("the dead-letter target must exist, also in CreateQueue, unless it is the queue itself", async () => {
    const text = policyOf("nowhere", 3);
    const expected = errorOutput(
      INVALID,
      `Value ${text} for parameter RedrivePolicy is invalid. Reason: Dead letter target does not exist.`,
    );
    expect(await set({ RedrivePolicy: text })).toEqual([400, expected]);
    const created = await sqs.call("CreateQueue", {
      QueueName: "r",
      Attributes: { RedrivePolicy: text },
    });
    expect(created.output).toEqual(expected);
    expect(await set({ RedrivePolicy: policyOf("q", 3) })).toEqual(SUCCESS);
    const own = { QueueName: "own", Attributes: { RedrivePolicy: policyOf("own", 3) } };
    expect((await sqs.call("CreateQueue", own)).status).toBe(200);
  });

  test("the dead-letter target must have the same queue type as the source", async () => {
    const text = policyOf("dead.fifo", 3);
    expect(await set({ RedrivePolicy: text })).toEqual([
      400,
      errorOutput(
        INVALID,
        `Value ${text} for parameter RedrivePolicy is invalid. Reason: Dead-letter queue must be same type of queue as the source..`,
      ),
    ]);
  });

  test("an oversized redrive policy is rejected without being parsed", async () => {
    const text = `{"a":${"[".repeat(1_000_000)}`;
    expect(await set({ RedrivePolicy: text })).toMatchObject([400, { __type: INVALID }]);
    expect(await set({ RedriveAllowPolicy: text })).toMatchObject([400, { __type: VALUE }]);
  });

  test("an empty string removes the RedrivePolicy", async () => {
    await set({ RedrivePolicy: policyOf("dead", 3) });
    expect(await set({ RedrivePolicy: "" })).toEqual(SUCCESS);
    expect(await get("RedrivePolicy")).toEqual({});
  });

  test("a message is dead-lettered after its last receive and reports its source queue", async () => {
    await set({ RedrivePolicy: policyOf("dead", 1), VisibilityTimeout: "0" });
    await sqs.sendMessage(url, "a");
    await sqs.receiveHandle(url);
    expect((await sqs.call("ReceiveMessage", { QueueUrl: url })).text).toBe("{}");
    const dead = await sqs.call("ReceiveMessage", {
      QueueUrl: `${QUEUES_URL}/dead`,
      AttributeNames: ["All"],
    });
    expect(dead.output["Messages"]).toMatchObject([
      { Body: "a", Attributes: { DeadLetterQueueSourceArn: `${ARN}:q` } },
    ]);
  });

  test.each([
    ['{"redrivePermission":"denyAll"}', false],
    ['{"redrivePermission":"allowAll"}', true],
    [`{"redrivePermission":"byQueue","sourceQueueArns":["${ARN}:q"]}`, true],
    [`{"redrivePermission":"byQueue","sourceQueueArns":["${ARN}:r"]}`, false],
  ])(
    "the target's RedriveAllowPolicy decides whether a queue may dead-letter to it (policy %s, accepted: %s)",
    async (allow, isAccepted) => {
      const target = `${QUEUES_URL}/dead`;
      const attributes = { RedriveAllowPolicy: allow };
      await sqs.call("SetQueueAttributes", { QueueUrl: target, Attributes: attributes });
      expect((await set({ RedrivePolicy: policyOf("dead", 3) }))[0]).toBe(isAccepted ? 200 : 400);
    },
  );

  test.each([
    "{",
    "{}",
    '{"redrivePermission":"some"}',
    '{"redrivePermission":"byQueue","sourceQueueArns":["q"]}',
    '{"redrivePermission":"denyAll","more":1}',
  ])("the malformed RedriveAllowPolicy %s is rejected", async (text) => {
    const [status, output] = await set({ RedriveAllowPolicy: text });
    expect([status, output]).toMatchObject([400, { __type: VALUE }]);
  });

  test.each([
    '{"redrivePermission":"byQueue"}',
    '{"redrivePermission":"byQueue","sourceQueueArns":[]}',
    `{"redrivePermission":"denyAll","sourceQueueArns":["${ARN}:q"]}`,
    JSON.stringify({
      redrivePermission: "byQueue",
      sourceQueueArns: Array.from({ length: 11 }, (_, at) => `${ARN}:q${at}`),
    }),
  ])("the inconsistent RedriveAllowPolicy %s is rejected", async (text) => {
    const [status, output] = await set({ RedriveAllowPolicy: text });
    expect([status, output]).toMatchObject([400, { __type: INVALID }]);
  });
});

test("a missing queue is reported before an invalid attribute", async () => {
  const reply = await sqs.call("SetQueueAttributes", {
    QueueUrl: `${QUEUES_URL}/nowhere`,
    Attributes: { Foobar: "1" },
  });
  expect(reply.output["__type"]).toBe("com.amazonaws.sqs#QueueDoesNotExist");
});
