/** Defines the waiting messages that feature level 7 adds to the fixtures. */
import assert from "node:assert/strict";
import { drain, type Feature, take, takeOne, textsOf } from "./feature.ts";

/** The length of the outage that the recording of the ageing features includes. */
export const OUTAGE_MS = 600_000;
/** The body with which a recording fills a WAL segment. */
export const BULK_BODY: string = "x".repeat(1_000_000);
/** The number of bulk bodies that exceed one WAL segment. */
export const BULK_COUNT = 17;

/**
 * Messages that have never been received, which a checkpoint stores as runs. `removeMessages` has left a gap between
 * them. Their retention period is shorter than the outage, so they expire if the list of outages is lost.
 */
export const PAGE_RUNS: Feature = {
  async write({ client, name }) {
    await client.createQueue(name, { attributes: { retentionMs: OUTAGE_MS - 1_000 } });
    const queue = client.queue(name);
    await queue.sendBatch(["a", "removed", "b"]);
    await queue.send({ body: "c", groupId: "g" });
    const [, removed] = (await client.exportMessages(name)).messages;
    assert.ok(removed !== undefined);
    await client.removeMessages(name, [removed.handle]);
    return [];
  },

  async check({ client, name }) {
    const received = await drain(client.queue(name), 3);
    // Message groups take turns, so only the order within each group is fixed.
    const textsOf = (group?: string): string[] =>
      received.filter(({ groupId }) => groupId === group).map(({ text }) => text);
    assert.deepEqual([received.length, textsOf(), textsOf("g")], [3, ["a", "b"], ["c"]]);
  },
};

/** A FIFO message that a change of its queue's delay has made available, and that was then postponed twice. */
export const POSTPONEMENTS: Feature = {
  async write({ client, name }) {
    const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
    await client.createQueue(`${name}.fifo`, { attributes: { fifo, delayMs: 900_000 } });
    const queue = client.queue(`${name}.fifo`);
    const { messageId } = await queue.send({ body: "postponed", groupId: "g", key: "k" });
    await client.setQueueAttributes(queue.name, { delayMs: 0 });
    for (const delayMs of [1_000, 3_600_000])
      await (await takeOne(queue)).release({ postpone: true, delayMs });
    return [messageId];
  },

  async check({ client, name, notes: [messageId = ""] }) {
    const { reason, postponements } = await client.explainMessage(`${name}.fifo`, messageId);
    assert.deepEqual([reason, postponements], ["delayed", 2]);
  },
};

/** Messages that fill a WAL segment. The next checkpoint detaches the segment, which is too full to be compacted. */
export const DETACHED_SEGMENT: Feature = {
  async write({ client, name }) {
    await client.createQueue(name);
    for (let i = 0; i < BULK_COUNT; i++) await client.queue(name).send(BULK_BODY);
    return [];
  },

  async check({ client, name }) {
    assert.equal((await client.describeQueue(name)).available, BULK_COUNT);
    const texts = textsOf(await take(client.queue(name), 2));
    assert.ok(
      texts.every((text) => text === BULK_BODY),
      "a body in the detached segment has changed",
    );
  },
};
