/**
 * Tests that unneeded WAL segments are reclaimed promptly even without new sends: after a purge, and on a full disk.
 */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { CorruptibleCluster } from "../harness/corruptible-cluster.ts";

const SEGMENT_BYTES = 64 * 1024;
const NAMES = Array.from({ length: 400 }, (_, i) => `message-${i}`);

/** Creates a cluster with a backlog. The checkpoint threshold is so high that log volume alone never triggers one. */
function makeCluster(): CorruptibleCluster {
  const fixture = new CorruptibleCluster({
    cacheBytesMax: 0,
    walSegmentBytes: SEGMENT_BYTES,
    checkpointEveryBytes: 64 * 1024 * 1024,
  });
  fixture.send(NAMES);
  return fixture;
}

/** The segments that an empty WAL may keep: the active one, the preallocated ones and the spares. */
const SEGMENTS_EMPTY = 6;

function logSegments({ cluster }: CorruptibleCluster): number[] {
  return cluster.ids.map((id) => {
    const files = cluster.disk(id).files();
    return files.filter(({ path }) => path.startsWith("wal/")).length;
  });
}

test("the WAL is reclaimed after a purge without further sends", () => {
  const fixture = makeCluster();
  expect(Math.min(...logSegments(fixture))).toBeGreaterThan(2 * SEGMENTS_EMPTY);
  fixture.purge();
  fixture.cluster.world.runFor(30_000);
  expect(Math.max(...logSegments(fixture))).toBeLessThanOrEqual(SEGMENTS_EMPTY);
});

test("a full disk accepts sends again soon after the queue is drained", () => {
  const fixture = makeCluster();
  const { cluster } = fixture;
  for (const id of cluster.ids) {
    const disk = cluster.disk(id);
    const used = disk.files().reduce((sum, { bytes }) => sum + bytes, 0);
    disk.faults.capacityBytes = used + SEGMENT_BYTES / 2;
  }
  const sent = fixture.sendUntilFull();
  expect(sent).toBeGreaterThan(0);
  expect(fixture.drain().length).toBe(NAMES.length + sent);
  cluster.world.runFor(5_000);
  fixture.send(["after"]);
  expect(fixture.drain()).toEqual(["after"]);
});

test("the WAL is reclaimed after a purge even if a checkpoint already covered all of it", () => {
  const fixture = new CorruptibleCluster({
    walSegmentBytes: SEGMENT_BYTES,
    checkpointEveryBytes: 2_048,
  });
  fixture.send(NAMES);
  fixture.cluster.world.runFor(10_000);
  fixture.stopAll();
  fixture.cluster.startAll();
  fixture.purge();
  fixture.cluster.world.runFor(30_000);
  expect(Math.max(...logSegments(fixture))).toBeLessThanOrEqual(SEGMENTS_EMPTY);
});

test("a leader that sent a snapshot keeps the snapshot's message bodies for a minute after a purge, then reclaims them", () => {
  const fixture = new CorruptibleCluster({
    walSegmentBytes: SEGMENT_BYTES,
    checkpointEveryBytes: 2_048,
  });
  const { cluster } = fixture;
  const leader = cluster.awaitLeader(30_000);
  const late = must(
    cluster.ids.find((id) => id !== leader),
    "a follower",
  );
  cluster.crash(late, "process");
  fixture.send(NAMES);
  cluster.world.runFor(5_000);
  cluster.start(late);
  cluster.world.runFor(10_000);
  fixture.purge();
  cluster.world.runFor(30_000);
  // The bodies are in the log, or in body segments if a compaction has moved them before the snapshot.
  const keeping = () =>
    cluster.ids.filter((id, at) => {
      const hasBodySegment = cluster
        .disk(id)
        .files()
        .some(({ path }) => path.includes("/bodies-"));
      // The node that installed the snapshot keeps its body segment until its next checkpoint.
      return (hasBodySegment && id !== late) || (logSegments(fixture)[at] ?? 0) > SEGMENTS_EMPTY;
    });
  expect(keeping()).toEqual([leader]);
  cluster.world.runFor(30_000);
  expect(keeping()).toEqual([]);
});
