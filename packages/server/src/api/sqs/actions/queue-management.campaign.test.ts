/** Tests the SQS actions CreateQueue, GetQueueUrl, ListQueues, DeleteQueue and PurgeQueue. */
import { beforeEach, describe, expect, test } from "vitest";
import { errorOutput, QUEUES_URL, SqsCaller } from "../../../../test/sqs/sqs-caller.ts";

const INVALID = "com.amazon.coral.service#InvalidParameterValueException";
const MISSING = "com.amazon.coral.service#MissingRequiredParameterException";
const BAD_NAME =
  "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length";
const NOT_FOUND = errorOutput(
  "com.amazonaws.sqs#QueueDoesNotExist",
  "The specified queue does not exist.",
);

let sqs: SqsCaller;

beforeEach(() => {
  sqs = new SqsCaller();
});

const POLICY = JSON.stringify({
  Statement: { Effect: "Allow", Principal: "*", Action: "sqs:SendMessage", Resource: "*" },
});

describe("CreateQueue", () => {
  test.each(["q", "x".repeat(80), "Az09_-"])("CreateQueue accepts the name %s", async (name) => {
    const reply = await sqs.call("CreateQueue", { QueueName: name });
    expect(reply.output).toEqual({ QueueUrl: `${QUEUES_URL}/${name}` });
  });

  test.each(["x".repeat(81), "a b", "a.b", "ä", "a/b", "orders.fifo"])(
    "CreateQueue rejects the name %s",
    async (name) => {
      const reply = await sqs.call("CreateQueue", { QueueName: name });
      expect(reply.status).toBe(400);
      expect(reply.output).toEqual(errorOutput(INVALID, BAD_NAME));
    },
  );

  test.each([{}, { QueueName: "" }, { QueueName: null }])(
    "CreateQueue with %j fails with a missing QueueName",
    async (input) => {
      const reply = await sqs.call("CreateQueue", input);
      expect(reply.output).toEqual(
        errorOutput(MISSING, "The request must contain the parameter QueueName."),
      );
    },
  );

  test("the name of a FIFO queue must end in .fifo", async () => {
    const fifo = { FifoQueue: "true" };
    const good = await sqs.call("CreateQueue", { QueueName: "a.fifo", Attributes: fifo });
    expect(good.output["QueueUrl"]).toMatch(/a\.fifo$/);
    const bad = await sqs.call("CreateQueue", { QueueName: "a", Attributes: fifo });
    expect(bad.output).toEqual(
      errorOutput(
        INVALID,
        "The name of a FIFO queue can only include alphanumeric characters, hyphens, or underscores, must end with .fifo suffix and be 1 to 80 in length",
      ),
    );
  });

  test.each([
    ["no attributes", {}],
    ["the same attributes", { DelaySeconds: "5", VisibilityTimeout: "60" }],
    ["a subset of its attributes", { DelaySeconds: "5" }],
    ["equivalent values", { DelaySeconds: "05", VisibilityTimeout: 60 }],
    [
      "default values that were never set",
      { SqsManagedSseEnabled: "True", MaximumMessageSize: "1048576" },
    ],
  ])("creating an existing queue with %s returns its URL", async (_what, attributes) => {
    await sqs.createQueue("q", { DelaySeconds: "5", VisibilityTimeout: "60" });
    const reply = await sqs.call("CreateQueue", { QueueName: "q", Attributes: attributes });
    expect(reply.output).toEqual({ QueueUrl: `${QUEUES_URL}/q` });
  });

  test.each([
    [{ DelaySeconds: "6" }, "DelaySeconds"],
    [{ DelaySeconds: "5", MaximumMessageSize: "1024" }, "MaximumMessageSize"],
    [{ Policy: POLICY }, "Policy"],
    [{ SqsManagedSseEnabled: "false" }, "SqsManagedSseEnabled"],
    [
      { RedrivePolicy: '{"deadLetterTargetArn":"arn:aws:sqs:r:1:q","maxReceiveCount":3}' },
      "RedrivePolicy",
    ],
  ])(
    "creating an existing queue with %j fails and names the attribute that differs",
    async (attributes, name) => {
      await sqs.createQueue("q", { DelaySeconds: "5" });
      const reply = await sqs.call("CreateQueue", { QueueName: "q", Attributes: attributes });
      expect(reply.headers["x-amzn-query-error"]).toBe("QueueAlreadyExists;Sender");
      expect(reply.output).toEqual(
        errorOutput(
          "com.amazonaws.sqs#QueueNameExists",
          `A queue already exists with the same name and a different value for attribute ${name}`,
        ),
      );
    },
  );

  test("creating an existing queue ignores changed attributes that the request does not mention", async () => {
    const url = await sqs.createQueue("q", { DelaySeconds: "5" });
    await sqs.call("SetQueueAttributes", { QueueUrl: url, Attributes: { DelaySeconds: "7" } });
    expect((await sqs.call("CreateQueue", { QueueName: "q" })).status).toBe(200);
  });
});

