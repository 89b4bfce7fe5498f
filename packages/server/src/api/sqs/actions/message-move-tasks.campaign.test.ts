/** Tests the SQS actions that start, list and cancel message move tasks. */
import { beforeEach, describe, expect, test } from "vitest";
import { errorOutput, SqsCaller } from "../../../../test/sqs/sqs-caller.ts";

const INVALID = "com.amazon.coral.service#InvalidParameterValueException";
const MISSING = "com.amazon.coral.service#MissingRequiredParameterException";
const RESOURCE = "com.amazonaws.sqs#ResourceNotFoundException";
const ARN = "arn:aws:sqs:us-east-1:000000000000";

let sqs: SqsCaller;

beforeEach(async () => {
  sqs = new SqsCaller();
  await sqs.createQueue("dead");
});

async function createSource(name: string): Promise<void> {
  await sqs.createQueue(name, {
    VisibilityTimeout: "0",
    RedrivePolicy: JSON.stringify({ deadLetterTargetArn: `${ARN}:dead`, maxReceiveCount: 1 }),
  });
}

async function outputOf(action: string, input: Record<string, unknown>): Promise<unknown> {
  return (await sqs.call(action, input)).output;
}

/** Sends `count` messages to q and receives them until they are dead-lettered. */
async function deadLetter(count: number): Promise<void> {
  for (let i = 0; i < count; i++) await sqs.sendMessage("q", `body ${i}`);
  for (let i = 0; i < 2; i++) {
    await outputOf("ReceiveMessage", { QueueUrl: "q", MaxNumberOfMessages: 10 });
  }
}

async function available(queue: string): Promise<unknown> {
  const name = "ApproximateNumberOfMessages";
  const output = await outputOf("GetQueueAttributes", { QueueUrl: queue, AttributeNames: [name] });
  return Object(output).Attributes[name];
}

function handleOf(output: unknown): unknown {
  return JSON.parse(Buffer.from(String(Object(output).TaskHandle), "base64").toString());
}

/** Starts a task that moves one message per second to q. */
async function startSlowly(): Promise<{ startedAt: number; handle: unknown }> {
  const output = await outputOf("StartMessageMoveTask", {
    SourceArn: `${ARN}:dead`,
    DestinationArn: `${ARN}:q`,
    MaxNumberOfMessagesPerSecond: 1,
  });
  return { startedAt: sqs.clock.nowMs(), handle: Object(output).TaskHandle };
}

const BAD_ARN = (member: string): unknown =>
  errorOutput(
    INVALID,
    `You must use this format to specify the ${member}: arn:<partition>:<service>:<region>:<account-id>:<resource-id>`,
  );

const NOT_FOUND = (member: string): unknown =>
  errorOutput(
    RESOURCE,
    `The resource that you specified for the ${member} parameter doesn't exist.`,
  );

