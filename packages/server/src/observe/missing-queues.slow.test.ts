/** Tests which polls of missing queues a node reports, and to whom. */
import { type AccessKey, authorizationOf, parseDiagnoses } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { sqsJson } from "../../test/auth/api-calls.ts";
import { startGuardedNode, TOPOLOGIES } from "../../test/auth/guarded-node.ts";
import { MissingQueues } from "./missing-queues.ts";

test("polls take limited memory, and are forgotten after a minute", () => {
  const missing = new MissingQueues();
  for (let at = 0; at < 2_000; at++)
    missing.record({ queue: `q${Math.floor(at / 20)}`, worker: `w${at}`, atMs: 0 });
  expect(missing.list(59_999, () => false)).toHaveLength(500);
  missing.record({ queue: "new", worker: "w", atMs: 1 });
  expect(missing.list(60_000, () => false)).toEqual([{ missingQueue: "new", worker: "w" }]);
});

test.each(TOPOLOGIES)(
  "%s names the workers of a missing queue only to keys that may list them, until the queue exists",
  async (topology) => {
    await using node = await startGuardedNode({}, topology);
    const shop = await node.keys.create("shop", ["receive:q", "manage", "metrics"], "test");
    const other = await node.keys.create("other", ["receive:other", "metrics"], "test");
    const scraper = await node.keys.create("scraper", ["metrics"], "test");
    const request = async (key: AccessKey, path: string, body?: object): Promise<string> => {
      const headers = { authorization: authorizationOf(key), "content-type": "application/json" };
      const post = body && { method: "POST", body: JSON.stringify(body) };
      return (await fetch(`${node.url}/${path}`, { headers, ...post })).text();
    };
    const polls = async (key: AccessKey) =>
      parseDiagnoses(await request(key, "metrics")).filter(({ missingQueue }) => missingQueue);
    await request(shop, "kqueuey.v1.QueueService/Receive", { queue: "q", worker: "web\n1" });
    await request(shop, "kqueuey.v1.QueueService/Receive", { queue: "q" });
    await request(other, "kqueuey.v1.QueueService/Receive", { queue: "q", worker: "denied" });
    expect(await polls(shop)).toEqual([
      { missingQueue: "q", worker: "web\n1" },
      { missingQueue: "q", worker: "shop@127.0.0.1" },
    ]);
    for (const key of [other, scraper])
      expect(await polls(key)).toEqual([{ missingQueue: "q" }, { missingQueue: "q" }]);
    await request(shop, "kqueuey.v1.QueueService/CreateQueue", { queue: "q" });
    await expect.poll(() => polls(shop)).toEqual([]);

    const lookUp = sqsJson("GetQueueUrl", { QueueName: "other" });
    await lookUp(node.url, other);
    expect(await polls(other)).toEqual([]);
    await lookUp(node.url, other);
    await expect
      .poll(() => polls(other))
      .toEqual([{ missingQueue: "other", worker: "other@127.0.0.1" }]);
  },
);
