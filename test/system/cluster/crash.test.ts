/** Kills the leader of a queue with SIGKILL under load, and checks for lost or resurrected messages. */
import { test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";
import { MIXED_CALLERS } from "../load/load.ts";

/** The number of jobs that must be confirmed before and after each fault. */
const SENDS_PER_PHASE = 300;

test("after the leader is killed, the cluster fails over and no message is lost or resurrected", async () => {
  const cluster = await startCluster();
  const load = await startLoad({ endpoints: cluster.endpoints }, [MIXED_CALLERS]);
  await load.waitForSends(SENDS_PER_PHASE);
  const oldLeader = await cluster.leader({ queue: "work" });
  await cluster.kill(oldLeader);
  await cluster.leader({ queue: "work", except: oldLeader });
  await load.waitForSends(SENDS_PER_PHASE);
  cluster.start(oldLeader);
  await cluster.leader();
  await load.waitForSends(SENDS_PER_PHASE);
  await expectCleanDrain(load);
});
