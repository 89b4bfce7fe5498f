/**
 * Tests DeleteMessage, ChangeMessageVisibility and their batch forms with valid, expired, stale and malformed receipt
 * handles.
 */
import { beforeEach, describe, expect, test } from "vitest";
import { errorOutput, QUEUES_URL, SqsCaller } from "../../../../test/sqs/sqs-caller.ts";

const INVALID = "com.amazon.coral.service#InvalidParameterValueException";
const MISSING = "com.amazon.coral.service#MissingRequiredParameterException";
const GARBAGE = errorOutput(
  "com.amazonaws.sqs#ReceiptHandleIsInvalid",
  'The input receipt handle "garbage" is not a valid receipt handle.',
);

let sqs: SqsCaller;
let url: string;

beforeEach(async () => {
  sqs = new SqsCaller();
  url = await sqs.createQueue("q");
  await sqs.sendMessage(url, "a");
});

async function call(action: string, input: Record<string, unknown>): Promise<unknown> {
  const reply = await sqs.call(action, { QueueUrl: url, ...input });
  return reply.text === "" ? "done" : reply.output;
}

async function remove(handle: unknown): Promise<unknown> {
  return call("DeleteMessage", { ReceiptHandle: handle });
}

async function change(handle: unknown, seconds: unknown): Promise<unknown> {
  return call("ChangeMessageVisibility", { ReceiptHandle: handle, VisibilityTimeout: seconds });
}

async function isAvailable(): Promise<boolean> {
  return (await sqs.call("ReceiveMessage", { QueueUrl: url })).text !== "{}";
}

function unavailable(handle: string): string {
  return `Value ${handle} for parameter ReceiptHandle is invalid. Reason: Message does not exist or is not available for visibility timeout change.`;
}

describe("DeleteMessage", () => {
  test("a deleted message is not redelivered, and deleting it again succeeds", async () => {
    const handle = await sqs.receiveHandle(url);
    expect(await remove(handle)).toBe("done");
    expect(await remove(handle)).toBe("done");
    sqs.clock.advance(30_000);
    expect(await isAvailable()).toBe(false);
  });

  test("an expired receipt handle still deletes a message that has not been redelivered", async () => {
    const handle = await sqs.receiveHandle(url);
    sqs.clock.advance(30_000);
    expect(await remove(handle)).toBe("done");
    expect(await isAvailable()).toBe(false);
  });

  test("the receipt handle of an earlier delivery deletes a redelivered message", async () => {
    const stale = await sqs.receiveHandle(url);
    sqs.clock.advance(30_000);
    await sqs.receiveHandle(url);
    expect(await remove(stale)).toBe("done");
    sqs.clock.advance(30_000);
    expect(await isAvailable()).toBe(false);
  });

  test("a malformed handle, another queue's handle and a missing handle are rejected", async () => {
    const reply = await sqs.call("DeleteMessage", { QueueUrl: url, ReceiptHandle: "garbage" });
    expect([reply.status, reply.output]).toEqual([404, GARBAGE]);
    const handle = await sqs.receiveHandle(url);
    const other = await sqs.createQueue("other");
    const foreign = await sqs.call("DeleteMessage", { QueueUrl: other, ReceiptHandle: handle });
    expect(foreign.status).toBe(404);
    const missing = errorOutput(MISSING, "The request must contain the parameter ReceiptHandle.");
    expect(await remove(undefined)).toEqual(missing);
    expect(await remove("")).toEqual(missing);
  });

  test("a very long receipt handle is truncated in the error message", async () => {
    const reply = await sqs.call("DeleteMessage", {
      QueueUrl: url,
      ReceiptHandle: "x".repeat(1_000_000),
    });
    expect(reply.text.length).toBeLessThan(2_000);
  });
});

