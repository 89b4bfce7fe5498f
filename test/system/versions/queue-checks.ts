/** Stores queues with one version, and checks that another version keeps them and gives them the current features. */
import type { ClusterClient } from "@kqueuey/client";
import { expect } from "vitest";
import { HttpQueue } from "../harness/http-queue.ts";
import { until } from "../harness/until.ts";

const HOUR_MS = 3_600_000;

/** What a client learned from the earlier release about the two messages of the queue `kept`. */
export interface Kept {
  readonly receiptHandle: string;
  readonly waitingId: string;
}

/** Creates the queues `old`, `old-dead` and `kept`. The last one gets one message in flight and one that waits. */
export async function storeMessages(client: ClusterClient): Promise<Kept> {
  await client.createQueue("old");
  await client.createQueue("old-dead");
  await client.createQueue("kept", { attributes: { visibilityTimeoutMs: HOUR_MS } });
  const queue = client.queue("kept");
  await queue.send("in flight");
  const [held] = await queue.receive({ waitMs: 10_000 });
  const { messageId } = await queue.send("waiting");
  return { receiptHandle: held?.receiptHandle ?? "", waitingId: messageId };
}

/** Expects that the node at `url` honours the receipt handle and the message id from `storeMessages`. */
export async function expectMessagesKept(url: string, kept: Kept): Promise<void> {
  const queue = new HttpQueue(url, "kept");
  expect(await queue.receive()).toMatchObject([{ messageId: kept.waitingId }]);
  expect(await queue.tombstone([kept])).toEqual(["effective"]);
}

/** Creates the queue `scheduled` with a schedule that keeps at most one message in it. */
export async function storeSchedule(client: ClusterClient): Promise<void> {
  await client.createQueue("scheduled");
  const queue = client.queue("scheduled");
  await queue.putSchedule("report", { everyMs: 1_000, overlap: "skip", message: "tick" });
}

/** Expects that the schedule from `storeSchedule` is listed, and that it sends a message for a later tick. */
export async function expectScheduleKept(client: ClusterClient): Promise<void> {
  const queue = client.queue("scheduled");
  expect((await queue.listSchedules()).schedules).toMatchObject([
    { name: "report", everyMs: 1_000, overlap: "skip", isPaused: false },
  ]);
  // The first message may be from before the upgrade. The second one is sent only after the first is acknowledged.
  for (const ordinal of ["first", "second"]) {
    const messages = await queue.receive({ maxMessages: 10, waitMs: 20_000 });
    const texts = messages.map(({ text }) => text);
    expect(texts, `the ${ordinal} receive`).toEqual(["tick"]);
    await queue.tombstone(messages);
  }
}

/** Partitions a queue that has messages, and expects that its new partitions are in data groups. */
export async function expectPartitioning(
  client: ClusterClient,
  queue: string,
  count: number,
): Promise<void> {
  await client.setQueueAttributes(queue, { partitions: count });
  const { partitions = [] } = await client.describeQueue(queue);
  const [old, ...added] = partitions;
  expect(old).toMatchObject({ generation: 0, isDraining: true });
  expect(added.filter((each) => each.raftGroup > 0 && !each.isDraining)).toHaveLength(count);
}

/** Expects that job control, topics and dead letters work between the queue `old` of `storeMessages` and a new one. */
export async function expectCurrentFeatures(client: ClusterClient): Promise<void> {
  await client.createQueue("new");
  await client.createQueue("new-dead");
  expect((await client.describeQueue("new")).raftGroup).toBeGreaterThan(0);
  await expectJobControl(client, "old");
  await expectFanOut(client, ["old", "new"]);
  await expectDeadLetter(client, "old", "new-dead");
  await expectDeadLetter(client, "new", "old-dead");
}

/** Expects that an empty queue delivers by priority and keeps results. */
export async function expectJobControl(client: ClusterClient, name: string): Promise<void> {
  const queue = client.queue(name);
  const plain = await queue.send("plain");
  const { messageId } = await queue.send({
    body: "urgent",
    priority: "high",
    keepResultMs: HOUR_MS,
  });
  await queue.tombstone(await queue.receive({ maxMessages: 1 }));
  expect((await queue.result(messageId)).status).toBe("done");
  expect(await queue.cancel(plain.messageId)).toBe("cancelled");
}

/** Expects that a publish reaches each of these queues. */
export async function expectFanOut(client: ClusterClient, names: readonly string[]): Promise<void> {
  const topic = client.topic("events");
  for (const name of names) await topic.subscribe(name);
  await topic.publish("event");
  for (const queue of names.map((name) => client.queue(name))) {
    const messages = await queue.receive({ maxMessages: 10, waitMs: 20_000 });
    expect(messages.map(({ text }) => text)).toEqual(["event"]);
    await queue.tombstone(messages);
  }
}

/** Expects that a failed message moves from `source` to `target` with its id, and that a redrive returns it. */
async function expectDeadLetter(
  client: ClusterClient,
  source: string,
  target: string,
): Promise<void> {
  await client.setQueueAttributes(source, { deadLetter: { queue: target, maximumReceives: 1 } });
  const queue = client.queue(source);
  const { messageId } = await queue.send("fails");
  await queue.release(await queue.receive({ waitMs: 10_000 }));
  const dead = await until(
    async () => {
      expect(await queue.receive()).toEqual([]);
      return (await client.queue(target).receive({ waitMs: 500 }))[0];
    },
    { what: `a dead letter in queue ${target}` },
  );
  expect([dead.id, dead.text, dead.deadLetterSource]).toEqual([messageId, "fails", source]);
  await dead.release();
  await client.redrive(source);
  const returned = await queue.receive({ maxMessages: 10, waitMs: 20_000 });
  expect(returned.map(({ text }) => text)).toEqual(["fails"]);
  await queue.tombstone(returned);
}