describe("GetQueueUrl", () => {
  test("GetQueueUrl returns the URL of an existing queue", async () => {
    const url = await sqs.createQueue("q");
    const input = { QueueName: "q", QueueOwnerAWSAccountId: "123456789012" };
    expect((await sqs.call("GetQueueUrl", input)).output).toEqual({ QueueUrl: url });
  });

  test.each(["Q", "other", "not a name", "x".repeat(81)])(
    "GetQueueUrl for %s fails with QueueDoesNotExist",
    async (name) => {
      await sqs.createQueue("q");
      const reply = await sqs.call("GetQueueUrl", { QueueName: name });
      expect(reply.output).toEqual(NOT_FOUND);
    },
  );
});

describe("ListQueues", () => {
  test("ListQueues omits QueueUrls when there are no queues", async () => {
    expect((await sqs.call("ListQueues", {})).text).toBe("{}");
  });

  test("ListQueues filters by prefix and sorts by name", async () => {
    for (const name of ["b1", "a2", "a1"]) await sqs.createQueue(name);
    expect((await sqs.call("ListQueues", {})).output).toEqual({
      QueueUrls: ["a1", "a2", "b1"].map((name) => `${QUEUES_URL}/${name}`),
    });
    expect((await sqs.call("ListQueues", { QueueNamePrefix: "a" })).output).toEqual({
      QueueUrls: ["a1", "a2"].map((name) => `${QUEUES_URL}/${name}`),
    });
  });

  test("ListQueues paginates with MaxResults and NextToken", async () => {
    for (const name of ["a", "b", "c", "d"]) await sqs.createQueue(name);
    const first = await sqs.call("ListQueues", { MaxResults: 2 });
    expect(first.output["QueueUrls"]).toEqual([`${QUEUES_URL}/a`, `${QUEUES_URL}/b`]);
    const token = first.output["NextToken"];
    const second = await sqs.call("ListQueues", { MaxResults: 2, NextToken: token });
    expect(second.output).toEqual({ QueueUrls: [`${QUEUES_URL}/c`, `${QUEUES_URL}/d`] });
  });

  test("ListQueues without MaxResults returns at most 1,000 queues and no token", async () => {
    for (let at = 0; at < 1001; at++) await sqs.createQueue(`q${at}`);
    const { output } = await sqs.call("ListQueues", {});
    expect(output["QueueUrls"]).toHaveLength(1000);
    expect(output["NextToken"]).toBeUndefined();
  });

  test.each([
    [0, false],
    [1, true],
    [1000, true],
    [1001, false],
    [-1, false],
  ])(
    "ListQueues accepts only MaxResults from 1 to 1000 (value %i, accepted: %s)",
    async (maxResults, isAccepted) => {
      const reply = await sqs.call("ListQueues", { MaxResults: maxResults });
      expect(reply.output).toEqual(
        isAccepted
          ? {}
          : errorOutput(
              INVALID,
              "Value for parameter MaxResults is invalid. Reason: MaxResults must be an integer between 1 and 1000.",
            ),
      );
    },
  );

  test.each(["*", "YSBi", "////"])("ListQueues rejects the token %s", async (token) => {
    const reply = await sqs.call("ListQueues", { NextToken: token });
    expect(reply.output).toEqual(errorOutput(INVALID, "Invalid or expired next token."));
  });
});

describe("DeleteQueue", () => {
  test("DeleteQueue takes effect immediately, so a second call fails", async () => {
    const url = await sqs.createQueue("q");
    expect((await sqs.call("DeleteQueue", { QueueUrl: url })).status).toBe(200);
    expect((await sqs.call("DeleteQueue", { QueueUrl: url })).output).toEqual(NOT_FOUND);
  });
});

describe("PurgeQueue", () => {
  const again = errorOutput(
    "com.amazonaws.sqs#PurgeQueueInProgress",
    "Only one PurgeQueue operation on q is allowed every 60 seconds.",
  );

  test("PurgeQueue removes every message and is allowed once per 60 seconds", async () => {
    const url = await sqs.createQueue("q");
    await sqs.sendMessage(url, "a");
    expect((await sqs.call("PurgeQueue", { QueueUrl: url })).text).toBe("");
    expect((await sqs.call("ReceiveMessage", { QueueUrl: url })).text).toBe("{}");
    sqs.clock.advance(59_999);
    const tooSoon = await sqs.call("PurgeQueue", { QueueUrl: url });
    expect([tooSoon.status, tooSoon.output]).toEqual([403, again]);
    sqs.clock.advance(1);
    expect((await sqs.call("PurgeQueue", { QueueUrl: url })).status).toBe(200);
  });

  test("the purge interval does not apply to an SDK retry or to a recreated queue", async () => {
    const url = await sqs.createQueue("q");
    const headers = { "amz-sdk-invocation-id": "one" };
    expect((await sqs.call("PurgeQueue", { QueueUrl: url }, headers)).status).toBe(200);
    expect((await sqs.call("PurgeQueue", { QueueUrl: url }, headers)).status).toBe(200);
    await sqs.call("DeleteQueue", { QueueUrl: url });
    await sqs.createQueue("q");
    expect((await sqs.call("PurgeQueue", { QueueUrl: url })).status).toBe(200);
  });

  test("purging a missing queue fails with QueueDoesNotExist every time", async () => {
    for (let round = 0; round < 2; round++) {
      const reply = await sqs.call("PurgeQueue", { QueueUrl: `${QUEUES_URL}/q` });
      expect(reply.output).toEqual(NOT_FOUND);
    }
  });
});
