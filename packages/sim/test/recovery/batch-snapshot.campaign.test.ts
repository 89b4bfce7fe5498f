/** Tests that a follower that receives partly acknowledged stored batches in a snapshot can deliver the rest. */
import { must, type NodeId } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import { CorruptibleCluster, SMALL_FILES } from "../harness/corruptible-cluster.ts";

/** Each batch has three batch records, of 54, 54 and 5 messages. */
const BATCH_MESSAGES = 113;
const NAMES = Array.from({ length: 2 * BATCH_MESSAGES }, (_, i) => `message-${i}`);
/** These messages are leased before the snapshot. The later ones have never been received. */
const LEASED_MESSAGES = 215;
const LEASE_MS = 30_000;

/** Leaves single messages, a run across two batch records, and a run across both batches. */
function isAcknowledged(at: number): boolean {
  const isInRun = (at >= 50 && at < 58) || (at >= 106 && at < 117);
  return at < LEASED_MESSAGES && !isInRun && at % 20 !== 1;
}

/** Generates traffic until the leader's current entries have left its log. */
function discardLog(fixture: CorruptibleCluster): void {
  const leader = must(fixture.cluster.leadingReplica(), "a leader");
  const { appliedIndex } = leader.machine;
  for (let round = 0; leader.storeStats.firstIndex <= appliedIndex; round++) {
    expect(round).toBeLessThan(400);
    fixture.growLog(round);
  }
}

/** Starts a stopped follower, and waits until it has installed a snapshot. */
function catchUpBySnapshot({ cluster }: CorruptibleCluster, id: NodeId): void {
  const heals = cluster.ids
    .filter((peer) => peer !== id)
    .map((peer) => cluster.network.cut(peer, id));
  cluster.start(id);
  cluster.world.runUntil(() => cluster.replica(id) !== undefined, 10_000);
  const installs = vi.spyOn(must(cluster.replica(id), "an open replica"), "replaceMachine");
  for (const heal of heals) heal();
  expect(cluster.world.runUntil(() => installs.mock.calls.length > 0, 10_000)).toBe(true);
}

test.each([
  { isCompacted: false, restarts: false },
  { isCompacted: false, restarts: true },
  { isCompacted: true, restarts: false },
  { isCompacted: true, restarts: true },
])(
  "a follower that got partly acknowledged batches by snapshot delivers the rest as leader (%o)",
  ({ isCompacted, restarts }) => {
    const fixture = new CorruptibleCluster({
      ...SMALL_FILES,
      pooling: { tailBytesMax: 0 },
      sleeps: true,
    });
    const { cluster } = fixture;
    cluster.world.runUntil(() => cluster.activeGroups.length > cluster.ids.length, 30_000);
    const lagging = fixture.aFollower();
    const others = cluster.ids.filter((id) => id !== lagging);
    cluster.crash(lagging, "process");
    fixture.sendBatch(NAMES.slice(0, BATCH_MESSAGES));
    fixture.sendBatch(NAMES.slice(BATCH_MESSAGES));
    const leased = fixture.receive(undefined, LEASED_MESSAGES);
    fixture.tombstoneRanges(leased, isAcknowledged);
    if (isCompacted) for (const name of ["message-1", "message-225"]) fixture.compact(name, others);
    // Snapshots use the compacted copies only after the next checkpoint.
    discardLog(fixture);

    catchUpBySnapshot(fixture, lagging);
    // A snapshot has the whole entry, with its acknowledged messages, unless the sender has compacted it.
    expect(fixture.filesHolding(lagging, "message-0", /bodies-/) === 0).toBe(isCompacted);
    expect(fixture.filesHolding(lagging, "message-225", /wal/)).toBe(0);
    if (restarts) {
      cluster.crash(lagging, "power");
      cluster.start(lagging);
    }
    fixture.makeLeader(lagging);

    expect(fixture.drain(7)).toEqual(NAMES.slice(LEASED_MESSAGES));
    // The receipts from before the snapshot are still valid.
    const isAcknowledgedLate = (at: number): boolean => at === 51 || at === 52;
    fixture.tombstoneRanges(leased, isAcknowledgedLate);
    cluster.world.runFor(LEASE_MS);
    fixture.makeLeader(lagging);
    const expired = NAMES.slice(0, LEASED_MESSAGES).filter(
      (_, at) => !isAcknowledged(at) && !isAcknowledgedLate(at),
    );
    expect(fixture.drain(1_000)).toEqual(expired);
    expect([fixture.depth(), cluster.leader(), cluster.fatalExits]).toEqual([0, lagging, []]);
    // A repair from the peers would hide a body that the snapshot lacked.
    expect(cluster.trace.filter((line) => line.includes("storage.repair"))).toEqual([]);
  },
);
