/** Tests common usage that the strict validation of arguments must accept, much of it from untyped JavaScript. */

import { afterEach, beforeEach, expect, test } from "vitest";
import { js } from "../test/untyped.ts";
import type { ClusterClient, QueueHandle } from "./index.ts";
import { type InProcessCluster, startTestCluster } from "./testing/index.ts";

let kq: InProcessCluster;
let client: ClusterClient;
let queue: QueueHandle;

beforeEach(async () => {
  kq = await startTestCluster();
  client = kq.client();
  await client.createQueue("q");
  queue = client.queue("q");
});

afterEach(async () => {
  await kq.stop();
});

async function textsOf(from: QueueHandle): Promise<string[]> {
  return (await from.receive({ maxMessages: 10 })).map(({ text }) => text);
}

test("received messages can be forwarded with their attributes, even if they are not JSON", async () => {
  await client.createQueue("other");
  const other = client.queue("other");
  await queue.send({ body: "not JSON", attributes: { kind: "new" } });
  const received = await queue.receive();
  await other.sendBatch(received);
  for (const message of received) await other.send(message);
  const copy = { text: "not JSON", attributes: { kind: "new" } };
  expect(await other.receive({ maxMessages: 10 })).toMatchObject([copy, copy]);
});

test("methods can be passed to Array.prototype.map", async () => {
  expect(["a", "b"].map(client.queue.bind(client))).toMatchObject([{ name: "a" }, { name: "b" }]);
  await Promise.all(["a", "b"].map(js(client.createQueue.bind(client))));
  await Promise.all(["x", "y"].map(js(queue.send.bind(queue))));
  expect(await textsOf(queue)).toEqual(["x", "y"]);
});

test("attributes may have numeric strings and null", async () => {
  const deadLetter = { queue: "q", maximumReceives: "3" };
  const attributes = { visibilityTimeoutMs: "1000", delayMs: null, deadLetter };
  await client.createQueue("n", js({ attributes, signal: null }));
  await client.setQueueAttributes("n", js({ receiveWaitMs: "5" }));
  expect((await client.describeQueue("n")).attributes).toMatchObject({
    visibilityTimeoutMs: 1_000,
    receiveWaitMs: 5,
    deadLetter: { maximumReceives: 3 },
  });
});

test("options may be numeric strings or null", async () => {
  const jobs = kq.client(js({ timeoutMs: "5000", name: null })).queue("q");
  await jobs.send("x", js({ signal: null, timeoutMs: "1000" }));
  const [message] = await jobs.receive(js({ maxMessages: "1", visibilityTimeoutMs: "1000" }));
  expect(await message?.extend(js("2000"))).toBe(true);
  expect(message?.remainingMs()).toBeLessThanOrEqual(2_000);
  await message?.release(js({ delayMs: "10" }));
  const options = { concurrency: "2", prefetch: "1", handlerTimeoutMs: "500", signal: null };
  const worker = jobs.work(() => {}, js(options));
  await kq.until(() => worker.stats().completed === 1);
});
