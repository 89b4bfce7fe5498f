/** Tests `createTestCluster`: real queue behaviour behind scripted nodes, on the real and the manual clock. */
import { expect, onTestFinished, test } from "vitest";
import { createClient } from "../index.ts";
import { createTestCluster, type TestClusterOptions, type TestRequest } from "./index.ts";

async function start(options: TestClusterOptions, name = "q") {
  const cluster = createTestCluster(options);
  const client = createClient(cluster);
  onTestFinished(() => client.close());
  await client.createQueue(name);
  return { cluster, client, queue: client.queue(name) };
}

test("a FIFO queue withholds a group while one of its messages is in flight", async () => {
  const { queue } = await start({ time: "manual" }, "q.fifo");
  await queue.sendBatch(["a", "b"].map((body) => ({ body, groupId: "g", key: body })));
  const [first] = await queue.receive();
  expect(await queue.receive()).toEqual([]);
  await first?.ack();
  expect(await queue.receive()).toMatchObject([{ text: "b" }]);
});

test("on the real clock, a long poll receives a delayed message, and a long poll on an empty queue returns nothing", async () => {
  const { queue } = await start({});
  await queue.send({ body: "later", delayMs: 50 });
  expect(await queue.receive({ waitMs: 20_000 })).toMatchObject([{ text: "later" }]);
  expect(await queue.receive({ waitMs: 50 })).toEqual([]);
});

test("intercept sees the node, method, queue and request id of each request", async () => {
  const requests: TestRequest[] = [];
  const { client, queue } = await start({
    time: "manual",
    intercept: (request) => {
      requests.push(request);
      return "answer";
    },
  });
  await queue.send("x");
  await client.peekMessages("q");
  await client.clusterStatus();
  const requestId = expect.stringMatching(/.+/);
  expect(requests).toEqual([
    { nodeId: 1, method: "createQueue", queue: "q", requestId },
    { nodeId: 1, method: "send", queue: "q", requestId },
    { nodeId: 1, method: "peekMessages", queue: "q", requestId: "" },
    { nodeId: 1, method: "clusterStatus", queue: "", requestId: "" },
  ]);
});

test("when intercept returns lose for a waiting long poll, its connection closes at once and the client retries", async () => {
  let receives = 0;
  const { cluster, queue } = await start({
    time: "manual",
    intercept: ({ method }) => (method === "receive" && ++receives === 1 ? "lose" : "answer"),
  });
  const receiving = queue.receive({ waitMs: 20_000 });
  await cluster.advance(1_000);
  expect(receives).toBe(2);
  await queue.send("x");
  expect(await receiving).toMatchObject([{ text: "x", attempt: 1 }]);
});

test("a paused node holds back the response to a long poll until it is resumed", async () => {
  const { cluster, queue } = await start({ time: "manual" });
  await queue.send({ body: "x", delayMs: 100 });
  const received: string[] = [];
  void queue
    .receive({ waitMs: 5_000 })
    .then((all) => received.push(...all.map(({ text }) => text)));
  await cluster.settle();
  cluster.nodes[0]?.pause();
  await cluster.advance(500);
  expect(received).toEqual([]);
  cluster.nodes[0]?.resume();
  await cluster.settle();
  expect(received).toEqual(["x"]);
});

test("clusterStatus reports the scripted nodes and leader, and the engine's paused queues", async () => {
  const { cluster, client } = await start({ time: "manual", nodes: 2 });
  await client.pauseQueue("q");
  cluster.elect(2);
  cluster.nodes[0]?.crash();
  await cluster.settle();
  expect(await client.clusterStatus()).toMatchObject({
    leader: 2,
    term: 2,
    pausedQueues: ["q"],
    nodes: [
      { id: 1, role: "follower", healthy: false },
      { id: 2, role: "leader", healthy: true },
    ],
  });
});
