/** Defines the leases and completions of workers that the fixtures hold from feature level 9. */
import assert from "node:assert/strict";
import { callWithRetries, listAt, numberAt, textAt } from "../../harness/rpc.ts";
import { DAY_MS, drain, type Feature, type Instance, take, takeOne, textsOf } from "./feature.ts";

const OMISSION_REASON = "the result is too large";

/** Two last attempts in flight, of which the worker has claimed one. */
export const CLAIMS: Feature = {
  async write(instance) {
    const { client, name, url } = instance;
    await client.createQueue(name, { attributes: { attempts: 1 } });
    await client.queue(name).sendBatch(["claimed", "unclaimed"]);
    const claimed = handleOf(await receiveAsWorker(instance));
    const entries = [{ receiptHandle: claimed, keepDeadline: true, claim: true }];
    await callWithRetries(url, "QueueService/Extend", { queue: name, entries });
    return [claimed, handleOf(await receiveAsWorker(instance))];
  },

  async check({ client, name, notes, isRestored }) {
    const queue = client.queue(name);
    if (isRestored) {
      assert.deepEqual(textsOf(await drain(queue, 2)), ["claimed", "unclaimed"]);
      return;
    }
    // Both leases expire, which counts as an attempt only for the claimed one.
    await queue.extend(notes, 1);
    assert.deepEqual(textsOf(await drain(queue, 1)), ["unclaimed"]);
    assert.deepEqual(textsOf(await drain(client.queue(`${name}.dead`), 1)), ["claimed"]);
  },
};

/** A job whose first two attempts have crashed, which makes its last attempt a suspect. */
export const CRASHES: Feature = {
  async write(instance) {
    const { client, name, url } = instance;
    await client.createQueue(name, { attributes: { attempts: 3 } });
    await client.queue(name).send("suspect");
    for (const failure of ["", "the process has exited"]) {
      const receiptHandle = handleOf(await receiveAsWorker(instance));
      const entries = [{ receiptHandle, failure, crashed: true }];
      await callWithRetries(url, "QueueService/Release", { queue: name, entries });
    }
    return [];
  },

  async check(instance) {
    const response = await receiveAsWorker(instance);
    assert.equal(numberAt(listAt(response, "messages")[0], "receiveCount"), 3);
    assert.deepEqual(listAt(response, "suspects"), [0]);
  },
};

/** From feature level 10: a job that has had ten interruptions, and one that is leased to a stopping worker. */
export const INTERRUPTIONS: Feature = {
  async write(instance) {
    const { client, name, url } = instance;
    await client.createQueue(name, { attributes: { attempts: 1 } });
    await client.queue(name).send("flagged");
    const receiptHandle = handleOf(await receiveAsWorker(instance));
    const entries = [{ receiptHandle, keepDeadline: true, claim: true, stopping: true }];
    await callWithRetries(url, "QueueService/Extend", { queue: name, entries });
    await client.queue(name).send("interrupted");
    for (let count = 0; count < 10; count++) await interrupt(instance);
    return [receiptHandle];
  },

  async check(instance) {
    const { client, name, notes, isRestored } = instance;
    const queue = client.queue(name);
    // A restore has ended the flagged lease, so that message is the first in the queue.
    if (isRestored) await (await takeOne(queue)).ack();
    await interrupt(instance);
    assert.deepEqual(textsOf(await drain(client.queue(`${name}.dead`), 1)), ["interrupted"]);
    if (isRestored) return;
    await queue.extend(notes, 1);
    assert.deepEqual(textsOf(await drain(queue, 1)), ["flagged"]);
  },
};

/** Completions without their results, which name their predecessors because their follow-up messages share slots. */
export const ORDERED_COMPLETIONS: Feature = {
  async write({ client, name, url }) {
    await client.createQueue(name);
    const queue = client.queue(name);
    await queue.sendBatch(["first", "second"].map((body) => ({ body, keepResultMs: DAY_MS })));
    const jobs = await take(queue, 2);
    const entries = jobs.map(({ receiptHandle, text }) => ({
      receiptHandle,
      requestId: text,
      omissionReason: OMISSION_REASON,
      messages: [{ queue: name, message: { text: `after ${text}`, job: { slot: "s" } } }],
    }));
    await callWithRetries(url, "JobService/CompleteBatch", { queue: name, entries });
    return jobs.map(({ id }) => id);
  },

  async check({ client, name, notes, url }) {
    for (const messageId of notes) {
      const result = await callWithRetries(url, "JobService/GetResult", { queue: name, messageId });
      assert.deepEqual(
        [textAt(result, "status"), textAt(result, "failure")],
        ["done", OMISSION_REASON],
      );
    }
    assert.deepEqual(textsOf(await drain(client.queue(name), 1)), ["after second"]);
  },
};

/** From feature level 10: a result and a follow-up message for each of two jobs, stored by one command. */
export const JOINT_COMPLETION: Feature = {
  async write({ client, name, url }) {
    await client.createQueue(name);
    const queue = client.queue(name);
    await queue.sendBatch(["first", "second"].map((body) => ({ body, keepResultMs: DAY_MS })));
    const jobs = await take(queue, 2);
    const entries = jobs.map(({ receiptHandle, text }) => ({
      receiptHandle,
      requestId: text,
      text: `result of ${text}`,
      messages: [{ queue: name, message: { text: `after ${text}` } }],
    }));
    const request = { queue: name, entries, requestId: "joint" };
    await callWithRetries(url, "JobService/CompleteBatch", request);
    return jobs.map(({ id }) => id);
  },

  async check({ client, name, notes }) {
    const queue = client.queue(name);
    const results = await Promise.all(notes.map((id) => queue.result(id)));
    assert.deepEqual(
      results.map(({ text }) => text),
      ["result of first", "result of second"],
    );
    assert.deepEqual(textsOf(await drain(queue, 2)), ["after first", "after second"]);
  },
};

/** A keyed follow-up message in a slot. It has passed through the outbox, so it stores its order there. */
export const OUTBOX_ORDER: Feature = {
  async write({ client, name }) {
    await client.createQueue(name);
    const queue = client.queue(name);
    await queue.send("job");
    const message = { body: "follow-up", slot: "s", key: "k" };
    await queue.complete(await takeOne(queue), { send: [{ queue: name, message }] });
    await (await takeOne(queue)).release({ delayMs: 0 });
    return [];
  },

  async check({ client, name }) {
    const queue = client.queue(name);
    assert.equal((await queue.send({ body: "newer", slot: "s" })).replaced, true);
    assert.deepEqual(textsOf(await drain(queue, 1)), ["newer"]);
  },
};

function receiveAsWorker({ name, url }: Instance): Promise<unknown> {
  return callWithRetries(url, "QueueService/Receive", {
    queue: name,
    maxMessages: 1,
    visibilityTimeoutMs: DAY_MS / 4,
    waitMs: 10_000,
    claimsLastAttempts: true,
    requestId: crypto.randomUUID(),
  });
}

async function interrupt(instance: Instance): Promise<void> {
  const entries = [{ receiptHandle: handleOf(await receiveAsWorker(instance)), interrupted: true }];
  await callWithRetries(instance.url, "QueueService/Release", { queue: instance.name, entries });
}

function handleOf(response: unknown): string {
  return textAt(listAt(response, "messages")[0], "receiptHandle");
}
