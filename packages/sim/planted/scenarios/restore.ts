/** Scenarios in which backups are restored: into one node of a running cluster, and repeatedly into new clusters. */
import { must } from "@kqueuey/base";
import type { Violation } from "../../src/checkers/checker.ts";
import { backupOf, clusterFromBackup, restartFromBackup } from "../../test/harness/backups.ts";
import { ScriptedCluster } from "../../test/harness/scripted-cluster.ts";
import { NO_VIOLATIONS, violationOf } from "./operations.ts";

/** Reports a node that was restored from a backup and then follows the cluster with a different state. */
export function restoredNode(): readonly Violation[] {
  const sim = new ScriptedCluster();
  const { cluster } = sim;
  sim.createQueue();
  sim.send(sim.leader, "before");
  const node = must(sim.followers[0], "a follower");
  restartFromBackup(cluster, node, backupOf(cluster, sim.leader));
  cluster.world.runFor(10_000);
  sim.send(sim.leader, "after");
  sim.receive(sim.leader);
  cluster.world.runFor(1_000);
  const [own, leaders] = [node, sim.leader].map((id) => must(cluster.replica(id), "a replica"));
  if (own?.role.leader === 0 || own?.machine.stateHash() === leaders?.machine.stateHash()) {
    return NO_VIOLATIONS;
  }
  return violationOf(
    "restored data never joins a cluster with other data",
    `node ${node} follows the leader with a different state`,
  );
}

/** Reports a fencing token or sequence number that is not above all those of the clusters before it. */
export function repeatedRestores(): readonly Violation[] {
  let sim = new ScriptedCluster();
  sim.createQueue();
  const oldest = backupOf(sim.cluster, sim.leader);
  let last = issue(sim);
  // A backup is restored twice, then a backup of a restored cluster twice, and then the first backup again.
  let newer = oldest;
  for (let round = 0; round < 5; round++) {
    if (round === 2) newer = backupOf(sim.cluster, sim.leader);
    sim = clusterFromBackup(round === 4 ? oldest : newer, sim.cluster.world.nowMs);
    const next = issue(sim);
    if (next.token <= last.token || next.sequence <= last.sequence) {
      return violationOf(
        "a restored cluster never reuses a number",
        `restore ${round + 1} issued ${JSON.stringify(next)} after ${JSON.stringify(last)}`,
      );
    }
    last = next;
  }
  return NO_VIOLATIONS;
}

/** Sends a message and receives all messages. Returns the highest token and sequence number. */
function issue(sim: ScriptedCluster): { readonly token: number; readonly sequence: number } {
  sim.send(sim.leader, "message");
  const highest = { token: 0, sequence: 0 };
  for (let grant = sim.receive(sim.leader); grant.count > 0; grant = sim.receive(sim.leader)) {
    highest.token = Math.max(highest.token, ...grant.tokens);
    highest.sequence = Math.max(highest.sequence, ...grant.sequences);
  }
  return highest;
}