describe("ChangeMessageVisibility", () => {
  test("a changed visibility timeout counts from the time of the change", async () => {
    const handle = await sqs.receiveHandle(url);
    sqs.clock.advance(29_000);
    expect(await change(handle, 30)).toBe("done");
    sqs.clock.advance(29_999);
    expect(await isAvailable()).toBe(false);
    sqs.clock.advance(1);
    expect(await isAvailable()).toBe(true);
  });

  test("a visibility timeout of zero makes the message available immediately and wakes a long poll", async () => {
    const handle = await sqs.receiveHandle(url);
    const poll = sqs.call("ReceiveMessage", { QueueUrl: url, WaitTimeSeconds: 20 });
    expect(await change(handle, 0)).toBe("done");
    expect((await poll).output["Messages"]).toMatchObject([{ Body: "a" }]);
  });

  test("changing the visibility of an expired, not yet redelivered message hides it again", async () => {
    const handle = await sqs.receiveHandle(url);
    sqs.clock.advance(30_000);
    expect(await change(handle, 30)).toBe("done");
    expect(await isAvailable()).toBe(false);
  });

  test.each([
    [0, "done"],
    [43_200, "done"],
    ["60", "done"],
    [
      -1,
      errorOutput(
        INVALID,
        "Value -1 for parameter VisibilityTimeout is invalid. Reason: VisibilityTimeout must be an integer between 0 and 43200.",
      ),
    ],
    [
      43_201,
      errorOutput(
        INVALID,
        "Value 43201 for parameter VisibilityTimeout is invalid. Reason: VisibilityTimeout must be an integer between 0 and 43200.",
      ),
    ],
    [undefined, errorOutput(MISSING, "The request must contain the parameter VisibilityTimeout.")],
  ])("changing VisibilityTimeout to %j returns %j", async (seconds, expected) => {
    expect(await change(await sqs.receiveHandle(url), seconds)).toEqual(expected);
  });

  test("the twelve-hour visibility limit counts from the receive", async () => {
    const handle = await sqs.receiveHandle(url);
    sqs.clock.advance(1_000);
    expect(await change(handle, 43_199)).toBe("done");
    expect(await change(handle, 43_200)).toEqual(
      errorOutput(
        INVALID,
        "Value 43200 for parameter VisibilityTimeout is invalid. Reason: Total VisibilityTimeout for the message is beyond the limit [43200 seconds]",
      ),
    );
  });

  test("the visibility of a deleted or redelivered message cannot be changed", async () => {
    const stale = await sqs.receiveHandle(url);
    sqs.clock.advance(30_000);
    const handle = await sqs.receiveHandle(url);
    expect(await change(stale, 30)).toEqual(errorOutput(INVALID, unavailable(stale)));
    await remove(handle);
    expect(await change(handle, 30)).toEqual(errorOutput(INVALID, unavailable(handle)));
    expect(await change("garbage", 30)).toEqual(GARBAGE);
  });
});

describe("receipt batches", () => {
  test("DeleteMessageBatch reports failures per entry", async () => {
    const handle = await sqs.receiveHandle(url);
    const Entries = [
      { Id: "good", ReceiptHandle: handle },
      { Id: "again", ReceiptHandle: handle },
      { Id: "bad", ReceiptHandle: "garbage" },
      { Id: "none" },
    ];
    expect(await call("DeleteMessageBatch", { Entries })).toEqual({
      Successful: [{ Id: "good" }, { Id: "again" }],
      Failed: [
        {
          Id: "bad",
          SenderFault: true,
          Code: "ReceiptHandleIsInvalid",
          Message: 'The input receipt handle "garbage" is not a valid receipt handle.',
        },
        {
          Id: "none",
          SenderFault: true,
          Code: "MissingParameter",
          Message: "The request must contain the parameter ReceiptHandle.",
        },
      ],
    });
  });

  test("ChangeMessageVisibilityBatch reports failures per entry", async () => {
    const handle = await sqs.receiveHandle(url);
    const Entries = [
      { Id: "far", ReceiptHandle: handle, VisibilityTimeout: 43_201 },
      { Id: "good", ReceiptHandle: handle, VisibilityTimeout: 0 },
    ];
    expect(await call("ChangeMessageVisibilityBatch", { Entries })).toEqual({
      Successful: [{ Id: "good" }],
      Failed: [
        {
          Id: "far",
          SenderFault: true,
          Code: "InvalidParameterValue",
          Message:
            "Value 43201 for parameter VisibilityTimeout is invalid. Reason: VisibilityTimeout must be an integer between 0 and 43200.",
        },
      ],
    });
    expect(await isAvailable()).toBe(true);
  });

  test.each(["DeleteMessageBatch", "ChangeMessageVisibilityBatch"])(
    "%s rejects empty, oversized and malformed batches",
    async (action) => {
      const entry = (id: string): unknown => ({
        Id: id,
        ReceiptHandle: "garbage",
        VisibilityTimeout: 1,
      });
      const type = async (input: Record<string, unknown>): Promise<unknown> =>
        Object(await call(action, input))["__type"];
      const ids = Array.from({ length: 11 }, (_, at) => `${at}`);
      expect(await call(action, {})).toEqual(
        errorOutput(
          "com.amazonaws.sqs#EmptyBatchRequest",
          `There should be at least one ${action}RequestEntry in the request.`,
        ),
      );
      expect(await type({ Entries: ids.map(entry) })).toBe(
        "com.amazonaws.sqs#TooManyEntriesInBatchRequest",
      );
      expect(await type({ Entries: [entry("a"), entry("a")] })).toBe(
        "com.amazonaws.sqs#BatchEntryIdsNotDistinct",
      );
      expect(await type({ Entries: [entry("a b")] })).toBe("com.amazonaws.sqs#InvalidBatchEntryId");
      expect(await type({ Entries: ["a"] })).toBe(
        "com.amazon.coral.service#SerializationException",
      );
      expect(await type({ QueueUrl: `${QUEUES_URL}/nowhere`, Entries: [{ Id: "a" }] })).toBe(
        "com.amazonaws.sqs#QueueDoesNotExist",
      );
    },
  );
});
