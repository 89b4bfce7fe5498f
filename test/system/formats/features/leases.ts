/** Defines the leases and batch caps that the fixtures hold from feature level 8. */
import assert from "node:assert/strict";
import { callWithRetries, listAt, numberAt } from "../../harness/rpc.ts";
import { DAY_MS, drain, type Feature, takeOne, textsOf } from "./feature.ts";

/** A running job that a purge has cancelled, and a later message that waits for its slot. */
export const PURGED_JOB: Feature = {
  async write({ client, name }) {
    await client.createQueue(name);
    const queue = client.queue(name);
    await queue.send({ body: "running", slot: "s", keepResultMs: DAY_MS });
    const running = await takeOne(queue);
    await queue.send("purged");
    await client.purgeQueue(name);
    await queue.send({ body: "later", slot: "s" });
    return [running.id, running.receiptHandle];
  },

  async check({ client, name, notes: [id = "", handle = ""], isRestored }) {
    const queue = client.queue(name);
    if (!isRestored) {
      await drain(queue, 0);
      assert.deepEqual(await queue.extend([handle], 60_000), [
        { outcome: "effective", isCancelled: true },
      ]);
      await queue.release([handle]);
    }
    assert.deepEqual(textsOf(await drain(queue, 1)), ["later"]);
    assert.equal((await queue.result(id)).status, "cancelled");
  },
};

/** A message of a failed batch, which a worker has returned with a batch cap and without using an attempt. */
export const BATCH_CAP: Feature = {
  async write({ client, name, url }) {
    await client.createQueue(name);
    await client.queue(name).send("capped");
    const { receiptHandle } = await takeOne(client.queue(name));
    const entries = [{ receiptHandle, postpone: true, batchCap: 300 }];
    await callWithRetries(url, "QueueService/Release", { queue: name, entries });
    return [];
  },

  async check({ name, url }) {
    const request = { queue: name, requestId: crypto.randomUUID() };
    const response = await callWithRetries(url, "QueueService/Receive", request);
    const [message] = listAt(response, "messages");
    assert.deepEqual([numberAt(message, "batchCap"), numberAt(message, "receiveCount")], [300, 1]);
  },
};
