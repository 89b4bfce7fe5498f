/** Defines what feature level 10 keeps and earlier levels did not: old messages, copies and the record of every run. */
import assert from "node:assert/strict";
import { until } from "../../harness/until.ts";
import { DAY_MS, drain, type Feature, takeOne, textsOf } from "./feature.ts";

/** A queue and its managed queue without retention, and a deduplication key that a purge has freed. */
export const NO_RETENTION: Feature = {
  async write({ client, name }) {
    await client.createQueue(name);
    const queue = client.queue(name);
    await queue.send({ body: "finished", key: "used" });
    await drain(queue, 1);
    await queue.send({ body: "purged", key: "freed" });
    await client.purgeQueue(name);
    await queue.send("kept");
    return [];
  },

  async check({ client, name }) {
    for (const each of [name, `${name}.dead`])
      assert.equal((await client.describeQueue(each)).attributes.retentionMs, 0);
    const queue = client.queue(name);
    await queue.sendBatch(["used", "freed"].map((key) => ({ body: key, key })));
    assert.deepEqual(textsOf(await drain(queue, 2)), ["kept", "freed"]);
  },
};

/** A copy that waits in its topic, because the subscribed queue and its managed queue have been deleted. */
export const KEPT_COPY: Feature = {
  async write({ client, name }) {
    await client.createQueue(name);
    await client.topic(name).subscribe(name);
    await client.deleteQueue(name);
    await client.topic(name).publish("kept");
    return [];
  },

  async check({ client, name }) {
    const { counts, subscriptions } = await client.describeTopic(name);
    assert.deepEqual([counts?.backlog, subscriptions[0]?.keepsCopies], [1, true]);
    await client.createQueue(name);
    assert.deepEqual(textsOf(await drain(client.queue(name), 1)), ["kept"]);
  },
};

/** The history record of a job that failed, was redriven and postponed, and was then cancelled while it ran. */
export const EVERY_RUN: Feature = {
  async write({ client, name }) {
    await client.createQueue(name, { attributes: { historyMs: DAY_MS, attempts: 1 } });
    const queue = client.queue(name);
    const { messageId } = await queue.send("job");
    await (await takeOne(queue)).release({ delayMs: 0, error: "boom" });
    await until(async () => (await client.describeQueue(`${name}.dead`)).available === 1, {
      what: "the message to become a dead letter",
    });
    await queue.redrive(messageId);
    await (await takeOne(queue)).release({ delayMs: 0, postpone: true });
    const running = await takeOne(queue);
    await queue.cancel(messageId, { running: true });
    await running.release({ delayMs: 0 });
    return [];
  },

  async check({ client, name }) {
    const [record] = (await client.peekMessages(name, { state: "finished" })).messages;
    const { outcome, wasRunning, postponements } = record?.finished ?? {};
    assert.deepEqual([outcome, wasRunning, postponements], ["cancelled", true, 1]);
    const [first] = record?.job?.attempts ?? [];
    assert.deepEqual([first?.error, first?.isBeforeRedrive], ["boom", true]);
  },
};
