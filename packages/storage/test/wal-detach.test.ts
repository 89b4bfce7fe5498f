/** Tests detached WAL segments: what a restart reads, and what it recovers without reading them. */
import { crc32 } from "node:zlib";
import { groupId, logIndex, must } from "@kqueuey/base";
import { describe, expect, test, vi } from "vitest";
import { type BodyRef, LOST_BODY } from "../src/api/store-types.ts";
import { body } from "../src/testing/body-fixture.ts";
import type { MemoryDisk } from "../src/testing/memory-disk.ts";
import { ToyNode } from "../src/testing/toy-node.ts";
import type { SegmentId } from "../src/wal/types.ts";
import { KIB, sparse, started } from "./store-fixture.ts";
import {
  entries,
  GROUP,
  openedFixture,
  SEGMENT_BYTES,
  segmentOf,
  type WalFixture,
} from "./wal-fixture.ts";

const FIRST = 1 as SegmentId;
const FIRST_PATH = "wal/0000000001.seg";

/** Returns the number of bytes that `action` reads from the disk. */
function bytesReadBy(disk: MemoryDisk, action: () => void): number {
  let bytes = 0;
  const read = disk.read.bind(disk);
  const spy = vi.spyOn(disk, "read").mockImplementation((file, position, length, done) =>
    read(file, position, length, (result) => {
      if (result.ok) bytes += result.value.length;
      done(result);
    }),
  );
  action();
  spy.mockRestore();
  return bytes;
}

describe("a restart with a checkpointed backlog", () => {
  function backlog(count: number, bodies: number) {
    const node = started();
    const refs = Array.from({ length: count }, (_, at) =>
      node.add(Array.from({ length: bodies }, () => body(at, KIB))),
    ).flat();
    node.checkpoint();
    node.run(500);
    return { node, refs };
  }

  function recordsOf(node: ToyNode, refs: readonly BodyRef[]): readonly string[] {
    const read = node.call<readonly Uint8Array[]>((done) => node.store.readBodies(refs, done));
    if (!read.ok) throw new Error(read.failure.message);
    return read.value.map((each) =>
      each === LOST_BODY ? "lost" : Buffer.from(each).toString("hex"),
    );
  }

  test.each([
    ["one by one", 500, 1],
    ["in batches", 130, 15],
  ])("a restart reads two of thirty segments when the messages arrived %s", (_, count, bodies) => {
    const { node, refs } = backlog(count, bodies);
    const before = recordsOf(node, refs);
    expect(node.storage?.walStats().segments).toBeGreaterThan(30);
    // The active segment, the preallocated one after it, and the checkpoint.
    expect(bytesReadBy(node.disk, () => node.start())).toBeLessThan(3.5 * SEGMENT_BYTES);
    expect(recordsOf(node, refs)).toEqual(before);
  });

  test("a restart reads no body segment", () => {
    const node = started();
    sparse(node);
    node.checkpoint();
    node.run(20_000);
    const paths: string[] = [];
    node.disk.fault = (request, path) => {
      if (request === "read") paths.push(path);
      return undefined;
    };
    node.start();
    expect(node.store.stats().bodySegments).toBeGreaterThan(0);
    expect(paths.filter((path) => path.includes("bodies"))).toEqual([]);
  });

  test("valid bodies of other entries in a skipped segment are not delivered", () => {
    const { node, refs } = backlog(50, 1);
    const ends = [must(refs[0], "a body"), must(refs[49], "a body")];
    const [, intact] = recordsOf(node, ends);
    node.disk.contents(FIRST_PATH).set(node.disk.contents("wal/0000000002.seg"));
    node.start();
    expect(recordsOf(node, ends)).toEqual(["lost", intact]);
  });

  test("skipped segments are reclaimed once their bodies are released", () => {
    const { node, refs } = backlog(50, 1);
    node.start();
    node.add([], refs);
    node.checkpoint();
    node.run(20_000);
    node.start();
    expect(node.storage?.walStats().segments).toBe(1);
  });

  test("a segment that a follower needs stays in the log across a restart", () => {
    const node = started();
    node.store.setNeededFrom(logIndex(1));
    for (let at = 0; at < 50; at++) node.add([body(at, KIB)]);
    node.checkpoint();
    node.run(500);
    node.start();
    expect(node.store.firstIndex()).toBe(1);
  });
});

