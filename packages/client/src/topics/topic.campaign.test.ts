/** Tests publishing through topic handles, on the in-process test clusters. */
import { setImmediate as nextIteration } from "node:timers/promises";
import { expect, test } from "vitest";
import { POSITIVE, startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { createClient, type StandardSchema } from "../index.ts";
import { createTestCluster, type TestRequest } from "../testing/index.ts";

const numbers = (length: number): number[] => Array.from({ length }, (_, at) => at + 1);

test("subscribing and publishing is all that it takes to reach each matching queue, and no time passes", async () => {
  const { kq, client, queue } = await startJobCluster({}, { nodes: 3 });
  const orders = client.topic<{ total: number }>("orders");
  await orders.subscribe(queue, { filter: { total: [{ numeric: [">", 100] }] } });
  await orders.subscribe("other");
  const before = kq.now();
  await orders.publish({ data: { total: 7 } });
  await orders.publish({ data: { total: 700 } });
  expect(kq.now()).toEqual(before);
  expect(await queue.receive({ maxMessages: 10 })).toMatchObject([{ data: { total: 700 } }]);
  expect(await textsIn(client, "other")).toEqual(['{"total":7}', '{"total":700}']);
});

test("a copy keeps a binary body, the attributes, the group and the trace header", async () => {
  const { client, queue } = await startJobCluster();
  const topic = client.topic("q");
  await topic.subscribe(queue, { filterScope: "attributes", filter: { kind: ["image"] } });
  const options = { attributes: { kind: "image" }, groupId: "Zoë 7", traceHeader: "trace" };
  await topic.publishBatch(["filtered", { body: Uint8Array.of(0, 255), ...options }]);
  const received = await queue.receive({ maxMessages: 10 });
  expect(received).toMatchObject([options]);
  expect([...(received[0]?.body ?? [])]).toEqual([0, 255]);
});

test("concurrent publishes share one request, which is stored once although its response is lost", async () => {
  const requests: TestRequest[] = [];
  const { endpoints, transport } = createTestCluster({
    intercept: (request) =>
      request.method === "publish" && requests.push(request) === 1 ? "lose" : "answer",
  });
  await using client = createClient({ endpoints, transport });
  await client.createQueue("q");
  await client.topic("t").subscribe("q");
  const sent = await Promise.all(numbers(50).map((data) => client.topic("t").publish({ data })));
  expect(new Set(sent.map(({ messageId }) => messageId)).size).toBe(50);
  expect(requests).toMatchObject([{ topic: "t" }, { requestId: requests[0]?.requestId }]);
  expect(await textsIn(client, "q")).toEqual(numbers(50).map(String));
});

test("a message that the cluster refuses does not fail the others in its automatic batch", async () => {
  const { client } = await startJobCluster();
  const topic = client.topic("t");
  await topic.subscribe("q");
  const messages = [
    "a",
    { body: "b", attributes: { "?": "x" } },
    { body: "c", keepResultMs: 9 },
    "d",
  ];
  const results = await Promise.allSettled(messages.map((message) => topic.publish(message)));
  expect(results.map(({ status }) => status === "fulfilled")).toEqual([true, false, false, true]);
  expect(await textsIn(client, "q")).toEqual(["a", "d"]);
});

test.each([1, 3])(
  "a FIFO topic with %i partitions delivers once and in order while leaders crash",
  async (partitions) => {
    const { kq } = await startJobCluster(
      {},
      { nodes: 3, faults: { seed: 1, lostResponses: 4, deadLeaders: 5 } },
    );
    const client = kq.client({ batch: { maxMessages: 4 } });
    await client.ensureQueue("q.fifo");
    await client.createTopic("t.fifo", {
      attributes: { partitions, deduplicationScope: "messageGroup" },
    });
    const topic = client.topic("t.fifo");
    await topic.subscribe("q.fifo");
    await Promise.all(numbers(60).map((data) => topic.publish({ data, groupId: `g${data % 3}` })));
    await kq.until(async () => (await client.describeTopic("t.fifo")).counts?.backlog === 0);
    const byGroup = (all: number[]) => all.toSorted((one, other) => (one % 3) - (other % 3));
    expect(byGroup((await textsIn(client, "q.fifo")).map(Number))).toEqual(byGroup(numbers(60)));
  },
);

test("a FIFO topic needs a group, and reports a repeated key as a duplicate", async () => {
  const { client } = await startJobCluster();
  const topic = client.topic("t.fifo");
  await topic.subscribe("q");
  await expect(topic.publish("a")).rejects.toThrow("the FIFO topic t.fifo needs a groupId");
  const message = { body: "a", groupId: "g", key: "k" };
  const first = await topic.publish(message);
  expect(await topic.publish(message)).toEqual({ ...first, duplicate: true });
  expect(await textsIn(client, "q")).toEqual(["a"]);
});

test("a schema rejects invalid data in single messages and in batches", async () => {
  const { client } = await startJobCluster();
  const topic = client.topic("t", { schema: POSITIVE });
  await topic.subscribe("q");
  const error = { code: "INVALID_MESSAGE", details: { topic: "t" } };
  await expect(topic.publish({ data: -1 })).rejects.toMatchObject(error);
  const result = await topic.publishBatch([{ data: 0 }, { data: 2 }], { failures: "return" });
  expect(result).toMatchObject({ sent: 1, failures: [{ index: 0, error }] });
  expect(await textsIn(client, "q")).toEqual(["2"]);
});

test("closing the client flushes publishes in the order of the calls, even if their validation is slow", async () => {
  const { kq, client } = await startJobCluster();
  const validate = (value: unknown) => (value === 2 ? nextIteration({ value }) : { value });
  const schema: StandardSchema = { "~standard": { version: 1, vendor: "test", validate } };
  const topic = client.topic("t", { schema });
  await topic.subscribe("q");
  await Promise.all([...numbers(3).map((data) => topic.publish({ data })), client.close()]);
  expect(await textsIn(kq.client(), "q")).toEqual(["1", "2", "3"]);
});

test("a handler publishes its follow-up message only in the attempt that succeeds", async () => {
  const { kq, client, queue } = await startJobCluster({}, { nodes: 3 });
  const topic = client.topic("q", { schema: POSITIVE });
  await topic.subscribe("other");
  await queue.send("job");
  const worker = queue.work(
    ({ attempt }, { send }) => {
      send(topic, { data: attempt - 1 });
      if (attempt === 2) throw new Error("failed");
    },
    { onError: () => undefined },
  );
  await kq.until(() => worker.stats().completed === 1);
  expect(await textsIn(client, "other")).toEqual(["2"]);
});

test("a backlog waits through a day of virtual time, and arrives once its queue has room", async () => {
  const { kq, client, queue } = await startJobCluster({ maxMessages: 1 });
  await client.topic("t").subscribe(queue);
  await client.topic("t").publishBatch(numbers(20).map(String));
  await kq.advance("24h");
  const { topics } = await client.describeQueue("q");
  expect(topics).toMatchObject({ subscriptions: 1, waiting: { count: 19 } });
  expect(topics?.waiting.oldestAgeMs).toBeGreaterThan(86_000_000);
  const handled: string[] = [];
  queue.work(({ text }) => void handled.push(text));
  await kq.advance("10m");
  expect(handled).toEqual(numbers(20).map(String));
});
