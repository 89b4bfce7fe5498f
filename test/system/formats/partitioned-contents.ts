/** Defines the partitioned queues of the fixtures from feature level 4, and checks that later versions read them. */
import assert from "node:assert/strict";
import type { ClusterClient, Message } from "@kqueuey/client";
import { latestMoveTask, startMoveTask } from "../harness/move-tasks.ts";
import { until } from "../harness/until.ts";
import type { Connection } from "./features/feature.ts";

/** The queues that `populatePartitions` creates. */
export const PARTITIONED_QUEUES: readonly string[] = ["changing.fifo", "spread"];
/** The queue that `changePartitionsInLog` creates. */
export const LOGGED_QUEUE = "logged";

const ATTRIBUTES = { visibilityTimeoutMs: 43_200_000, retentionMs: 1_209_600_000 } as const;
const BODIES = Array.from({ length: 6 }, (_, i) => `item-${i}`);
/** The message groups that were first used before the FIFO queue was partitioned, and after that. */
const GROUPS = { old: ["a", "b"], new: ["c", "d", "e", "f"] } as const;

/**
 * Writes a standard queue with four partitions, deduplication keys and a completed move task, and a FIFO queue whose
 * first partition is still draining. Returns the receipt handle of the standard queue's one message in flight.
 */
export async function populatePartitions({ client, url }: Connection): Promise<string> {
  await client.createQueue("spread", { attributes: { partitions: 4, ...ATTRIBUTES } });
  const spread = client.queue("spread");
  for (const body of BODIES) await spread.send({ body, key: `moved-${body}` });
  await startMoveTask(url, "spread", "dead");
  await until(async () => (await latestMoveTask(url, "spread")).status === "completed", {
    what: "the move task to complete",
  });
  await sendKeyed(client);
  const [held] = await spread.receive({ waitMs: 10_000 });

  const fifo = { deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const;
  await client.createQueue("changing.fifo", { attributes: { fifo, ...ATTRIBUTES } });
  await sendStep(client, GROUPS.old, 0);
  await client.setQueueAttributes("changing.fifo", { partitions: 3 });
  await sendStep(client, GROUPS.new, 0);
  await sendStep(client, [...GROUPS.old, ...GROUPS.new], 1);
  return held?.receiptHandle ?? "";
}

/** Creates, changes and removes partitions. After the last checkpoint, this leaves their commands in the log. */
export async function changePartitionsInLog(client: ClusterClient): Promise<void> {
  await client.createQueue(LOGGED_QUEUE, { attributes: { partitions: 4, ...ATTRIBUTES } });
  await client.setQueueAttributes(LOGGED_QUEUE, { partitions: 2 });
  await until(async () => (await countsOf(client, LOGGED_QUEUE)).length === 2, {
    what: "the empty partitions to be removed",
  });
  await client.queue(LOGGED_QUEUE).send("logged");
}

/** Throws unless the queue of `changePartitionsInLog` has its last partitions and its message. */
export async function checkLoggedPartitions(client: ClusterClient): Promise<void> {
  assert.deepEqual(
    (await countsOf(client, LOGGED_QUEUE)).toSorted((a, b) => a - b),
    [0, 1],
  );
}

/** Throws unless the data of `populatePartitions` is unchanged. `held` is undefined if a restore has ended the lease. */
export async function checkPartitions(
  { client, url }: Connection,
  held: string | undefined,
): Promise<void> {
  const task = await latestMoveTask(url, "spread");
  assert.deepEqual([task.status, task.moved], ["completed", BODIES.length]);
  // These are duplicates only if each key still selects the same partition.
  await sendKeyed(client);
  const { available, inFlight, attributes } = await client.describeQueue("spread");
  const leased = held === undefined ? 0 : 1;
  assert.deepEqual(
    [available, inFlight, attributes.partitions],
    [BODIES.length - leased, leased, 4],
  );
  if (held !== undefined)
    assert.deepEqual(await client.queue("spread").release([held]), [{ outcome: "effective" }]);
  const bodies = (await receiveAll(client, "spread", BODIES.length)).map(({ text }) => text);
  assert.deepEqual(bodies.toSorted(), BODIES.toSorted());
  await checkFifo(client);
}

async function checkFifo(client: ClusterClient): Promise<void> {
  const groups = [...GROUPS.old, ...GROUPS.new];
  const before = await countsOf(client, "changing.fifo");
  assert.deepEqual([before.length, before[0]], [4, 2 * GROUPS.old.length]);
  // The third message of each message group must join the first two, in the old partition or in a new one.
  await sendStep(client, groups, 2);
  assert.deepEqual(
    await countsOf(client, "changing.fifo"),
    before.map((count) => (count / 2) * 3),
  );
  const received = await receiveAll(client, "changing.fifo", 3 * groups.length);
  for (const group of groups) {
    assert.deepEqual(
      received.filter(({ groupId }) => groupId === group).map(({ text }) => text),
      [0, 1, 2].map((step) => `${group}${step}`),
    );
  }
}

async function sendKeyed(client: ClusterClient): Promise<void> {
  for (const body of BODIES) await client.queue("spread").send({ body, key: body });
}

async function sendStep(
  client: ClusterClient,
  groups: readonly string[],
  step: number,
): Promise<void> {
  for (const groupId of groups)
    await client.queue("changing.fifo").send({ body: `${groupId}${step}`, groupId });
}

/** Returns the number of available messages in each partition. */
async function countsOf(client: ClusterClient, queue: string): Promise<number[]> {
  const { partitions = [] } = await client.describeQueue(queue);
  return partitions.map(({ available }) => available);
}

async function receiveAll(client: ClusterClient, queue: string, count: number): Promise<Message[]> {
  const all: Message[] = [];
  while (all.length < count) {
    const some = await client.queue(queue).receive({ maxMessages: 100, waitMs: 20_000 });
    assert.ok(some.length > 0, `queue ${queue} delivered ${all.length} of ${count} messages`);
    all.push(...some);
  }
  return all;
}
