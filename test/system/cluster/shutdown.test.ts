/** Tests graceful shutdown on SIGTERM. */
import { expect, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { readinessOf } from "../harness/readiness.ts";
import { listAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { Workload } from "../harness/workload.ts";

test("on SIGTERM the leader transfers leadership before an election timeout, and no message is lost", async () => {
  const cluster = await startCluster({ flags: ["--election-timeout-ms", "5000"] });
  const workload = new Workload({ endpoints: cluster.endpoints, queue: "work" });
  await workload.createQueue();
  workload.startSenders(1);
  workload.startWorkers(1);
  await until(() => workload.history.acknowledgedCount >= 200, { what: "the first 200 sends" });

  const oldLeader = await cluster.leader();
  const others = cluster.running.filter((id) => id !== oldLeader);
  const signalledMs = performance.now();
  cluster.program(oldLeader).signal("SIGTERM");
  await cluster.leader({ ids: others });
  const tookMs = performance.now() - signalledMs;
  expect(await cluster.program(oldLeader).ended()).toEqual({ code: 0, signal: null });

  // Without a leadership transfer, an election would start after five seconds at the earliest.
  expect(tookMs).toBeLessThan(4_000);
  await workload.drain();
  expect(workload.history.violations()).toEqual([]);
});

test("a node that shuts down ends its long polls instead of leaving them hanging", async () => {
  const cluster = await startCluster();
  const leader = await cluster.leader();
  const workload = new Workload({ endpoints: [cluster.url(leader)], queue: "work" });
  await workload.createQueue();
  const poll = fetch(`${cluster.url(leader)}/kqueuey.v1.QueueService/Receive`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ queue: "work", maxMessages: 10, waitMs: 20_000 }),
  });
  // The long poll must reach the node before the signal. A response to a later request on the same connection pool
  // shows that the first one was read.
  await workload.receive(1, { waitMs: 200 });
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
  const leader = await cluster.leader();
  const url = cluster.url(leader);
  const others = cluster.running.filter((id) => id !== leader);
  await new Workload({ endpoints: [url], queue: "work" }).createQueue();
  cluster.program(leader).signal("SIGTERM");
  await until(async () => (await readinessOf(url)).status === 503, {
    what: "/readyz to return 503",
  });
  await cluster.leader({ ids: others });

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