describe("Wal.detach", () => {
  /** Returns a WAL with ten entries, of which the first seven are in a detached segment. */
  function detached(): WalFixture {
    const fixture = openedFixture();
    fixture.fill(1, 10);
    fixture.tick(100);
    fixture.wal.detach(FIRST);
    fixture.tick(200);
    return fixture;
  }

  test("the detach record keeps its encoding, with a kind that earlier releases skip", () => {
    const record = "81 00 0000 0c00 01000000 00000100 c0da0000".replaceAll(" ", "");
    expect(Buffer.from(segmentOf(detached(), 2)).includes(record, 0, "hex")).toBe(true);
  });

  test("a segment stays detached across restarts and new segments", () => {
    const fixture = detached();
    const [info] = fixture.wal.segments();
    segmentOf(fixture, 1).fill(0);
    fixture.reopened();
    fixture.fill(11, 30);
    const log = fixture.reopened().recovered.groups.get(GROUP);
    expect(log).toMatchObject({ compacted: { index: 7, term: 1 }, last: { index: 30 } });
    expect(fixture.wal.segments()[0]).toEqual(info);
  });

  test("reading the detached segments recovers the same log, and finds their corruption", () => {
    const fixture = detached();
    const skipping = fixture.reopened().recovered.groups.get(GROUP);
    const reading = fixture.reopened({ verifiesDetached: true }).recovered.groups.get(GROUP);
    expect({ ...reading, placements: [] }).toEqual({ ...skipping, placements: [] });
    segmentOf(fixture, 1).fill(0, 0, 8);
    fixture.disk.crash();
    expect(fixture.open({ verifiesDetached: true }).kind).toBe("damaged");
  });

  test("an idle group keeps its entries in a segment before a detached one", () => {
    const fixture = openedFixture();
    const idle = groupId(9);
    fixture.append({ entries: entries(1, 2) }, idle);
    fixture.fill(1, 20);
    fixture.wal.detach(2 as SegmentId);
    fixture.tick(100);
    const { groups } = fixture.reopened().recovered;
    expect(groups.get(idle)).toMatchObject({ compacted: { index: 0 }, last: { index: 2 } });
    expect(groups.get(GROUP)).toMatchObject({ compacted: { index: 15 }, last: { index: 20 } });
  });

  test.each(["missing", "truncated"])("a detached segment that is %s is corruption", (fault) => {
    const fixture = detached();
    const { disk } = fixture;
    const start = segmentOf(fixture, 1).slice(0, SEGMENT_BYTES / 2);
    disk.crash();
    disk.remove(FIRST_PATH, () => undefined);
    if (fault === "truncated") {
      disk.open(FIRST_PATH, { mode: "create" }, (opened) => {
        if (opened.ok) disk.write(opened.value, 0, [start], () => undefined);
      });
    }
    disk.run();
    expect(fixture.open()).toMatchObject({ kind: "damaged", corruption: { segment: 1 } });
  });

  test("on a full disk, a detach record waits for another write", () => {
    const fixture = openedFixture();
    fixture.disk.spaceBytes = 0;
    fixture.fill(1, 10);
    fixture.tick(100);
    const { groupsWritten } = fixture.wal.stats();
    fixture.wal.detach(FIRST);
    fixture.tick(200);
    expect(fixture.wal.stats()).toMatchObject({ space: "full", groupsWritten });
    fixture.fill(11, 11);
    expect(fixture.wal.compacted(GROUP).index).toBe(7);
  });
});

test("a quiet store with a long log to replay asks for a checkpoint, unless a follower is away", () => {
  const node = new ToyNode(crc32, { wal: { aheadSegments: 1 } });
  node.start();
  const applied = node.append("noop", new Uint8Array(16 * 1024 * KIB));
  expect(node.store.isCheckpointWorthwhile(applied)).toBe(false);
  node.run(1_000);
  expect(node.store.isCheckpointWorthwhile(applied, true)).toBe(false);
  expect(node.store.isCheckpointWorthwhile(applied)).toBe(true);
});

test("the active segment is read once, unless it has too many records to keep in memory", () => {
  const segmentBytes = 16 * 1024 * KIB;
  const fixture = openedFixture({ segmentBytes, aheadSegments: 1 });
  const segmentsRead = (): number =>
    bytesReadBy(fixture.disk, () => fixture.reopened()) / segmentBytes;
  fixture.append({ entries: entries(1, 80, 100 * KIB) });
  fixture.tick(100);
  expect(segmentsRead()).toBeLessThan(2.1);
  fixture.append({ entries: entries(81, 65_536, 0) });
  expect(segmentsRead()).toBeGreaterThan(2.5);
  expect(fixture.wal.segments()[0]?.lastIndexes.get(GROUP)).toBe(65_616);
});
