/** Tests that a long-running client leaks no messages, listeners or workers. */
import { getEventListeners } from "node:events";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import type { StandardSchema } from "./api/standard-schema.ts";
import { createClient } from "./client.ts";
import { createTestCluster } from "./testing/index.ts";

setFlagsFromString("--expose-gc");
const collect: unknown = runInNewContext("gc");

/** Runs the garbage collector and returns how many of the objects are still alive. */
async function countAlive(refs: readonly WeakRef<object>[]): Promise<number> {
  // A WeakRef keeps its target alive until the end of the current job.
  await new Promise((resolve) => setImmediate(resolve));
  if (typeof collect === "function") collect();
  return refs.filter((thing) => thing.deref() !== undefined).length;
}

function start() {
  const cluster = createTestCluster({ time: "manual" });
  const { endpoints, transport } = cluster;
  return { cluster, client: createClient({ endpoints, transport }) };
}

test("a worker on a queue with a schema does not retain handled messages", async () => {
  const { cluster, client } = start();
  await client.createQueue("jobs");
  const schema: StandardSchema = {
    "~standard": { version: 1, vendor: "test", validate: (value) => ({ value }) },
  };
  const jobs = client.queue("jobs", { schema });
  const handled: WeakRef<object>[] = [];
  const worker = jobs.work((message) => void handled.push(new WeakRef(message)));
  for (let i = 0; i < 50; i++) {
    await jobs.send({ data: i });
    await cluster.advance(100);
  }
  expect(handled.length).toBe(50);
  expect(await countAlive(handled)).toBeLessThan(10);
  await worker.stop();
});

test("sends that time out during an outage are not retained", async () => {
  const { cluster, client } = start();
  for (const node of cluster.nodes) node.crash();
  const bodies: WeakRef<object>[] = [];
  const sendOne = (): Promise<unknown> => {
    const body = new Uint8Array(1_000);
    bodies.push(new WeakRef(body));
    return client.queue("jobs").send(body, { timeoutMs: 100 });
  };
  for (let i = 0; i < 50; i++) {
    const sent = sendOne().catch(() => "failed");
    await cluster.advance(1_000);
    expect(await sent).toBe("failed");
  }
  expect(await countAlive(bodies)).toBeLessThan(10);
});

test("an invalid message leaves no listener on the caller's signal", async () => {
  const { client } = start();
  const { signal } = new AbortController();
  await expect(client.queue("jobs").send("", { signal })).rejects.toThrow("must not be empty");
  expect(getEventListeners(signal, "abort")).toHaveLength(0);
});

test("close() stops the workers of all queues, including those whose handles are not cached", async () => {
  const { cluster, client } = start();
  await client.createQueue("jobs");
  for (let i = 0; i < 10_000; i++) client.queue(`customer-${i}`);
  const worker = client.queue("jobs").work(() => {});
  let hasStopped = false;
  void worker.finished.then(() => {
    hasStopped = true;
  });
  await cluster.settle();
  await client.close();
  await cluster.settle();
  expect(hasStopped).toBe(true);
});

test("a worker started on a closed client reports one error and finishes", async () => {
  const { cluster, client } = start();
  await client.createQueue("jobs");
  await client.close();
  const errors: unknown[] = [];
  const worker = client.queue("jobs").work(() => {}, { onError: (error) => errors.push(error) });
  let isFinished = false;
  void worker.finished.then(() => {
    isFinished = true;
  });
  await cluster.advance(60_000);
  expect(errors).toMatchObject([{ code: "CANCELLED" }]);
  expect(isFinished).toBe(true);
});

test("after 10,000 names, unused handles are freed and close() still flushes pending calls", async () => {
  const { cluster, client } = start();
  await client.createQueue("jobs");
  await client.createTopic("events");
  for (let i = 0; i < 10_000; i++) {
    client.queue(`customer-${i}`);
    client.topic(`customer-${i}`);
  }
  const unused = Array.from({ length: 50 }, (_, i) => new WeakRef(client.queue(`reply-${i}`)));
  await client.queue("jobs").send("first");
  const [message] = await client.queue("jobs").receive();
  for (const node of cluster.nodes) node.crash();
  const calls = Promise.all([message?.ack(), client.topic("events").publish("pending")]);
  const used = new WeakRef(client.queue("jobs"));
  expect(await countAlive(unused)).toBeLessThan(10);
  expect(client.queue("jobs")).toBe(used.deref());
  const closed = client.close();
  for (const node of cluster.nodes) node.restart();
  await cluster.advance(10_000);
  await closed;
  expect(await calls).toMatchObject([true, {}]);
});
