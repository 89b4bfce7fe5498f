/** Pauses nodes with SIGSTOP and resumes them, and checks that the cluster stays available and consistent. */
import { expect, test } from "vitest";
import { STABLE_LEADERS } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { call } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { Workload } from "../harness/workload.ts";

test("a paused leader that resumes after a failover steps down without violating any guarantee", async () => {
  const cluster = await startCluster();
  const workload = new Workload({ endpoints: cluster.endpoints, queue: "work" });
  await workload.createQueue({ visibilityTimeoutMs: 3_000 });
  workload.startSenders(2);
  workload.startWorkers(2);
  await waitForMoreSends(workload, 500);

  const oldLeader = await cluster.leader({ queue: "work" });
  cluster.pause(oldLeader);
  const others = cluster.running.filter((id) => id !== oldLeader);
  const next = await cluster.leader({ queue: "work", ids: others });
  expect(next).not.toBe(oldLeader);
  await waitForMoreSends(workload, 500);

  // The resumed node still considers itself the leader, and must not act on that.
  cluster.resume(oldLeader);
  const response = await until(
    () =>
      call(cluster.url(oldLeader), "QueueService/DescribeQueue", { queue: "work" }).catch(
        // The node rejects calls until it has heard its peers and confirmed its metadata. Other errors fail the test.
        (error: unknown) =>
          /has not caught up|is cut off/.test(String(error)) ? undefined : error,
      ),
    { what: "a response from the resumed node" },
  );
  expect(response).toMatchObject({ queue: "work" });
  // All nodes, including the resumed one, must agree on the leader again.
  await cluster.leader({ queue: "work" });
  await waitForMoreSends(workload, 500);
  await workload.drain();
  expect(workload.history.violations()).toEqual([]);
});

test("a paused follower causes no election and catches up when it resumes", async () => {
  const cluster = await startCluster({ flags: STABLE_LEADERS });
  const workload = new Workload({ endpoints: cluster.endpoints, queue: "later" });
  await workload.createQueue();
  const group = await cluster.groupOf("later");
  const leader = await cluster.leader({ group });
  const follower = cluster.otherThan(leader);
  cluster.pause(follower);
  const active = cluster.running.filter((id) => id !== follower);
  const busy = new Workload({ endpoints: active.map((id) => cluster.url(id)), queue: "later" });
  for (let round = 0; round < 20; round += 1) await busy.send(50);
  expect(await cluster.leader({ group, ids: active })).toBe(leader);
  cluster.resume(follower);
  await cluster.leader();
  expect(await busy.depth()).toEqual({ available: 1_000, inFlight: 0, delayed: 0 });
});

async function waitForMoreSends(workload: Workload, more: number): Promise<void> {
  const goal = workload.history.acknowledgedCount + more;
  await until(() => workload.history.acknowledgedCount >= goal, { what: `${more} more sends` });
}
