/** Tests corruption in old message bodies, which recovery does not read, and its repair by the background scrub. */
import type { NodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { CorruptibleCluster, SMALL_FILES } from "../harness/corruptible-cluster.ts";

const OPTIONS = { scrub: { delayMs: 3_000, intervalMs: 5_000 }, sleeps: true, ...SMALL_FILES };

function expectDelivered(fixture: CorruptibleCluster, names: readonly string[]): void {
  const { cluster } = fixture;
  expect(fixture.drain(1_000)).toEqual(names);
  expect(cluster.fatalExits).toEqual([]);
  for (const id of cluster.ids) expect(cluster.replica(id)?.raft.status().probation).toBe(false);
}

/** Restarts a cluster with a backlog, after corrupting one old message on each node. */
function restartedWithCorruption(nameOn: (id: NodeId) => string) {
  const fixture = new CorruptibleCluster(OPTIONS);
  const names = fixture.sendCoveredBacklog();
  fixture.stopAll();
  for (const id of fixture.cluster.ids) fixture.corruptBody(id, nameOn(id));
  fixture.cluster.startAll();
  fixture.cluster.awaitLeader(10_000);
  return { fixture, names, cluster: fixture.cluster };
}

test("a receive that comes before the first scrub delivers no corrupt body", () => {
  const { fixture, names, cluster } = restartedWithCorruption((id) => `backlog-${id}-0`);
  expect(cluster.trace.filter((line) => line.includes("storage.repaired"))).toEqual([]);
  expectDelivered(fixture, names);
  for (const id of cluster.ids) expect(cluster.process(id)?.engine.scrub?.passes).toBe(0);
});

test("the first scrub after a restart repairs a different unread body on each node", () => {
  const { fixture, names, cluster } = restartedWithCorruption((id) => `backlog-${id}-0`);
  fixture.awaitScrub();
  for (const id of cluster.ids) {
    expect(cluster.process(id)?.engine.scrub).toEqual({
      passes: 1,
      progress: 1,
      corruptEntries: 1,
    });
    for (const other of cluster.ids)
      if (other !== id) fixture.corruptBody(other, `backlog-${id}-0`);
  }
  expectDelivered(fixture, names);
});

test("the scrub lists a body that is corrupt on every node as lost before any receive", () => {
  const { fixture, names, cluster } = restartedWithCorruption(() => "backlog-0-0");
  fixture.awaitScrub();
  expect(cluster.leadingReplica()?.lost.count).toBe(1);
  expectDelivered(fixture, names.slice(1));
});

test.each([
  { place: "a stored batch", corrupt: "corruptBody" },
  { place: "a body segment", corrupt: "corruptBody" },
  { place: "a body segment", corrupt: "corruptFraming" },
] as const)(
  "an unread message in $place survives corruption on each idle node in turn ($corrupt)",
  ({ place, corrupt }) => {
    const fixture = new CorruptibleCluster(OPTIONS);
    const names = ["first", "second", "third"];
    fixture.sendBatch(names);
    if (place === "a body segment") fixture.compact("second");
    for (const id of fixture.cluster.ids) {
      fixture.cluster.world.runFor(300);
      fixture[corrupt](id, "second");
      fixture.awaitScrub();
      expect(fixture.cluster.process(id)?.engine.scrub?.corruptEntries).toBe(1);
    }
    expectDelivered(fixture, names);
  },
);

test("a body that the scrub finds while the peers are down is repaired when they return", () => {
  const fixture = new CorruptibleCluster(OPTIONS);
  const { cluster } = fixture;
  const names = fixture.sendCoveredBacklog();
  const node = fixture.aFollower();
  const peers = cluster.ids.filter((id) => id !== node);
  fixture.corruptBody(node, "backlog-0-0");
  for (const id of peers) cluster.crash(id, "process");
  fixture.awaitScrub();
  expect(cluster.replica(node)?.lost.count).toBe(1);
  for (const id of peers) cluster.start(id);
  cluster.world.runFor(10_000);
  expect(cluster.replica(node)?.lost.count).toBe(0);
  for (const id of peers) fixture.corruptBody(id, "backlog-0-0");
  expectDelivered(fixture, names);
});
