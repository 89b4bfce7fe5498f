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
  test("after the leader is killed, the cluster fails over and no message is lost or resurrected", async () => {
    const { cluster, workload } = await startLoad("leader");
    const oldLeader = await cluster.leader({ queue: "leader" });
    await cluster.kill(oldLeader);
    await cluster.leader({ queue: "leader", except: oldLeader });
    await waitForMoreSends(workload);
    cluster.start(oldLeader);
    await cluster.leader();
    await waitForMoreSends(workload);
    await workload.drain();
    expect(workload.history.violations()).toEqual([]);
  });
});
