/** Tests that a message keeps its cost on every path into a queue, and that the queue's rate charges that cost. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { ClusterClient, Message, NewQueueAttributes, QueueHandle } from "../index.ts";
import { type InProcessCluster, startTestCluster } from "../testing/index.ts";

const COST = 12_000;
const MESSAGE = { body: "job", groupId: "acme", cost: COST };

/** `target` has a rate in costs. `source` is an empty queue of the same type, which allows one attempt. */
interface Queues {
  readonly target: QueueHandle;
  readonly source: QueueHandle;
  /** Returns an unused name for a queue or topic of that type. */
  nameOf(kind: string): string;
}

let kq: InProcessCluster;
let client: ClusterClient;
let count = 0;

beforeAll(async () => {
  kq = await startTestCluster();
  client = kq.client();
});
afterAll(() => kq.stop());

async function receiveOne(queue: QueueHandle): Promise<Message> {
  const [message] = await queue.receive({ maxMessages: 1, waitMs: 5_000 });
  if (message === undefined) throw new Error(`queue ${queue.name} has no message`);
  return message;
}

async function followUp({ source }: Queues, queue: string, more = {}): Promise<void> {
  await source.send({ body: "first", groupId: "g" });
  const { receiptHandle } = await receiveOne(source);
  await source.complete(receiptHandle, { send: [{ queue, message: { ...MESSAGE, ...more } }] });
}

/** Creates a topic to which the target and another queue subscribe. */
async function topicOf({ target, nameOf }: Queues): Promise<string> {
  const [topic, other] = [nameOf("topic"), nameOf("other")];
  await client.createTopic(topic);
  await client.createQueue(other);
  for (const queue of [other, target.name]) await client.topic(topic).subscribe(queue);
  return topic;
}

async function deadLetter({ source }: Queues): Promise<void> {
  await source.send(MESSAGE);
  await (await receiveOne(source)).release();
  await source.receive({ waitMs: 0 });
}

type Path = (queues: Queues) => Promise<unknown>;

/** Each path leaves one message with the cost in the target. */
const PATHS: Readonly<Record<string, Path>> = {
  "a send": ({ target }) => target.send(MESSAGE),
  "a keyed send": ({ target }) => target.send({ ...MESSAGE, key: "k" }),
  "a batch": ({ target }) => target.sendBatch([MESSAGE]),
  "a send with other options": ({ target }) =>
    target.send({ ...MESSAGE, ttlMs: 3_600_000, keepResultMs: 1_000 }),
  "a follow-up message": (queues) => followUp(queues, queues.target.name),
  "a keyed follow-up message": (queues) => followUp(queues, queues.target.name, { key: "k" }),
  "the follow-up messages of a worker's joint completion": async ({ source, target }) => {
    await source.sendBatch(["a", "b"].map((body) => ({ body, groupId: body })));
    const worker = source.work(({ text }, context) => {
      if (text === "a") context.send(target, MESSAGE);
      if (text === "b") context.send(source, { body: "c", groupId: "c" });
    });
    await kq.until(async () => (await client.describeQueue(target.name)).available > 0);
    await worker.stop();
  },
  "a publish": async (queues) =>
    client.topic(await topicOf(queues)).publish({ ...MESSAGE, key: "k" }),
  "a follow-up message for a topic": async (queues) => {
    const topic = client.topic(await topicOf(queues));
    await queues.source.send({ body: "first", groupId: "g" });
    queues.source.work((_message, context) => void context.send(topic, MESSAGE));
  },
  "the dead letter of a subscription": async ({ target, nameOf }) => {
    const [topic, small] = [nameOf("topic"), nameOf("small")];
    await client.createTopic(topic);
    await client.createQueue(small, { attributes: { maximumMessageBytes: 1_024 } });
    await client.topic(topic).subscribe(small, { deadLetterQueue: target.name });
    await client.topic(topic).publish({ ...MESSAGE, body: "x".repeat(2_000), key: "k" });
  },
  "a schedule that was read and written back": async ({ source, target }) => {
    const { schedule } = await source.putSchedule("s", { everyMs: 86_400_000, message: MESSAGE });
    expect(schedule?.message).not.toHaveProperty("priority");
    await target.putSchedule("s", { everyMs: 86_400_000, message: schedule?.message ?? "" });
    await target.runSchedule("s");
  },
  "an export and an import": async ({ source, target }) => {
    await source.send(MESSAGE);
    const { messages } = await client.exportMessages(source.name);
    const imported = messages.map(({ id, message }) => ({ importId: id, message }));
    await client.importMessages(target.name, imported);
  },
  "a dead letter": async (queues) => {
    const deadLetterPolicy = { deadLetter: { queue: queues.target.name }, attempts: 1 };
    await client.setQueueAttributes(queues.source.name, deadLetterPolicy);
    await deadLetter(queues);
  },
  "a redrive": async (queues) => {
    await deadLetter(queues);
    await kq.advance("1s");
    await client.redrive(queues.source.name, { destination: queues.target.name });
  },
  "a child": ({ source, target }) =>
    client.fanOut({
      parent: { queue: "parents", body: source.name, key: source.name },
      children: [{ queue: target, ...MESSAGE }],
    }),
};

/** FIFO queues have neither slots nor parents. */
const STANDARD_PATHS: Readonly<Record<string, Path>> = {
  "a unique message": ({ target }) => target.send({ ...MESSAGE, slot: "s", replace: false }),
  "a replacement in a slot": async ({ target }) => {
    await target.send({ ...MESSAGE, cost: 5, slot: "s" });
    await target.send({ ...MESSAGE, slot: "s" });
  },
  "a parent": async ({ source, target }) => {
    const parent = { queue: target, ...MESSAGE, key: "k" };
    await client.fanOut({ parent, children: [{ queue: source, body: "child" }] });
    await (await receiveOne(source)).ack();
  },
};

const RATE = { count: 1_000, perMs: 60_000, burst: 1, unit: "cost" } as const;
const FIFO = {
  fifo: { contentBasedDeduplication: true, deduplicationScope: "messageGroup" },
} as const;

describe.each<[string, NewQueueAttributes, Readonly<Record<string, Path>>]>([
  ["a standard queue", { limit: { rate: RATE } }, { ...PATHS, ...STANDARD_PATHS }],
  ["a FIFO queue", { limit: { rate: RATE }, ...FIFO }, PATHS],
  [
    "a partitioned queue",
    { groupLimit: { rate: RATE }, partitions: 2 },
    { ...PATHS, ...STANDARD_PATHS },
  ],
])("in %s", (_type, attributes, paths) => {
  test.for(Object.entries(paths))("%s keeps its cost, and is charged it", async ([, path]) => {
    const { fifo } = attributes;
    const nameOf = (kind: string): string => `${kind}${count++}${fifo ? ".fifo" : ""}`;
    const [target, source] = [client.queue(nameOf("target")), client.queue(nameOf("source"))];
    await client.ensureQueue("parents");
    await client.createQueue(target.name, { attributes });
    await client.createQueue(source.name, { attributes: { attempts: 1, ...(fifo && { fifo }) } });
    await path({ target, source, nameOf });
    await kq.until(async () => (await client.describeQueue(target.name)).available > 0);
    const { messages } = await client.peekMessages(target.name);
    expect(messages.map(({ job }) => job?.cost)).toEqual([COST]);

    await (await receiveOne(target)).ack();
    const { messageId } = await target.send({ body: "next", groupId: "acme" });
    const { remainingMs = 0 } = await client.explainMessage(target.name, messageId);
    expect(Math.round(remainingMs / RATE.perMs)).toBe(COST / RATE.count);
  });
});
