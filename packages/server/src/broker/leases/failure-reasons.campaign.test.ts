/** Tests the failure reason that a worker gives when it releases a message. */
import { encodeUtf8 } from "@kqueuey/base";
import { expect, test } from "vitest";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { Broker, LeaseRelease } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";

const call = { principal: "tester", signal: new CallAborter() };

async function failOn(
  broker: Broker,
  queue: string,
  how: Omit<LeaseRelease, "receiptHandle" | "delayMs">,
): Promise<string | undefined> {
  const { messages } = await broker.receive(call, queue, { maxMessages: 1 });
  const [message] = messages;
  const entry = { receiptHandle: message?.receiptHandle ?? "", delayMs: 0, ...how };
  const [result] = await broker.release(call, queue, [entry]);
  expect(result).toMatchObject({ ok: true, effective: true });
  return message?.lastFailure;
}

test("a failure reason is passed to the next worker and to the dead-letter queue", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  cluster.advance(1_000);
  const { leader, follower } = cluster;
  const { broker } = leader;
  const plain = { attributes: {}, extra: {}, tags: {} };
  await broker.createQueue(call, "dead", plain);
  const deadLetter = { queue: "dead", maximumReceives: 100 };
  await broker.createQueue(call, "q", { ...plain, attributes: { deadLetter } });
  await broker.send(call, "q", [{ body: encodeUtf8("order 7"), attributes: [] }]);
  expect(await failOn(broker, "q", { failure: "a time-out" })).toBeUndefined();
  expect(await failOn(broker, "q", { failure: "ü".repeat(500) })).toBe("a time-out");
  expect(await failOn(broker, "q", {})).toBe("ü".repeat(128));
  expect(await failOn(broker, "q", { failure: "no such order", isFinal: true })).toBeUndefined();
  cluster.advance(200);
  const deadLetters = await follower.broker.receive(call, "dead", { maxMessages: 10 });
  expect(deadLetters.messages).toMatchObject([
    { lastFailure: "no such order", deadLetterSource: "q", receiveCount: 5 },
  ]);
});

test("without a dead-letter queue, a permanently failed message is redelivered with its reason", async () => {
  const { broker } = new MemoryCluster();
  await broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
  await broker.send(call, "q", [{ body: encodeUtf8("order 7"), attributes: [] }]);
  await failOn(broker, "q", { failure: "no such order", isFinal: true });
  expect(await failOn(broker, "q", {})).toBe("no such order");
});

test.each([{}, { useRetryPolicy: true }])(
  "a node redacts the reason of a release with %j, which any client may send",
  async (how) => {
    const { broker } = new MemoryCluster();
    await broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
    await broker.send(call, "q", [{ body: encodeUtf8("order 7"), attributes: [] }]);
    await failOn(broker, "q", { failure: "postgres://app:p@ss@db/shop is down", ...how });
    expect(await failOn(broker, "q", {})).toBe("postgres://…@db/shop is down");
  },
);

test.each([
  ["401 for Bearer\n\tx", "401 for Bearer …"],
  ["dump --token\tx --all", "dump --token\t… --all"],
  ["Authorization:\r\n x y\nHost: a", "Authorization:…\n …\nHost: a"],
  ["Cookie: \n x", "Cookie:…\n …"],
  ['cookie:\\"\tsid=x', 'cookie:\\"…'],
  ["scheme=Basic\r\nAuthorization:\tx", "scheme=Basic …:…"],
  [
    "no cookie:\n    at basic\n    at f (a.js:1:1)",
    "no cookie:\n    at basic\n    at f (a.js:1:1)",
  ],
  ["curl\t-u\tapp:x failed", "curl\t-u\tapp:… failed"],
  ["Bearer\npassword: x", "Bearer …: …"],
])("a node redacts a secret after a tab or a line break in %j", async (failure, stored) => {
  const { broker } = new MemoryCluster();
  await broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
  await broker.send(call, "q", [{ body: encodeUtf8("order 7"), attributes: [] }]);
  await failOn(broker, "q", { failure });
  expect(await failOn(broker, "q", { failure: stored })).toBe(stored);
  expect(await failOn(broker, "q", {})).toBe(stored);
});
