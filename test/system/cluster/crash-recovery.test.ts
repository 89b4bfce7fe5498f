/** Kills nodes with SIGKILL under load, and checks the history for lost or resurrected messages. */
import { describe, expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { shareCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { Workload } from "../harness/workload.ts";

/** The number of sends that must be acknowledged before and after each fault. */
const SENDS_PER_PHASE = 300;

const shared = shareCluster();

async function startLoad(queue: string): Promise<{ cluster: Cluster; workload: Workload }> {
  const cluster = await shared();
  const workload = new Workload({ endpoints: cluster.endpoints, queue });
  await workload.createQueue({ visibilityTimeoutMs: 3_000 });
  workload.startSenders(2);
  workload.startWorkers(2);
  await waitForMoreSends(workload);
  return { cluster, workload };
}

async function waitForMoreSends(workload: Workload): Promise<void> {
  const goal = workload.history.acknowledgedCount + SENDS_PER_PHASE;
  await until(() => workload.history.acknowledgedCount >= goal, {
    what: `${SENDS_PER_PHASE} more acknowledged sends`,
  });
}

describe("SIGKILL under load", () => {
  test("a killed follower catches up after it restarts", async () => {
    const { cluster, workload } = await startLoad("follower");
    const follower = cluster.otherThan(await cluster.leader({ queue: "follower" }));
    await cluster.kill(follower);
    await waitForMoreSends(workload);
    cluster.start(follower);
    await cluster.leader();
    await waitForMoreSends(workload);
    await workload.drain();
    expect(workload.history.violations()).toEqual([]);
    await waitForCatchUp(cluster, follower, "follower");
  });

  test("after all three nodes are killed, acknowledged messages survive and tombstoned ones stay deleted", async () => {
    const { cluster, workload } = await startLoad("all");
    await Promise.all(cluster.nodes.map(({ id }) => cluster.kill(id)));
    const acknowledged = workload.history.acknowledgedCount;
    cluster.startAll();
    await cluster.leader();
    await waitForMoreSends(workload);
    await workload.drain();
    expect(workload.history.violations()).toEqual([]);
    expect(workload.history.acknowledgedCount).toBeGreaterThan(acknowledged);
  });

  test("a follower that was down for a long time catches up and can form a quorum", async () => {
    const { cluster, workload } = await startLoad("long");
    const follower = cluster.otherThan(await cluster.leader({ queue: "long" }));
    await cluster.kill(follower);
    for (let round = 0; round < 5; round += 1) await waitForMoreSends(workload);
    await workload.drain();
    cluster.start(follower);
    await waitForCatchUp(cluster, follower, "long");
    // With another node down, every quorum needs the follower that has just rejoined.
    const other = cluster.running.find((id) => id !== follower) ?? 0;
    await cluster.kill(other);
    await cluster.leader({ queue: "long", except: other });
    await workload.send(100);
    await until(
      async () => {
        await workload.tombstone(await workload.receive(100, { waitMs: 500 }));
        const { available, inFlight } = await workload.depth();
        return available + inFlight === 0;
      },
      { what: "the remaining messages to be processed" },
    );
    expect(workload.history.violations()).toEqual([]);
  });
});

/** Waits until node `id` has applied what the leaders of group 0 and of the queue's group have applied now. */
async function waitForCatchUp(cluster: Cluster, id: number, queue: string): Promise<void> {
  for (const group of [0, await cluster.groupOf(queue)]) {
    const goal = await cluster.progress(await cluster.leader({ group }), group);
    await until(async () => (await cluster.progress(id, group)).appliedIndex >= goal.appliedIndex, {
      what: `node ${id} to catch up with the leader of group ${group}`,
    });
  }
}
