/** Tests a follower whose disk stays full, and which is only a few entries behind. No operator frees space. */
import { must, type NodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { checkErasure } from "../../src/checkers/erased-bodies.ts";
import type { ClusterOptions } from "../../src/cluster/cluster.ts";
import { PADDING } from "../../src/workload/response.ts";
import { FILLER_QUEUE } from "../harness/corruptible-cluster.ts";
import { SEGMENT_BYTES, UnevenDisks } from "../harness/uneven-disks.ts";

const ERASURE_INTERVAL_MS = 60_000;

/** Starts a cluster whose leaders retain four segments of log for a follower, as servers do. */
function start(options: Partial<ClusterOptions> = {}): { disks: UnevenDisks; full: NodeId } {
  const disks = new UnevenDisks(1, { retainedBytesMax: 4 * SEGMENT_BYTES, ...options });
  return { disks, full: disks.followers[0] };
}

function filesOf({ fixture }: UnevenDisks, id: NodeId): string[] {
  return fixture.cluster
    .disk(id)
    .files()
    .map(({ path }) => path);
}

const MEANWHILE: Record<string, (disks: UnevenDisks, full: NodeId) => void> = {
  nothing: () => undefined,
  "the leader changes": ({ fixture, followers }, full) =>
    fixture.makeLeader(followers[0] === full ? followers[1] : followers[0]),
  "all nodes restart": ({ fixture }) => {
    fixture.stopAll();
    fixture.cluster.startAll();
  },
};

test.each(Object.entries(MEANWHILE))(
  "a full follower that is less than a segment behind catches up after a purge (meanwhile: %s)",
  (_, happens) => {
    const { disks, full } = start();
    disks.fallBehind(full);
    happens(disks, full);
    disks.fixture.purge();
    expect(disks.recovers(full)).toBe(true);
  },
);

test("a full follower catches up after a purge and keeps the messages of another queue", () => {
  const { disks, full } = start();
  const kept = Array.from({ length: 20 }, (_, at) => `kept-${at}`.padEnd(3_950, "-"));
  disks.fixture.send(kept, FILLER_QUEUE);
  disks.fallBehind(full);
  disks.fixture.purge();
  expect(disks.recovers(full)).toBe(true);
  disks.fixture.makeLeader(full);
  expect(disks.fixture.receive(FILLER_QUEUE, 100).records).toHaveLength(kept.length);
});

test("a full follower that is behind is not ready, and receives no snapshot while the backlog remains", () => {
  const { disks, full } = start();
  const { cluster } = disks.fixture;
  disks.fallBehind(full);
  const before = filesOf(disks, full);
  cluster.world.runFor(20_000);
  expect(cluster.process(full)?.engine.unreadyReason()).toContain("disk is full");
  expect(filesOf(disks, full).filter((path) => !before.includes(path))).toEqual([]);
  cluster.disk(full).faults.capacityBytes = Number.MAX_SAFE_INTEGER;
  expect(disks.recovers(full)).toBe(true);
});

test("a follower that has no space for its snapshot is not ready", () => {
  const { disks, full } = start({ retainedBytesMax: 0 });
  const { cluster } = disks.fixture;
  disks.fill([full]);
  cluster.network.isolate(full, cluster.ids);
  disks.sendMany();
  cluster.network.heal();
  cluster.world.runFor(10_000);
  expect(cluster.process(full)?.engine.unreadyReason()).toContain("disk is full");
});

test("the leader keeps the log for a full follower during the grace period, and then erases", () => {
  const { disks, full } = start({ erasureIntervalMs: ERASURE_INTERVAL_MS });
  const { cluster } = disks.fixture;
  const overdueMs = (): number => cluster.process(disks.leader)?.engine.erasure?.overdueMs ?? 0;
  disks.fallBehind(full);
  disks.fixture.send([`secret${PADDING.repeat(8)}`], FILLER_QUEUE);
  disks.fixture.tombstone(disks.fixture.receive(FILLER_QUEUE));
  const isGraceOver = (): boolean => overdueMs() > ERASURE_INTERVAL_MS / 4;
  expect(cluster.world.runUntil(isGraceOver, 2 * ERASURE_INTERVAL_MS)).toBe(true);
  const lacked = (cluster.replica(full)?.raft.lastIndex ?? 0) + 1;
  expect(cluster.leadingReplica()?.storeStats.firstIndex).toBeLessThanOrEqual(lacked);
  // The second pass must also get rid of the snapshot that the follower has been offered since the first.
  const healthy = cluster.ids.filter((id) => id !== full);
  expect(checkErasure(cluster, new Set(["secret"]), healthy)).toEqual([]);
  disks.fixture.purge();
  expect(disks.recovers(full)).toBe(true);
});

test("a snapshot that nobody reads does not hold back an overdue pass of erasure", () => {
  const intervalMs = 6_000;
  const { disks } = start({ erasureIntervalMs: intervalMs });
  const { cluster } = disks.fixture;
  const engine = must(cluster.process(disks.leader)?.engine, "the leader is running");
  disks.fixture.purge();
  disks.fixture.send(["kept"], FILLER_QUEUE);
  let isCreated = false;
  engine.schedule(() =>
    cluster.leadingReplica()?.snapshot((result) => {
      if (result.ok) result.value.release();
      isCreated = result.ok;
    }),
  );
  expect(cluster.world.runUntil(() => isCreated, intervalMs)).toBe(true);
  // By itself, the snapshot expires only after a minute.
  const hasErased = (): boolean => (engine.erasure?.passes ?? 0) >= 2;
  expect(cluster.world.runUntil(hasErased, 4 * intervalMs)).toBe(true);
});
