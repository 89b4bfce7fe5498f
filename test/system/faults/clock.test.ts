/** Injects wall-clock jumps into the leader and a follower of a queue's group under load. */
import { expect, test } from "vitest";
import { call, listAt, numberAt } from "../harness/rpc.ts";
import { startFaultTest } from "../nemesis/fixture.ts";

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
  await call(testbed.cluster.url(1), "QueueService/CreateQueue", { queue: "times" });
  const leader = await testbed.cluster.leader({ queue: "times" });
  const url = testbed.cluster.url(leader);
  testbed.setClock(leader, 3_650 * DAY_MS);
  const sentAtMs = async (): Promise<number> => {
    await call(url, "QueueService/Send", { queue: "times", messages: [{ text: "now" }] });
    const response = await call(url, "QueueService/Receive", { queue: "times", maxMessages: 10 });
    return Math.max(0, ...listAt(response, "messages").map((one) => numberAt(one, "sentAtMs")));
  };
  await expect.poll(sentAtMs, { timeout: 10_000 }).toBeGreaterThan(Date.now() + 3_000 * DAY_MS);
});
