/** Defines the parents and children that the fixtures hold from feature level 10. */
import assert from "node:assert/strict";
import type { QueueHandle } from "@kqueuey/client";
import { call } from "../../harness/rpc.ts";
import { until } from "../../harness/until.ts";
import { DAY_MS, drain, type Feature, takeOne, textsOf } from "./feature.ts";

const JOINED = { body: "joined", key: "joined", children: 1 };

/** A parent with a done child, a dead letter, a place that a follow-up message has inherited, and a pending child. */
export const WAITING_PARENT: Feature = {
  async write({ client, name }) {
    await client.createQueue(name);
    await client.createQueue(`${name}-children`, { attributes: { attempts: 1 } });
    const queue = client.queue(`${name}-children`);
    const { messageId } = await client.fanOut({
      parent: { queue: name, body: "parent", key: "k" },
      children: ["done", "failed", "staged", "pending"].map((body) => ({ queue, body })),
    });
    await (await takeOne(queue)).ack();
    await (await takeOne(queue)).release({ delayMs: 0 });
    const message = { body: "heir", inheritsParent: true };
    await queue.complete(await takeOne(queue), { send: [{ queue: queue.name, message }] });
    await untilCounted(client.queue(name), messageId, 2);
    return [messageId];
  },

  async check({ client, name, notes: [id = ""] }) {
    const parents = client.queue(name);
    const children = client.queue(`${name}-children`);
    const counts = { total: 4, done: 1, failed: 1, pending: 2, failedIndexes: [1] };
    assert.deepEqual((await parents.result(id, { waitMs: 0 })).children, counts);
    assert.deepEqual(textsOf(await drain(children, 2)), ["pending", "heir"]);
    await untilCounted(parents, id, 4);
    await drain(parents, 0);
    await client.redrive(children.name);
    assert.deepEqual(textsOf(await drain(children, 1)), ["failed"]);
    const [parent] = await drain(parents, 1);
    assert.deepEqual([parent?.text, parent?.children?.done], ["parent", 4]);
  },
};

/** An outer parent that allows failures. One nested parent has ended with a kept result, and the other waits. */
export const NESTED_PARENTS: Feature = {
  async write({ client, name }) {
    await client.createQueue(name);
    const queue = client.queue(name);
    const nested = (key: string) => ({ queue, body: key, key, keepResultMs: DAY_MS });
    const outer = await client.fanOut({
      parent: { queue, body: "outer", key: "outer", allowFailures: true },
      children: ["ended", "waiting"].map((key) => ({ ...nested(key), children: 1 })),
    });
    const children = [{ queue, body: "leaf" }];
    const ended = await client.fanOut({ parent: nested("ended"), children });
    assert.deepEqual(textsOf(await drain(queue, 2)), ["leaf", "ended"]);
    const waiting = await client.fanOut({ parent: nested("waiting"), children });
    await untilCounted(queue, outer.messageId, 1);
    return [ended.messageId, waiting.messageId];
  },

  async check({ client, name, notes: [endedId = "", waitingId = ""] }) {
    const queue = client.queue(name);
    const { status, children } = await queue.result(endedId);
    assert.deepEqual([status, children?.done], ["done", 1]);
    const leaf = await takeOne(queue);
    await queue.cancel(waitingId);
    const [outer] = await drain(queue, 1);
    assert.deepEqual([leaf.text, outer?.text], ["leaf", "outer"]);
    assert.deepEqual(outer?.children?.failedIndexes, [1]);
  },
};

/** A place that a child has claimed, which is stored from feature level 11. The child will be retried. */
export const CLAIMED_PLACE: Feature = {
  async write({ client, name }) {
    await client.createQueue(name);
    const queue = client.queue(name);
    const { messageId } = await client.fanOut({
      parent: { queue, body: "outer", key: "outer" },
      children: [{ queue, body: "child" }],
    });
    const child = await takeOne(queue);
    const joined = await queue.send({ ...JOINED, joins: child });
    await child.release({ delayMs: 0 });
    return [messageId, joined.messageId];
  },

  async check({ client, name, notes: [outerId = "", id = ""] }) {
    const queue = client.queue(name);
    const child = await takeOne(queue);
    // The retry must find both the claim and the private key.
    assert.equal((await queue.send({ ...JOINED, joins: child })).messageId, id);
    await child.ack();
    await untilCounted(queue, outerId, 1);
    const counts = { total: 2, done: 1, failed: 0, pending: 1, failedIndexes: [] };
    assert.deepEqual((await queue.result(outerId, { waitMs: 0 })).children, counts);
    await queue.send({ body: "leaf", parent: { queue: name, id, index: 0 } });
    assert.deepEqual(textsOf(await drain(queue, 3)), ["leaf", "joined", "outer"]);
  },
};

/**
 * A closed parent, which is stored from feature level 11. Its cancellation has failed, because its child waits in
 * transit to a full queue.
 */
export const CLOSED_PARENT: Feature = {
  async write({ client, name, url }) {
    await client.createQueue(name, { attributes: { maxMessages: 2 } });
    await client.createQueue(`${name}-source`);
    const [queue, source] = [client.queue(name), client.queue(`${name}-source`)];
    const { messageId: id } = await queue.send({ body: "parent", children: 1 });
    await queue.send("filler");
    await source.send("job");
    const message = { body: "child", parent: { queue: name, id, index: 0 } };
    await source.complete(await takeOne(source), { send: [{ queue: name, message }] });
    // The client would retry this request until its deadline.
    const request = { queue: name, messageId: id, requestId: crypto.randomUUID() };
    await assert.rejects(call(url, "JobService/CancelFlow", request), /in transit/);
    return [id];
  },

  async check({ client, name, notes: [id = ""] }) {
    const queue = client.queue(name);
    await client.setQueueAttributes(name, { maxMessages: null });
    assert.deepEqual(textsOf(await drain(queue, 2)), ["filler", "child"]);
    const release = queue.reschedule(id, { delayMs: 0 }, { acceptIncomplete: true });
    await assert.rejects(release, /being cancelled/);
    assert.equal(await queue.cancel(id, { descendants: true }), "cancelled");
  },
};

async function untilCounted(queue: QueueHandle, id: string, count: number): Promise<void> {
  await until(
    async () => {
      const { children } = await queue.result(id, { waitMs: 0 });
      return children !== undefined && children.done + children.failed === count;
    },
    { what: `${count} children to be counted` },
  );
}
