/** Tests the attributes of FIFO queues: their valid values, how they are returned and which of them can change. */
import { beforeEach, describe, expect, test } from "vitest";
import { errorOutput, SqsCaller } from "../../../../test/sqs/sqs-caller.ts";
import type { CallContext } from "../../../broker/broker.ts";

const VALUE = "com.amazonaws.sqs#InvalidAttributeValue";

let sqs: SqsCaller;

beforeEach(() => {
  sqs = new SqsCaller();
});

async function create(name: string, attributes: Record<string, string>): Promise<unknown> {
  const input = { QueueName: name, Attributes: { FifoQueue: "true", ...attributes } };
  return (await sqs.call("CreateQueue", input)).output;
}

async function attributesOf(name: string): Promise<unknown> {
  const input = { QueueUrl: name, AttributeNames: ["All"] };
  return (await sqs.call("GetQueueAttributes", input)).output["Attributes"];
}

async function set(attributes: Record<string, string>): Promise<unknown> {
  return (await sqs.call("SetQueueAttributes", { QueueUrl: "q.fifo", Attributes: attributes }))
    .output;
}

function caller(): CallContext {
  return { principal: "anonymous", signal: new AbortController().signal };
}

const CREATED = { QueueUrl: expect.stringContaining(".fifo") };

describe("CreateQueue for a FIFO queue", () => {
  test.each([
    {},
    { FifoQueue: "True" },
    { ContentBasedDeduplication: "TRUE" },
    { ContentBasedDeduplication: "false" },
    { DeduplicationScope: "queue" },
    { DeduplicationScope: "messageGroup" },
    { FifoThroughputLimit: "perQueue" },
    { DeduplicationScope: "messageGroup", FifoThroughputLimit: "perMessageGroupId" },
    { VisibilityTimeout: "0" },
  ])("a FIFO queue can be created idempotently with %j", async (attributes) => {
    expect(await create("q.fifo", attributes)).toEqual(CREATED);
    expect(await attributesOf("q.fifo")).toMatchObject({ FifoQueue: "true" });
    expect(await create("q.fifo", attributes)).toEqual(CREATED);
  });

  test("a FIFO queue returns its FIFO attributes, and creating it again with other values fails", async () => {
    await create("q.fifo", { ContentBasedDeduplication: "true" });
    expect(await attributesOf("q.fifo")).toMatchObject({
      FifoQueue: "true",
      ContentBasedDeduplication: "true",
      DeduplicationScope: "queue",
      FifoThroughputLimit: "perQueue",
    });
    expect(await create("q.fifo", {})).toEqual(CREATED);
    expect(await create("q.fifo", { DeduplicationScope: "messageGroup" })).toMatchObject({
      message:
        "A queue already exists with the same name and a different value for attribute DeduplicationScope",
    });
  });

  test.each([
    ["ContentBasedDeduplication", "yes"],
    ["ContentBasedDeduplication", ""],
    ["DeduplicationScope", "Queue"],
    ["FifoThroughputLimit", "none"],
    ["VisibilityTimeout", "-1"],
  ])("creating a FIFO queue with %s=%s fails", async (name, value) => {
    expect(await create("q.fifo", { [name]: value })).toEqual(
      errorOutput(VALUE, `Invalid value for the parameter ${name}.`),
    );
  });

  test("a per-group throughput limit requires the messageGroup deduplication scope", async () => {
    const attributes = { FifoThroughputLimit: "perMessageGroupId" };
    expect(await create("q.fifo", attributes)).toMatchObject({ __type: VALUE });
    const scoped = { ...attributes, DeduplicationScope: "queue" };
    expect(await create("q.fifo", scoped)).toMatchObject({ __type: VALUE });
  });

  test("the .fifo suffix counts towards the 80-character name limit", async () => {
    expect(await create(`${"x".repeat(75)}.fifo`, {})).toEqual(CREATED);
    expect(await create(`${"x".repeat(76)}.fifo`, {})).toMatchObject({
      message: expect.stringContaining("must end with .fifo suffix"),
    });
    expect(await create(".fifo", {})).toMatchObject({
      message: expect.stringContaining("must end with .fifo suffix"),
    });
  });
});

describe("SetQueueAttributes for a FIFO queue", () => {
  test("content-based deduplication can be changed, while a changed deduplication scope is returned but has no effect", async () => {
    await create("q.fifo", {});
    expect(await set({ ContentBasedDeduplication: "True" })).toEqual({});
    expect(await set({ DeduplicationScope: "messageGroup" })).toEqual({});
    expect(await set({ FifoThroughputLimit: "perMessageGroupId" })).toEqual({});
    expect(await attributesOf("q.fifo")).toMatchObject({
      ContentBasedDeduplication: "true",
      DeduplicationScope: "messageGroup",
      FifoThroughputLimit: "perMessageGroupId",
    });
    const { fifo } = (await sqs.node.broker.describeQueue(caller(), "q.fifo")).attributes;
    expect(fifo).toEqual({ deduplicationScope: "queue", contentBasedDeduplication: true });
    expect(await set({ DeduplicationScope: "queue" })).toMatchObject({ __type: VALUE });
  });

  test("a FIFO queue cannot be changed into a standard queue", async () => {
    await create("q.fifo", {});
    expect(await set({ FifoQueue: "false" })).toEqual(
      errorOutput(
        VALUE,
        "Invalid value for the parameter FifoQueue. Reason: Modifying queue type is not supported.",
      ),
    );
    expect(await set({ FifoQueue: "true" })).toEqual({});
  });
});
