/** Tests graceful shutdown on SIGTERM. */
import { expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { HttpQueue } from "../harness/http-queue.ts";
import { readinessOf } from "../harness/readiness.ts";
import { call, listAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";

test("on SIGTERM a node transfers every group that it leads before an election timeout, and no call fails", async () => {
  const cluster = await startCluster({ flags: ["--election-timeout-ms", "5000"] });
  // This node leads a data group too, because each node is the preferred leader of one.
  const oldLeader = await cluster.leader();
  const others = cluster.running.filter((id) => id !== oldLeader);
  const endpoints = others.map((id) => cluster.url(id));
  const queues = ["a", "b", "c"];
  const retriedErrors: Error[] = [];
  const load = await startLoad(
    { endpoints, onRetry: (error) => retriedErrors.push(error) },
    queues.map((name) => ({ name, batchMax: 9 })),
  );
  await load.waitForEach("confirmed", 25);
  const leaders = await Promise.all(queues.map((queue) => cluster.leader({ queue })));
  expect(leaders).toContain(oldLeader);

  const signalledMs = performance.now();
  cluster.program(oldLeader).signal("SIGTERM");
  await until(
    async () => {
      const { groups } = await cluster.status(others[0] ?? 0);
      return groups.every(({ leader }) => others.includes(leader));
    },
    { what: "the other nodes to lead all groups" },
  );
  const tookMs = performance.now() - signalledMs;
  expect(await cluster.program(oldLeader).ended()).toEqual({ code: 0, signal: null });

  // Without a leadership transfer, an election would start after five seconds at the earliest.
  expect(tookMs).toBeLessThan(4_000);
  await load.waitForEach("confirmed", 25);
  await expectCleanDrain(load);
  expect(retriedErrors).toEqual([]);
});

test("a node that shuts down ends its long polls instead of leaving them hanging", async () => {
  const cluster = await startCluster();
  await HttpQueue.create(cluster.url(1), "work");
  const leader = await cluster.leader({ queue: "work" });
  const poll = fetch(`${cluster.url(leader)}/kqueuey.v1.QueueService/Receive`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ queue: "work", maxMessages: 10, waitMs: 20_000 }),
  });
  // The long poll must reach the node before the signal. A response to a later request on the same connection pool
  // shows that the first one was read.
  await call(cluster.url(leader), "QueueService/Receive", { queue: "work", waitMs: 200 });
  cluster.program(leader).signal("SIGTERM");
  const response = await poll;
  expect([200, 503]).toContain(response.status);
  const body: unknown = await response.json();
  if (response.status === 200) expect(listAt(body, "messages")).toEqual([]);
  expect(await cluster.program(leader).ended()).toEqual({ code: 0, signal: null });
});

test("a node that shuts down fails /readyz but accepts new connections during the drain notice", async () => {
  const times = ["--drain-notice-ms", "300000", "--drain-timeout-ms", "300000"];
  const cluster = await startCluster({ flags: times });
  await HttpQueue.create(cluster.url(1), "work");
  const leader = await cluster.leader({ queue: "work" });
  const url = cluster.url(leader);
  const others = cluster.running.filter((id) => id !== leader);
  cluster.program(leader).signal("SIGTERM");
  await until(async () => (await readinessOf(url)).status === 503, {
    what: "/readyz to return 503",
  });
  await cluster.leader({ queue: "work", ids: others });

  const sent = await fetch(`${url}/kqueuey.v1.QueueService/Send`, {
    method: "POST",
    headers: { "content-type": "application/json", connection: "close" },
    body: JSON.stringify({ queue: "work", messages: [{ text: "late" }] }),
  });
  expect(sent.status).toBe(200);
  expect((await readinessOf(url)).status).toBe(503);

  // Without a quorum the node can serve no requests, so it skips the rest of the notice period.
  await Promise.all(others.map((id) => cluster.kill(id)));
  expect(await cluster.program(leader).ended()).toEqual({ code: 0, signal: null });
});
