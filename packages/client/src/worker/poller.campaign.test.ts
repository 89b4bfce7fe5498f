/** Tests how many polls a worker makes, and when. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import type { QueueHandle } from "../api/queue-handle-types.ts";
import { createClient } from "../client.ts";
import { createTestCluster } from "../testing/index.ts";

test("a worker runs concurrent polls while messages arrive singly, and one poll when busy or idle", async () => {
  let polls = 0;
  const cluster = createTestCluster({
    time: "manual",
    intercept: ({ method }) => {
      if (method === "receive") polls += 1;
      return "answer";
    },
  });
  const { endpoints, transport } = cluster;
  const client = createClient({ endpoints, transport });
  await client.createQueue("q");
  const queue = client.queue("q");
  const worker = queue.work(() => {}, { concurrency: 50, waitMs: 10_000 });
  const after = async (ms: number): Promise<number> => {
    await cluster.advance(ms);
    return polls;
  };
  expect(await after(0)).toBe(1);
  await queue.send("x");
  expect(await after(5)).toBe(4);
  await queue.send("y");
  expect(await after(5)).toBe(5);
  // All three polls end without a message, and only one is restarted.
  expect(await after(10_000)).toBe(6);
  await queue.sendBatch(Array.from({ length: 50 }, (_, at) => `${at}`));
  expect(await after(5)).toBe(7);
  expect(worker.stats().completed).toBe(52);
  await worker.stop();
  expect(await client.describeQueue("q")).toMatchObject({ available: 0, inFlight: 0 });
});

test("concurrent polls leave a permit for the worker of each of 200 queues", async () => {
  const cluster = createTestCluster({ time: "manual" });
  const { endpoints, transport } = cluster;
  const client = createClient({ endpoints, transport });
  const names = Array.from({ length: 200 }, (_, at) => `q${at}`);
  await Promise.all(names.map((name) => client.createQueue(name)));
  const queues = names.map((name) => client.queue(name));
  const workers = queues.map((queue) => queue.work(() => {}, { concurrency: 50 }));
  await cluster.advance(0);
  for (const queue of queues) await queue.send("first");
  await cluster.advance(5);
  await queues.at(-1)?.send("second");
  await cluster.advance(5);
  expect(workers.at(-1)?.stats().completed).toBe(2);
  await Promise.all(workers.map((worker) => worker.stop()));
});

test.each<[string, (queue: QueueHandle, signal: AbortSignal) => void]>([
  ["a worker", (queue, signal) => void queue.work(() => {}, { waitMs: 0, signal })],
  ["a messages() loop", (queue, signal) => void queue.messages({ waitMs: 0, signal }).next()],
])("%s with waitMs 0 pauses between empty polls", async (_, begin) => {
  let polls = 0;
  const cluster = createTestCluster({
    time: "manual",
    intercept: ({ method }) => {
      if (method === "receive") polls += 1;
      return polls > 1_000 ? "ignore" : "answer";
    },
  });
  const { endpoints, transport } = cluster;
  const client = createClient({ endpoints, transport });
  await client.createQueue("q");
  const end = new AbortController();
  begin(client.queue("q"), end.signal);
  await cluster.advance(1_050);
  expect(polls).toBe(11);
  end.abort();
  await cluster.advance(1_050);
  expect(polls).toBe(11);
});

test.each([5_000, 12_000, 18_000])(
  "a receive whose node crashes after %d ms still ends at its waitMs, and idle workers report no error",
  async (crashMs) => {
    const cluster = createTestCluster({ time: "manual", nodes: 3 });
    const { endpoints, transport } = cluster;
    const client = createClient({ endpoints, transport });
    await client.createQueue("jobs");
    const jobs = client.queue("jobs");
    const errors: unknown[] = [];
    const worker = jobs.work(() => {}, { onError: (error) => errors.push(error) });
    let received: unknown;
    void jobs.receive({ waitMs: 20_000, visibilityTimeoutMs: 5_000 }).then((messages) => {
      received = messages;
    });
    await cluster.advance(crashMs);
    cluster.nodes[0]?.crash();
    cluster.elect(2);
    await cluster.advance(19_900 - crashMs);
    expect(received).toBe(undefined);
    await cluster.advance(200);
    expect(received).toEqual([]);
    await cluster.advance(60_000);
    expect(errors).toEqual([]);
    await worker.stop();
  },
);

test.each([
  { when: "its messages are rare", gapMs: 500, extraPolls: 0 },
  { when: "its extra polls have been refused", gapMs: 50, extraPolls: 2 },
])("a worker uses a single poll and reports no error if $when", async ({ gapMs, extraPolls }) => {
  let polls = 0;
  const cluster = createTestCluster({
    time: "manual",
    intercept: ({ method }) => {
      if (method !== "receive") return "answer";
      polls += 1;
      const isExtra = polls > 1 && polls <= 1 + extraPolls;
      return isExtra ? new KQueueyError("THROTTLED", "too many receives are waiting") : "answer";
    },
  });
  const client = createClient({ endpoints: cluster.endpoints, transport: cluster.transport });
  await client.createQueue("q");
  const queue = client.queue("q");
  const errors: unknown[] = [];
  const worker = queue.work(() => {}, { concurrency: 50, onError: (error) => errors.push(error) });
  for (let sent = 0; sent < 5; sent++) {
    await cluster.advance(gapMs);
    await queue.send("x");
  }
  await cluster.advance(5_000);
  expect({ polls, errors }).toEqual({ polls: 6 + extraPolls, errors: [] });
  expect(worker.stats().completed).toBe(5);
  await worker.stop();
});
