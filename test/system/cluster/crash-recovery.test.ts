/** Kills a follower or all nodes with SIGKILL under load, and checks for lost or resurrected messages. */
import { describe, expect, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { shareCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";
import { type Load, MIXED_CALLERS } from "../load/load.ts";

/** The number of sends that must be acknowledged before and after each fault. */
const SENDS_PER_PHASE = 300;

const shared = shareCluster();

async function clusterUnderLoad(name: string): Promise<{ cluster: Cluster; load: Load }> {
  const cluster = await shared();
  const load = await startLoad({ endpoints: cluster.endpoints }, [{ ...MIXED_CALLERS, name }]);
  await load.waitForSends(SENDS_PER_PHASE);
  return { cluster, load };
}

describe("SIGKILL under load", () => {
  test("a killed follower catches up after it restarts", async () => {
    const { cluster, load } = await clusterUnderLoad("follower");
    const follower = cluster.otherThan(await cluster.leader({ queue: "follower" }));
    await cluster.kill(follower);
    await load.waitForSends(SENDS_PER_PHASE);
    cluster.start(follower);
    await cluster.leader();
    await load.waitForSends(SENDS_PER_PHASE);
    await expectCleanDrain(load);
    await waitForCatchUp(cluster, follower, "follower");
  });

  test("after all three nodes are killed, acknowledged messages survive and tombstoned ones stay deleted", async () => {
    const { cluster, load } = await clusterUnderLoad("all");
    await Promise.all(cluster.nodes.map(({ id }) => cluster.kill(id)));
    const acknowledged = load.count("confirmed");
    cluster.startAll();
    await cluster.leader();
    await load.waitForSends(SENDS_PER_PHASE);
    await expectCleanDrain(load);
    expect(load.count("confirmed")).toBeGreaterThan(acknowledged);
  });

  test("a follower that was down for a long time catches up and can form a quorum", async () => {
    const { cluster, load } = await clusterUnderLoad("long");
    const follower = cluster.otherThan(await cluster.leader({ queue: "long" }));
    await cluster.kill(follower);
    await load.waitForSends(5 * SENDS_PER_PHASE);
    await load.workload().stopSending();
    await until(() => load.count("ended") === load.count("confirmed"), { what: "all jobs to end" });
    await load.workload().stopWorkers();
    cluster.start(follower);
    await waitForCatchUp(cluster, follower, "long");
    // With another node down, every quorum needs the follower that has just rejoined.
    const other = cluster.running.find((id) => id !== follower) ?? 0;
    await cluster.kill(other);
    await cluster.leader({ queue: "long", except: other });
    await load.workload().send(100);
    await expectCleanDrain(load);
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