describe("StartMessageMoveTask", () => {
  const start = (input: Record<string, unknown>): Promise<unknown> =>
    outputOf("StartMessageMoveTask", { SourceArn: `${ARN}:dead`, ...input });

  test.each([undefined, 1, 500])(
    "a move task accepts a rate of %j messages per second",
    async (n) => {
      await createSource("q");
      const input = { DestinationArn: `${ARN}:q`, MaxNumberOfMessagesPerSecond: n };
      expect(handleOf(await start(input))).toEqual({
        taskId: expect.stringMatching(/^[0-9a-f-]{36}$/),
        sourceArn: `${ARN}:dead`,
      });
    },
  );

  test.each([0, 501, -1])("a move task rejects a rate of %i messages per second", async (n) => {
    expect(await start({ MaxNumberOfMessagesPerSecond: n })).toEqual(
      errorOutput(
        INVALID,
        "Value for parameter MaxNumberOfMessagesPerSecond is invalid. Reason: You must enter a number that's between 1 and 500.",
      ),
    );
  });

  test("SourceArn must be the ARN of an existing dead-letter queue", async () => {
    expect(await start({ SourceArn: null })).toEqual(
      errorOutput(MISSING, "The request must contain the parameter SourceArn."),
    );
    expect(await start({ SourceArn: "dead" })).toEqual(BAD_ARN("SourceArn"));
    expect(await start({ SourceArn: `${ARN}:nowhere` })).toEqual(NOT_FOUND("SourceArn"));
    expect(await start({})).toEqual(
      errorOutput(INVALID, "Source queue must be configured as a Dead Letter Queue."),
    );
  });

  test("DestinationArn must be the ARN of an existing queue other than the source", async () => {
    await createSource("q");
    expect(await start({ DestinationArn: "q" })).toEqual(BAD_ARN("DestinationArn"));
    expect(await start({ DestinationArn: `${ARN}:x` })).toEqual(NOT_FOUND("DestinationArn"));
    expect(await start({ DestinationArn: `${ARN}:dead` })).toEqual(
      errorOutput(INVALID, "Source queue arn and destination queue arn cannot be the same."),
    );
  });

  test("a second move task for a queue can start only after the first has finished", async () => {
    await createSource("q");
    await deadLetter(2);
    await start({ MaxNumberOfMessagesPerSecond: 1 });
    expect(await start({})).toEqual(
      errorOutput(
        INVALID,
        "There is already a task running. Only one active task is allowed for a source queue arn at a given time.",
      ),
    );
    sqs.clock.advance(3_000);
    expect(handleOf(await start({}))).toMatchObject({ sourceArn: `${ARN}:dead` });
  });

  test("a move task returns messages to their original queue, or sends them to the given destination", async () => {
    await createSource("q");
    await deadLetter(3);
    await start({});
    sqs.clock.advance(1_000);
    expect(await available("q")).toBe("3");
    expect(await available("dead")).toBe("0");
    const requested = { QueueUrl: "q", AttributeNames: ["All"], VisibilityTimeout: 600 };
    const got = await outputOf("ReceiveMessage", requested);
    expect(got).toMatchObject({
      Messages: [{ Body: "body 0", Attributes: { ApproximateReceiveCount: "1" } }],
    });
    expect(JSON.stringify(got)).not.toContain("DeadLetterQueueSourceArn");
    await sqs.createQueue("other");
    await sqs.sendMessage("dead", "sent here");
    await start({ DestinationArn: `${ARN}:other` });
    sqs.clock.advance(1_000);
    expect(await available("other")).toBe("1");
  });
});

describe("ListMessageMoveTasks", () => {
  const list = async (input: Record<string, unknown> = {}): Promise<unknown> =>
    Object(await outputOf("ListMessageMoveTasks", { SourceArn: `${ARN}:dead`, ...input })).Results;

  test("a running task is listed with its handle, its progress and its start time in milliseconds", async () => {
    await createSource("q");
    await deadLetter(3);
    const { startedAt, handle } = await startSlowly();
    sqs.clock.advance(1_000);
    expect(await list()).toEqual([
      {
        TaskHandle: handle,
        Status: "RUNNING",
        SourceArn: `${ARN}:dead`,
        DestinationArn: `${ARN}:q`,
        MaxNumberOfMessagesPerSecond: 1,
        ApproximateNumberOfMessagesMoved: 1,
        ApproximateNumberOfMessagesToMove: 3,
        StartedTimestamp: startedAt,
      },
    ]);
    const xml = await sqs.query({ Action: "ListMessageMoveTasks", SourceArn: `${ARN}:dead` });
    expect(xml.text).toContain("<ListMessageMoveTasksResultEntry><TaskHandle>");
  });

  test("at most ten tasks are listed, newest first; finished ones have no handle and failed ones have a reason", async () => {
    await createSource("q");
    for (let i = 0; i < 11; i++) {
      if (i === 10) await sqs.sendMessage("dead", "no source queue");
      await outputOf("StartMessageMoveTask", { SourceArn: `${ARN}:dead` });
      sqs.clock.advance(1_000);
      await list();
    }
    const tasks = await list({ MaxResults: 10 });
    expect(tasks).toHaveLength(10);
    expect(tasks).toMatchObject([
      { Status: "FAILED", FailureReason: "CouldNotDetermineMessageSource" },
      { Status: "COMPLETED" },
      ...Array(8).fill({ Status: "COMPLETED" }),
    ]);
    expect(JSON.stringify(tasks)).not.toContain("TaskHandle");
    expect(await list()).toHaveLength(1);
  });

  test("a move task fails if its destination has been deleted", async () => {
    await createSource("q");
    await deadLetter(1);
    await outputOf("StartMessageMoveTask", { SourceArn: `${ARN}:dead` });
    await outputOf("DeleteQueue", { QueueUrl: "q" });
    sqs.clock.advance(1_000);
    expect(await list()).toMatchObject([
      { Status: "FAILED", FailureReason: "AWS.SimpleQueueService.NonExistentQueue" },
    ]);
  });

  test.each([undefined, 1, 10])(
    "a queue without move tasks lists none (MaxResults %j)",
    async (requested) => {
      const input = { SourceArn: `${ARN}:dead`, MaxResults: requested };
      expect(await outputOf("ListMessageMoveTasks", input)).toEqual({ Results: [] });
    },
  );

  test.each([0, 11])("ListMessageMoveTasks rejects MaxResults %i", async (requested) => {
    const input = { SourceArn: `${ARN}:dead`, MaxResults: requested };
    expect(await outputOf("ListMessageMoveTasks", input)).toEqual(
      errorOutput(
        INVALID,
        "Value for parameter MaxResults is invalid. Reason: You must enter a number that's between 1 and 10.",
      ),
    );
  });

  test("ListMessageMoveTasks requires the ARN of an existing queue", async () => {
    expect(await outputOf("ListMessageMoveTasks", { SourceArn: "x" })).toEqual(
      BAD_ARN("SourceArn"),
    );
    const reply = await sqs.call("ListMessageMoveTasks", { SourceArn: `${ARN}:x` });
    expect([reply.status, reply.output]).toEqual([404, NOT_FOUND("SourceArn")]);
  });
});

