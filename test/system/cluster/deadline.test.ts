/** Tests that leases keep their deadlines and their receipt handles across a failover. */
import { describe, expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { shareCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { Workload } from "../harness/workload.ts";

const LEASE_MS = 6_000;
/** The allowed delay of a redelivery, which covers the election, the receive and a busy machine. */
const LATE_MS = 6_000;

const shared = shareCluster();

/** Creates a queue, and returns its leader and a workload that calls only the other nodes. */
async function useFollowers(cluster: Cluster, queue: string, visibilityTimeoutMs: number) {
  await new Workload({ endpoints: cluster.endpoints, queue }).createQueue({ visibilityTimeoutMs });
  const oldLeader = await cluster.leader({ queue });
  const others = cluster.running.filter((id) => id !== oldLeader);
  const workload = new Workload({ endpoints: others.map((id) => cluster.url(id)), queue });
  return { oldLeader, others, workload };
}

describe("leases across a failover", () => {
  test.each(["kill", "pause"] as const)(
    "a lease expires neither early nor much too late after a leader %s",
    async (fault) => {
      const cluster = await shared();
      const { oldLeader, others, workload } = await useFollowers(cluster, fault, LEASE_MS);
      await workload.send(10);
      const first = await workload.receive(10);
      expect(first).toHaveLength(10);
      const grantedAtMs = performance.now();

      if (fault === "kill") await cluster.kill(oldLeader);
      else cluster.pause(oldLeader);
      await cluster.leader({ queue: fault, ids: others });

      // The redelivery shows that the lease expired. The history checker verifies that it did not expire early.
      const redelivered = new Map<string, number>();
      await until(
        async () => {
          for (const delivery of await workload.receive(10, { waitMs: 1_000 })) {
            redelivered.set(delivery.key, delivery.receiveCount);
          }
          return redelivered.size === 10;
        },
        { what: "the ten messages to be redelivered" },
      );
      const tookMs = performance.now() - grantedAtMs;
      expect(tookMs).toBeLessThan(LEASE_MS + LATE_MS);
      expect([...redelivered.values()]).toEqual(Array.from({ length: 10 }, () => 2));
      expect(workload.history.violations()).toEqual([]);
      if (fault === "pause") cluster.resume(oldLeader);
    },
  );

  test("a receipt handle from before a failover can still acknowledge its message", async () => {
    const cluster = await shared();
    const { oldLeader, workload } = await useFollowers(cluster, "work", 60_000);
    await workload.send(10);
    const deliveries = await workload.receive(10);
    await cluster.kill(oldLeader);
    const outcomes = await workload.tombstone(deliveries);
    expect(new Set(outcomes)).toEqual(new Set(["effective"]));
    expect(await workload.depth()).toEqual({ available: 0, inFlight: 0, delayed: 0 });
    expect(workload.history.violations()).toEqual([]);
  });
});
