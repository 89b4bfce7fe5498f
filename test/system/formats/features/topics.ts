/** Defines the topics, subscriptions and copies of the fixtures from feature level 6. */
import assert from "node:assert/strict";
import { textAt } from "../../harness/rpc.ts";
import { until } from "../../harness/until.ts";
import { DAY_MS, drain, type Feature, takeOne, textsOf } from "./feature.ts";

const GERMAN = '{"country":"DE"}';
const FRENCH = '{"country":"FR"}';
const OVERSIZED = "x".repeat(2_000);
const TAGGED = { body: FRENCH, attributes: { kind: "tagged" } };

/** A topic with both kinds of filter, an envelope, a key, copy options and a follow-up message. */
export const STANDARD_TOPIC: Feature = {
  async write({ client, name }) {
    await client.createTopic(name, { tags: { team: "a" }, attributes: { partitions: 2 } });
    await client.createQueue(`${name}-raw`);
    await client.createQueue(`${name}-wrapped`, { attributes: { historyMs: DAY_MS } });
    const topic = client.topic(name);
    await topic.subscribe(`${name}-raw`, { filter: { country: ["DE"] } });
    await topic.subscribe(`${name}-wrapped`, {
      filter: { kind: ["tagged"] },
      filterScope: "attributes",
      envelope: true,
    });
    const first = await topic.publish(TAGGED);
    const wrapped = client.queue(`${name}-wrapped`);
    await wrapped.complete(await takeOne(wrapped), { publish: [{ topic: name, message: TAGGED }] });
    const keyed = await topic.publish({ body: GERMAN, key: "k", priority: "high", ttlMs: DAY_MS });
    await topic.publish({ body: GERMAN, delayMs: 100 * DAY_MS });
    const [envelope] = (await client.peekMessages(wrapped.name)).messages;
    return [first.messageId, keyed.messageId, envelope?.text ?? ""];
  },

  async check({ client, name, notes: [firstId = "", keyedId, envelope] }) {
    const topic = client.topic(name);
    const { tags, attributes, counts } = await client.describeTopic(name);
    assert.deepEqual(
      [tags, attributes.partitions, counts?.published, counts?.delivered],
      [{ team: "a" }, 2, 4, 4],
    );
    assert.equal((await topic.publish({ body: GERMAN, key: "k" })).messageId, keyedId);
    const { jobs, delayed } = await client.describeQueue(`${name}-raw`);
    assert.deepEqual([jobs?.availableHigh, delayed], [1, 1]);
    const { messages } = await client.peekMessages(`${name}-wrapped`, { state: "finished" });
    assert.ok(messages[0]?.text?.includes(firstId), "the history has the start of the envelope");
    await topic.publishBatch([GERMAN, FRENCH, TAGGED]);
    assert.deepEqual(textsOf(await drain(client.queue(`${name}-raw`), 2)), [GERMAN, GERMAN]);
    const wrapped = await drain(client.queue(`${name}-wrapped`), 2);
    assert.equal(wrapped[0]?.text, envelope);
    assert.deepEqual(
      wrapped.map(({ data }) => textAt(data, "Message")),
      [FRENCH, FRENCH],
    );
  },
};

/** A topic whose first partition is draining. After five minutes, its counters are archived in the catalogue. */
export const REPARTITIONED_TOPIC: Feature = {
  async write({ client, name }) {
    await client.createQueue(name);
    await client.topic(name).subscribe(name);
    await client.topic(name).publish("counted");
    await client.updateTopic(name, { attributes: { partitions: 2 } });
    return [];
  },

  async check({ client, name }) {
    const { counts } = await client.describeTopic(name);
    assert.deepEqual([counts?.published, counts?.delivered], [1, 1]);
    assert.deepEqual(textsOf(await drain(client.queue(name), 1)), ["counted"]);
  },
};

