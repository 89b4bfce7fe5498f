/** Injects wall-clock jumps into the leader and a follower of a queue's group under load, and into stopped nodes. */
import { readdirSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { call, callWithRetries, listAt, numberAt } from "../harness/rpc.ts";
import { startFaultTest } from "../nemesis/fixture.ts";
import { Testbed } from "../nemesis/testbed.ts";

const DAY_MS = 86_400_000;

test("wall-clock jumps neither change lease deadlines nor lose messages", async () => {
  const { testbed, load, nemesis, finish } = await startFaultTest();
  for (const offsetMs of [-DAY_MS, 3_650 * DAY_MS]) {
    await nemesis.inject({ kind: "wall-clock", target: "leader", offsetMs, durationMs: 2_000 });
    await load.waitForSends(50);
  }
  await nemesis.inject({
    kind: "wall-clock",
    target: "follower",
    offsetMs: DAY_MS,
    durationMs: 2_000,
  });
  expect(await finish()).toEqual([]);

  // Confirm that the fault is real: the node must observe the shifted clock.
  await callWithRetries(testbed.cluster.url(1), "QueueService/CreateQueue", { queue: "times" });
  const leader = await testbed.cluster.leader({ queue: "times" });
  const url = testbed.cluster.url(leader);
  testbed.setClock(leader, 3_650 * DAY_MS);
  const sentAtMs = async (): Promise<number> => {
    await call(url, "QueueService/Send", { queue: "times", messages: [{ text: "now" }] });
    const response = await call(url, "QueueService/Receive", { queue: "times", maxMessages: 10 });
    return Math.max(0, ...listAt(response, "messages").map((one) => numberAt(one, "sentAtMs")));
  };
  await expect.poll(sentAtMs).toBeGreaterThan(Date.now() + 3_000 * DAY_MS);
});

test("a month of downtime with one wrong clock counts toward delays and times to live, but not retention", async () => {
  const testbed = await Testbed.create();
  onTestFinished(() => testbed.close());
  await testbed.startAll();
  const url = testbed.cluster.url(1);
  const queue = "outage";
  await callWithRetries(url, "QueueService/CreateQueue", { queue });
  const messages = [
    { text: "retained" },
    { text: "due", delayMs: 29 * DAY_MS },
    { text: "not due", delayMs: 31 * DAY_MS },
    { text: "expired", job: { ttlMs: 29 * DAY_MS } },
    { text: "not expired", job: { ttlMs: 31 * DAY_MS } },
  ];
  await callWithRetries(url, "QueueService/Send", { queue, messages, requestId: "send" });
  const anchor = `clock-${await testbed.cluster.groupOf(queue)}`;
  const hasAnchor = (id: number): boolean =>
    readdirSync(testbed.cluster.node(id).directory, { recursive: true, encoding: "utf8" }).some(
      (path) => path.endsWith(anchor),
    );
  await expect.poll(() => testbed.ids.every(hasAnchor)).toBe(true);
  await testbed.kill(testbed.ids);
  for (const id of testbed.ids) testbed.setClock(id, (id === 1 ? 365 : 30) * DAY_MS);
  await testbed.startAll();
  const response = await callWithRetries(url, "QueueService/Receive", {
    queue,
    requestId: "receive",
    maxMessages: 10,
    waitMs: 10_000,
  });
  expect(listAt(response, "messages")).toMatchObject([
    { text: "retained" },
    { text: "due" },
    { text: "not expired" },
  ]);
});
