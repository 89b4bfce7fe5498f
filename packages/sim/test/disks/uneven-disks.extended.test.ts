/** Tests clusters in which only some disks are full. No operator frees space, so draining the queue must be enough. */
import type { NodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { SEGMENT_BYTES, UnevenDisks } from "../harness/uneven-disks.ts";

const SEEDS = [1, 2, 3];

test.each(SEEDS)(
  "a leader with a full disk transfers leadership to a node with free space (seed %i)",
  (seed) => {
    const disks = new UnevenDisks(seed);
    const full = disks.leader;
    disks.fill([full]);
    disks.sendMany();
    expect(disks.leader).not.toBe(full);
    expect(disks.fixture.drain()).toHaveLength(disks.sent);
  },
);

test.each(SEEDS)(
  "when both followers' disks fill up, sends are rejected early enough that the queue can still be drained (seed %i)",
  (seed) => {
    const disks = new UnevenDisks(seed);
    disks.fill(disks.followers);
    const sent = disks.fixture.sendUntilFull();
    expect(disks.fixture.drain()).toHaveLength(disks.sent + sent);
    disks.fixture.send(["after"]);
    expect(disks.fixture.drain()).toEqual(["after"]);
  },
);

test.each(SEEDS)(
  "with one node down, sends are rejected before the remaining follower runs out of space (seed %i)",
  (seed) => {
    const disks = new UnevenDisks(seed);
    const [dead, full] = disks.followers;
    disks.fixture.cluster.crash(dead, "process");
    disks.fixture.cluster.world.runFor(2_000);
    disks.fill([full]);
    const sent = disks.fixture.sendUntilFull();
    expect(disks.fixture.drain()).toHaveLength(disks.sent + sent);
  },
);

const MEANWHILE: Record<string, (disks: UnevenDisks, full: NodeId) => void> = {
  nothing: () => undefined,
  "the follower restarts": ({ fixture: { cluster } }, full) => {
    cluster.crash(full, "process");
    cluster.start(full);
  },
  "all nodes restart": ({ fixture }) => {
    fixture.stopAll();
    fixture.cluster.startAll();
  },
  "oversized snapshots are offered": ({ fixture }) => fixture.cluster.world.runFor(30_000),
};

const CASES = Object.entries(MEANWHILE).flatMap(([what, happens]) =>
  [64 * 1024, 2 ** 28].flatMap((retainedBytesMax) =>
    SEEDS.map((seed) => ({ what, happens, retainedBytesMax, seed })),
  ),
);

test.each(CASES)(
  "a follower with a full disk recovers once the backlog is drained (meanwhile: $what; $retainedBytesMax bytes retained; seed $seed)",
  ({ happens, retainedBytesMax, seed }) => {
    const disks = new UnevenDisks(seed, { retainedBytesMax });
    const [full] = disks.followers;
    disks.fill([full]);
    disks.sendMany();
    expect(disks.isRecovered(full)).toBe(false);
    happens(disks, full);
    expect(disks.fixture.drain()).toHaveLength(disks.sent);
    expect(disks.recovers(full)).toBe(true);
  },
);

test.each(CASES)(
  "all nodes recover after a drain when one follower's disk filled up first and the others later (meanwhile: $what; $retainedBytesMax bytes retained; seed $seed)",
  ({ happens, retainedBytesMax, seed }) => {
    const disks = new UnevenDisks(seed, { retainedBytesMax });
    const { fixture } = disks;
    const [first, second] = disks.followers;
    disks.fill([first]);
    disks.sendMany();
    disks.fill([second, disks.leader]);
    const sent = fixture.sendUntilFull();
    happens(disks, first);
    expect(fixture.drain()).toHaveLength(disks.sent + sent);
    expect(fixture.cluster.ids.map((id) => disks.recovers(id))).toEqual([true, true, true]);
  },
);

test.each(SEEDS)(
  "the leader stops offering a snapshot of purged messages, so a follower with a full disk recovers (seed %i)",
  (seed) => {
    const disks = new UnevenDisks(seed, { checkpointEveryBytes: 1_024 });
    const [full] = disks.followers;
    disks.fill([full]);
    disks.sendMany();
    disks.fixture.cluster.world.runFor(30_000);
    disks.fixture.purge();
    expect(disks.recovers(full)).toBe(true);
  },
);

test("a follower that gets more space catches up from the log, which is smaller than a snapshot", () => {
  const disks = new UnevenDisks(1, { retainedBytesMax: 2 ** 28 });
  const { cluster } = disks.fixture;
  const [full] = disks.followers;
  disks.fill([full]);
  disks.sendMany();
  cluster.world.runFor(30_000);
  cluster.disk(full).faults.capacityBytes = Number.MAX_SAFE_INTEGER;
  expect(disks.recovers(full)).toBe(true);
  // A snapshot would have put the backlog of twelve segments into body segments. Compaction moves only padded ones.
  expect(cluster.replica(full)?.storeStats.bodySegmentBytes).toBeLessThan(2 * SEGMENT_BYTES);
});