/** A FIFO topic whose copies wait in a backlog, because the subscribed queue is full. */
export const FIFO_TOPIC: Feature = {
  async write({ client, name }) {
    const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
    await client.createQueue(`${name}.fifo`, { attributes: { fifo, maxMessages: 1 } });
    const topic = client.topic(`${name}.fifo`);
    await topic.subscribe(`${name}.fifo`);
    await topic.publishBatch(["a", "b", "c"].map((body) => ({ body, groupId: "g", key: body })));
    return [];
  },

  async check({ client, name }) {
    assert.equal((await client.describeTopic(`${name}.fifo`)).counts?.backlog, 2);
    await client.setQueueAttributes(`${name}.fifo`, { maxMessages: null });
    const received = await drain(client.queue(`${name}.fifo`), 3);
    assert.deepEqual(
      received.map(({ text, groupId, deduplicationId }) => [text, groupId, deduplicationId]),
      ["a", "b", "c"].map((body) => [body, "g", body]),
    );
  },
};

/** A subscription's dead letters, whose redrive is waiting for room in the subscribed queue. */
export const SUBSCRIPTION_DEAD_LETTERS: Feature = {
  async write({ client, name }) {
    const failed = `${name}-failed`;
    await client.createQueue(name);
    await client.createQueue(failed);
    const topic = client.topic(name);
    await topic.subscribe(name, { deadLetterQueue: failed });
    await client.deleteQueue(name);
    await topic.publish("missed");
    await client.createQueue(name, { attributes: { maximumMessageBytes: 1_024 } });
    await topic.publish(OVERSIZED);
    await client.setQueueAttributes(name, { maximumMessageBytes: 4_096, maxMessages: 1 });
    await client.redrive(failed);
    await until(async () => (await client.listRedrives(failed))[0]?.moved === 1, {
      what: "the redrive to fill the queue",
    });
    return [];
  },

  async check({ client, name }) {
    assert.equal((await client.describeTopic(name)).counts?.deadLettered, 2);
    const [task] = await client.listRedrives(`${name}-failed`);
    assert.deepEqual([task?.status, task?.moved], ["running", 1]);
    assert.deepEqual(textsOf(await drain(client.queue(name), 2)), ["missed", OVERSIZED]);
  },
};

/** A topic that was deleted after its backlog was discarded and its subscription removed. */
export const DELETED_TOPIC: Feature = {
  async write({ client, name }) {
    await client.createQueue(name, { attributes: { maxMessages: 1 } });
    const topic = client.topic(name);
    await topic.subscribe(name);
    await topic.publishBatch(["delivered", "discarded"]);
    await topic.discardBacklog(name);
    await topic.unsubscribe(name);
    await until(async () => (await client.describeTopic(name)).subscriptions.length === 0, {
      what: "the subscription to be forgotten",
    });
    await client.deleteTopic(name);
    return [];
  },

  async check({ client, name }) {
    assert.deepEqual((await client.listTopics({ prefix: name })).topics, []);
    assert.deepEqual(textsOf(await drain(client.queue(name), 1)), ["delivered"]);
  },
};

/**
 * What feature level 7 stores about copies: a history record with the key, the attributes and the id of its publish,
 * and a subscription's dead letter with its failure reason.
 */
export const COPY_METADATA: Feature = {
  async write({ client, name }) {
    const attributes = { historyMs: DAY_MS, maximumMessageBytes: 1_024 };
    await client.createQueue(name, { attributes });
    await client.createQueue(`${name}-failed`);
    const topic = client.topic(name);
    await topic.subscribe(name, { deadLetterQueue: `${name}-failed` });
    const { messageId } = await topic.publish({ key: "k", ...TAGGED });
    await drain(client.queue(name), 1);
    await topic.publish(OVERSIZED);
    return [messageId];
  },

  async check({ client, name, notes: [publishId] }) {
    const [record] = (await client.peekMessages(name, { state: "finished" })).messages;
    assert.deepEqual(
      [record?.text, record?.deduplicationId, record?.attributes["kind"], record?.publishId],
      [FRENCH, "k", "tagged", publishId],
    );
    const [deadLetter] = (await client.peekMessages(`${name}-failed`)).messages;
    assert.equal(
      deadLetter?.lastError,
      `the subscribed queue ${name} refused the size of the message or its number of attributes`,
    );
  },
};