describe("CancelMessageMoveTask", () => {
  const handleFor = (value: unknown): string =>
    Buffer.from(JSON.stringify(value)).toString("base64");
  const taskId = "dc16c0b4-c0a2-4a51-8ba4-4a1b4dc9a4b3";
  const sourceArn = `${ARN}:dead`;

  test.each([
    "garbage",
    "*",
    handleFor(7),
    handleFor({ taskId }),
    handleFor({ taskId: "x", sourceArn }),
    handleFor({ taskId, sourceArn: "x" }),
  ])("%s is rejected as a task handle", async (text) => {
    expect(await outputOf("CancelMessageMoveTask", { TaskHandle: text })).toEqual(
      errorOutput(INVALID, "Value for parameter TaskHandle is invalid."),
    );
  });

  test("cancelling stops a running task and reports its progress, and a second cancel fails", async () => {
    await createSource("q");
    await deadLetter(3);
    const { handle: running } = await startSlowly();
    sqs.clock.advance(2_000);
    expect(await outputOf("CancelMessageMoveTask", { TaskHandle: running })).toEqual({
      ApproximateNumberOfMessagesMoved: 2,
    });
    sqs.clock.advance(60_000);
    expect(await available("dead")).toBe("1");
    expect(await outputOf("ListMessageMoveTasks", { SourceArn: sourceArn })).toMatchObject({
      Results: [{ Status: "CANCELLED", ApproximateNumberOfMessagesMoved: 2 }],
    });
    expect(await outputOf("CancelMessageMoveTask", { TaskHandle: running })).toEqual(
      errorOutput(RESOURCE, "Task does not exist."),
    );
  });

  test("cancelling fails for an unknown task, a missing queue or a missing handle", async () => {
    const reply = await sqs.call("CancelMessageMoveTask", {
      TaskHandle: handleFor({ taskId, sourceArn }),
    });
    expect([reply.status, reply.output]).toEqual([
      404,
      errorOutput(RESOURCE, "Task does not exist."),
    ]);
    const gone = handleFor({ taskId, sourceArn: `${ARN}:nowhere` });
    expect(await outputOf("CancelMessageMoveTask", { TaskHandle: gone })).toEqual(
      NOT_FOUND("SourceArn"),
    );
    expect(await outputOf("CancelMessageMoveTask", {})).toEqual(
      errorOutput(MISSING, "The request must contain the parameter TaskHandle."),
    );
  });
});
