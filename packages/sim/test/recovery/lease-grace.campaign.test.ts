/** Tests after which interruptions a leader starts a grace for the leases of workers. */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { ScriptedCluster } from "../harness/scripted-cluster.ts";

const LEASE_MS = 10_000;

/** Returns a cluster in which a worker holds message 1 and another consumer holds message 2. */
function withLeases(nodes: number): ScriptedCluster {
  const script = new ScriptedCluster({ nodes, sleeps: true });
  script.cluster.world.runFor(3_000);
  script.createQueue();
  for (const claimsLastAttempts of [true, false]) {
    script.send(script.leader, "job");
    script.receive(script.leader, { leaseMs: LEASE_MS, claimsLastAttempts });
  }
  return script;
}

function availableAfter(script: ScriptedCluster, ms: number): number[] {
  script.cluster.world.runFor(ms);
  return [1, 2].flatMap(() => [...script.receive(script.leader, { leaseMs: 600_000 }).sequences]);
}

test.each([
  ["a restart", 1, 60_000],
  ["a restart", 3, 60_000],
  ["a pause", 1, 60_000],
  ["a pause", 1, 5_000],
  ["a pause", 3, 60_000],
  ["a lost quorum", 3, 15_000],
])(
  "after %s of %i nodes for %i ms, only a worker's lease lasts ten more seconds",
  (fault, nodes, ms) => {
    const script = withLeases(nodes);
    const { cluster } = script;
    const ids = fault === "a lost quorum" ? script.followers : cluster.ids;
    for (const id of ids) {
      if (fault === "a restart") cluster.crash(id, "process");
      else cluster.pause(id);
    }
    cluster.world.runFor(ms);
    for (const id of ids) {
      if (fault === "a restart") cluster.start(id);
      else cluster.resume(id);
    }
    cluster.awaitLeader(30_000);
    expect(availableAfter(script, 10_000)).toEqual([2]);
    expect(availableAfter(script, 10_000)).toEqual([1]);
  },
);

test("a quick failover starts no grace, although the last entry is old", () => {
  const script = withLeases(3);
  script.cluster.world.runFor(6_000);
  script.crashLeader();
  expect(availableAfter(script, 4_500)).toEqual([1, 2]);
  expect(must(script.cluster.leadingReplica(), "a leader").machine.graceStartMs).toBe(0);
});
