/** Scenario: the leader's in-memory state diverges from that of its followers. It must detect this and exit. */
import { must } from "@kqueuey/base";
import type { Violation } from "../../src/checkers/checker.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { plainWorkload } from "../../src/workload/plan.ts";
import { Workload } from "../../src/workload/workload.ts";
import { NO_VIOLATIONS, violationOf } from "./operations.ts";

/** Replicas compare state hashes at a fixed interval of entries, which takes a few seconds under this load. */
const TIMEOUT_MS = 20_000;

/** Reports a run in which the diverged leader is not the only node that exits. */
export function divergedLeader(): readonly Violation[] {
  const cluster = new SimCluster({ seed: 3, nodes: 3 });
  cluster.startAll();
  cluster.awaitLeader(30_000);
  const workload = new Workload(cluster, plainWorkload(1_000));
  workload.createQueues();
  workload.start();
  cluster.world.runFor(500);
  const diverged = must(cluster.leader(), "a leader");
  const { machine } = must(cluster.replica(diverged), "its replica");
  Object.defineProperty(machine, "chainHash", { get: () => "00000000deadbeef" });
  cluster.world.runUntil(() => cluster.fatalExits.length > 0, TIMEOUT_MS);
  const stopped = cluster.fatalExits.map(({ node }) => node);
  if (stopped.length === 1 && stopped[0] === diverged) return NO_VIOLATIONS;
  const exited = stopped.length === 0 ? "no node" : `node ${stopped.join(", ")}`;
  return violationOf(
    "a node that diverges from the majority exits",
    `node ${diverged} diverged, and ${exited} exited`,
  );
}
