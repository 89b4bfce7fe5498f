/** Conformance rows for message move tasks, which redrive dead-lettered messages. */
import assert from "node:assert/strict";
import type { SqsCaller } from "../sqs-caller.ts";
import { ARN, assertRejected, type Behaviour, ok, receive, redriveTo } from "./behaviour.ts";

const SOURCE = { SourceArn: `${ARN}:dead` };

/** Creates a dead-letter queue that holds `count` messages from q. Returns the id of the first. */
async function deadLetter(sqs: SqsCaller, count: number): Promise<unknown> {
  await sqs.createQueue("dead");
  await sqs.createQueue("q", { VisibilityTimeout: "0", RedrivePolicy: redriveTo("dead", 1) });
  for (let i = 0; i < count; i++) await sqs.sendMessage("q", `body ${i}`);
  const [first] = await receive(sqs, "q");
  await receive(sqs, "q");
  return first?.["MessageId"];
}

/** The dead-letter queue's most recent move task. */
async function newest(sqs: SqsCaller): Promise<Readonly<Record<string, unknown>>> {
  const { Results: results } = await ok(sqs, "ListMessageMoveTasks", SOURCE);
  assert.ok(Array.isArray(results) && results.length === 1);
  return Object(results[0]);
}

export const MOVE_TASKS: readonly Behaviour[] = [
  {
    action: "StartMessageMoveTask",
    behaviour: "without a destination",
    service: "each message returns to its original queue, with its receive count reset",
    test: async (sqs) => {
      await deadLetter(sqs, 2);
      await ok(sqs, "StartMessageMoveTask", SOURCE);
      sqs.clock.advance(1_000);
      const selection = { AttributeNames: ["ApproximateReceiveCount", "DeadLetterQueueSourceArn"] };
      const [back, ...others] = await receive(sqs, "q", selection);
      assert.equal(others.length, 1);
      assert.deepEqual(back?.["Attributes"], { ApproximateReceiveCount: "1" });
    },
  },
  {
    action: "StartMessageMoveTask",
    behaviour: "the identity of a moved message",
    service: "a new message with a new id and sent time; its retention period restarts",
    ours: "its retention period restarts, but it keeps its id and sent time, so that it can be traced",
    test: async (sqs) => {
      const id = await deadLetter(sqs, 1);
      await ok(sqs, "StartMessageMoveTask", SOURCE);
      sqs.clock.advance(1_000);
      const [back] = await receive(sqs, "q");
      assert.equal(back?.["MessageId"], id);
    },
  },
  {
    action: "StartMessageMoveTask",
    behaviour: "messages that arrive in the source during the task, or are in flight there",
    service: "may also be moved",
    ours: "the task moves only messages that were in the source when it started, and only while they are available",
    test: async (sqs) => {
      await deadLetter(sqs, 1);
      await ok(sqs, "StartMessageMoveTask", { ...SOURCE, DestinationArn: `${ARN}:q` });
      await sqs.sendMessage("dead", "later");
      sqs.clock.advance(1_000);
      assert.equal((await newest(sqs))["Status"], "COMPLETED");
      assert.equal((await receive(sqs, "dead")).length, 1);
    },
  },
  {
    action: "StartMessageMoveTask",
    behaviour: "no destination, and a message that was sent directly to the dead-letter queue",
    service: "the task fails: `CouldNotDetermineMessageSource`",
    test: async (sqs) => {
      await deadLetter(sqs, 0);
      await sqs.sendMessage("dead", "no source queue");
      await ok(sqs, "StartMessageMoveTask", SOURCE);
      sqs.clock.advance(1_000);
      const { Status: status, FailureReason: reason } = await newest(sqs);
      assert.deepEqual([status, reason], ["FAILED", "CouldNotDetermineMessageSource"]);
    },
  },
  {
    action: "StartMessageMoveTask",
    behaviour: "a source that is not a dead-letter queue; a second task for the same queue",
    service: "`InvalidParameterValue`",
    test: async (sqs) => {
      await deadLetter(sqs, 2);
      const code = "InvalidParameterValue";
      const input = { ...SOURCE, MaxNumberOfMessagesPerSecond: 1 };
      await ok(sqs, "StartMessageMoveTask", input);
      await assertRejected(sqs.call("StartMessageMoveTask", input), code, "already a task running");
      const other = { SourceArn: `${ARN}:q` };
      const part = "Source queue must be configured as a Dead Letter Queue.";
      await assertRejected(sqs.call("StartMessageMoveTask", other), code, part);
    },
  },
  {
    action: "ListMessageMoveTasks",
    behaviour: "the tasks of a queue",
    service: "newest first, at most ten; only a running task has a handle",
    test: async (sqs) => {
      await deadLetter(sqs, 2);
      assert.deepEqual(await ok(sqs, "ListMessageMoveTasks", SOURCE), { Results: [] });
      const input = { ...SOURCE, MaxNumberOfMessagesPerSecond: 1 };
      const { TaskHandle: handle } = await ok(sqs, "StartMessageMoveTask", input);
      const { StartedTimestamp: startedMs, ...task } = await newest(sqs);
      assert.ok(Math.abs(sqs.clock.nowMs() - Number(startedMs)) < 1_000);
      assert.deepEqual(task, {
        TaskHandle: handle,
        Status: "RUNNING",
        ...SOURCE,
        MaxNumberOfMessagesPerSecond: 1,
        ApproximateNumberOfMessagesMoved: 0,
        ApproximateNumberOfMessagesToMove: 2,
      });
      let ended = await newest(sqs);
      for (let second = 0; ended["Status"] === "RUNNING" && second < 60; second++) {
        sqs.clock.advance(1_000);
        ended = await newest(sqs);
      }
      assert.deepEqual([ended["Status"], ended["TaskHandle"]], ["COMPLETED", undefined]);
    },
  },
  {
    action: "ListMessageMoveTasks",
    behaviour: "a task whose destination has been deleted",
    service: "keeps its `DestinationArn`",
    test: async (sqs) => {
      await deadLetter(sqs, 1);
      await sqs.createQueue("other");
      await ok(sqs, "StartMessageMoveTask", { ...SOURCE, DestinationArn: `${ARN}:other` });
      sqs.clock.advance(1_000);
      await ok(sqs, "DeleteQueue", { QueueUrl: "other" });
      assert.equal((await newest(sqs))["DestinationArn"], `${ARN}:other`);
    },
  },
  {
    action: "CancelMessageMoveTask",
    behaviour: "a task whose source has been deleted",
    service: "`ResourceNotFoundException` for the `SourceArn`",
    test: async (sqs) => {
      await deadLetter(sqs, 1);
      const { TaskHandle: handle } = await ok(sqs, "StartMessageMoveTask", SOURCE);
      await ok(sqs, "DeleteQueue", { QueueUrl: "dead" });
      await assertRejected(
        sqs.call("CancelMessageMoveTask", { TaskHandle: handle }),
        "ResourceNotFoundException",
        "The resource that you specified for the SourceArn parameter doesn't exist.",
      );
    },
  },
  {
    action: "CancelMessageMoveTask",
    behaviour: "a running task",
    service: "becomes CANCELLING, then CANCELLED; moved messages stay moved",
    ours: "becomes CANCELLED immediately",
    test: async (sqs) => {
      await deadLetter(sqs, 2);
      const input = { ...SOURCE, MaxNumberOfMessagesPerSecond: 1 };
      const { TaskHandle: handle } = await ok(sqs, "StartMessageMoveTask", input);
      sqs.clock.advance(1_000);
      const output = await ok(sqs, "CancelMessageMoveTask", { TaskHandle: handle });
      assert.deepEqual(output, { ApproximateNumberOfMessagesMoved: 1 });
      assert.equal((await newest(sqs))["Status"], "CANCELLED");
    },
  },
  {
    action: "CancelMessageMoveTask",
    behaviour: "a malformed task handle",
    service: "`InvalidParameterValue`",
    test: async (sqs) =>
      assertRejected(
        sqs.call("CancelMessageMoveTask", { TaskHandle: "x" }),
        "InvalidParameterValue",
        "Value for parameter TaskHandle is invalid.",
      ),
  },
];
