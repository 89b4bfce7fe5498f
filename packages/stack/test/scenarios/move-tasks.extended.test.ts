/** Tests that a message move task survives failovers and restarts without losing or duplicating messages. */
import {
  CancelMessageMoveTaskCommand,
  CreateQueueCommand,
  DeleteMessageBatchCommand,
  GetQueueAttributesCommand,
  ListMessageMoveTasksCommand,
  type ListMessageMoveTasksResultEntry,
  ReceiveMessageCommand,
  SendMessageBatchCommand,
  type SQSClient,
  StartMessageMoveTaskCommand,
} from "@aws-sdk/client-sqs";
import { expect, test } from "vitest";
import { runScenario, type Scenario } from "./scenario.ts";

const ARN = "arn:aws:sqs:us-east-1:000000000000";
const BATCH = 10;
const BATCHES_AT_ONCE = 8;

/** Runs `call` for each index below `count`, with limited concurrency. */
async function forEachConcurrently(
  count: number,
  call: (i: number) => Promise<void>,
): Promise<void> {
  let next = 0;
  const run = async (): Promise<void> => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: BATCHES_AT_ONCE }, run));
}

async function createQueues(client: SQSClient): Promise<void> {
  await client.send(new CreateQueueCommand({ QueueName: "dead" }));
  const policy = { deadLetterTargetArn: `${ARN}:dead`, maxReceiveCount: 1 };
  const attributes = { VisibilityTimeout: "0", RedrivePolicy: JSON.stringify(policy) };
  await client.send(new CreateQueueCommand({ QueueName: "q", Attributes: attributes }));
}

/** Sends `count` messages and receives them until all have moved to the dead-letter queue. */
async function fillDeadLetterQueue(
  scenario: Scenario,
  client: SQSClient,
  count: number,
): Promise<void> {
  await forEachConcurrently(count / BATCH, async (batch) => {
    const entries = Array.from({ length: BATCH }, (_, i) => {
      return { Id: `${i}`, MessageBody: `body ${batch * BATCH + i}` };
    });
    await client.send(new SendMessageBatchCommand({ QueueUrl: "q", Entries: entries }));
  });
  await scenario.until("all messages to be dead-lettered", async () => {
    await forEachConcurrently(BATCHES_AT_ONCE, async () => {
      await client.send(new ReceiveMessageCommand({ QueueUrl: "q", MaxNumberOfMessages: BATCH }));
    });
    return (await available(client, "dead")) === count;
  });
}

async function available(client: SQSClient, queue: string): Promise<number> {
  const input = { QueueUrl: queue, AttributeNames: ["ApproximateNumberOfMessages" as const] };
  const { Attributes: attributes } = await client.send(new GetQueueAttributesCommand(input));
  return Number(attributes?.ApproximateNumberOfMessages);
}

async function newestTask(client: SQSClient): Promise<ListMessageMoveTasksResultEntry> {
  const input = new ListMessageMoveTasksCommand({ SourceArn: `${ARN}:dead` });
  const { Results: results } = await client.send(input);
  return results?.[0] ?? {};
}

/** Receives and deletes all messages of a queue, and returns their bodies. */
async function drain(
  scenario: Scenario,
  client: SQSClient,
  queue: string,
  count: number,
): Promise<string[]> {
  const bodies: string[] = [];
  await scenario.until("the queue to be empty", async () => {
    const input = { QueueUrl: queue, MaxNumberOfMessages: BATCH, VisibilityTimeout: 600 };
    const before = bodies.length;
    await forEachConcurrently(BATCHES_AT_ONCE, async () => {
      const { Messages: messages = [] } = await client.send(new ReceiveMessageCommand(input));
      if (messages.length === 0) return;
      bodies.push(...messages.map(({ Body: body }) => body ?? ""));
      const entries = messages.map(({ ReceiptHandle: handle }, i) => {
        return { Id: `${i}`, ReceiptHandle: handle };
      });
      await client.send(new DeleteMessageBatchCommand({ QueueUrl: queue, Entries: entries }));
    });
    return bodies.length === before && before >= count;
  });
  return bodies;
}

test("a move task redrives 2,000 dead letters exactly once although the leader is killed midway", () =>
  runScenario(async (scenario) => {
    const count = 2_000;
    const filler = scenario.sdk(1);
    await createQueues(filler);
    await fillDeadLetterQueue(scenario, filler, count);
    // The leader of the source queue's group runs the task.
    const leader = await scenario.leaderOf("dead");
    const client = scenario.sdk(scenario.otherThan(leader));

    await client.send(
      new StartMessageMoveTaskCommand({
        SourceArn: `${ARN}:dead`,
        MaxNumberOfMessagesPerSecond: 200,
      }),
    );
    const running = await scenario.until("a tenth of the messages to be moved", async () => {
      const task = await newestTask(client);
      return (task.ApproximateNumberOfMessagesMoved ?? 0) >= 200 && task;
    });
    expect(running).toMatchObject({ Status: "RUNNING", ApproximateNumberOfMessagesToMove: count });
    scenario.sim.crash(leader, "process");

    const ended = await scenario.until("the task to finish", async () => {
      const task = await newestTask(client);
      return task.Status !== "RUNNING" && task;
    });
    expect(ended).toMatchObject({
      Status: "COMPLETED",
      ApproximateNumberOfMessagesMoved: count,
      StartedTimestamp: running.StartedTimestamp,
    });
    expect(ended.TaskHandle).toBeUndefined();
    expect(await available(client, "dead")).toBe(0);
    const bodies = await drain(scenario, client, "q", count);
    expect(bodies).toHaveLength(count);
    expect(new Set(bodies).size).toBe(count);
    expect(await available(client, "dead")).toBe(0);
  }));

test("a move task survives a restart of all nodes and can be cancelled through any node", () =>
  runScenario(async (scenario) => {
    const client = scenario.sdk(1);
    const count = 200;
    await createQueues(client);
    await fillDeadLetterQueue(scenario, client, count);
    const { TaskHandle: handle } = await client.send(
      new StartMessageMoveTaskCommand({
        SourceArn: `${ARN}:dead`,
        MaxNumberOfMessagesPerSecond: 1,
      }),
    );
    for (const id of scenario.sim.ids) scenario.sim.crash(id, "process");
    scenario.sim.startAll();
    await scenario.untilHealthy();

    const other = scenario.sdk(2);
    const moved = await scenario.until("the task to be cancelled", async () => {
      const response = await other.send(new CancelMessageMoveTaskCommand({ TaskHandle: handle }));
      return response.ApproximateNumberOfMessagesMoved;
    });
    const task = await newestTask(client);
    expect(task).toMatchObject({ Status: "CANCELLED", ApproximateNumberOfMessagesMoved: moved });
    expect(await available(client, "dead")).toBe(count - moved);
  }));
