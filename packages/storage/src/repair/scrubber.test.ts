/** Tests the schedule, the pace and the repairs of the background scrub in a complete store. */
import { crc32 } from "node:zlib";
import { must } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import type { RepairPeers } from "../api/repair-peers.ts";
import { body } from "../testing/body-fixture.ts";
import { ToyNode } from "../testing/toy-node.ts";

const KIB = 1024;
const limits = { scrubDelayMs: 2_000, scrubIntervalMs: 10_000 };
const MARKED = Buffer.from("the data that is corrupted");

/** Starts a node whose repair requests stay open until the test responds to them. */
function setUp() {
  const fetch = vi.fn<RepairPeers["fetch"]>();
  const repairPeers = (): RepairPeers => ({ serveFrom: () => undefined, fetch });
  const node = new ToyNode(crc32, { repairPeers, limits });
  node.start();
  return { node, fetch, stats: () => must(node.storage, "the storage").scrubStats() };
}

/** Corrupts `MARKED` in the first WAL segment. */
function corrupt(node: ToyNode): void {
  const file = node.disk.contents(`wal/${node.names("wal")[0]}`);
  const at = Buffer.from(file).indexOf(MARKED);
  expect(at).toBeGreaterThan(0);
  file[at] = 0;
}

test("the first pass waits for the delay after the state has loaded, and the next for the interval", () => {
  const { node, stats } = setUp();
  node.add([MARKED]);
  node.open();
  node.run(5_000);
  node.restore();
  node.run(limits.scrubDelayMs);
  expect(stats()).toEqual({ passes: 0, progress: 0, corruptEntries: 0 });
  node.run(limits.scrubIntervalMs);
  expect(stats()).toEqual({ passes: 1, progress: 1, corruptEntries: 0 });
  expect(node.storage?.hasBackgroundWork).toBe(false);
  node.run(50);
  expect(stats().passes).toBe(2);
});

test("a pass over several chunks of the entry map reads all data at its rate and reports its progress", () => {
  const { node, stats } = setUp();
  const entries = 1_100;
  for (let at = 0; at < entries; at++) node.add([body(at, 3 * KIB)]);
  node.run(limits.scrubDelayMs);
  const read = node.disk.read.bind(node.disk);
  let readBytes = 0;
  vi.spyOn(node.disk, "read").mockImplementation((file, position, length, done) => {
    if (stats().progress > 0) readBytes += length;
    read(file, position, length, done);
  });
  // The pass verifies the files first. Their reads are not counted, and the progress stays at 0 until they end.
  for (let tick = 0; tick < 100 && stats().progress === 0; tick++) node.run(50);
  node.run(200);
  expect(readBytes).toBeLessThan(2_200 * KIB);
  expect(stats().progress).toBeCloseTo(0.47, 1);
  expect(node.storage?.hasBackgroundWork).toBe(true);
  node.run(500);
  expect(stats()).toEqual({ passes: 1, progress: 1, corruptEntries: 0 });
  expect(readBytes).toBeGreaterThan(entries * 3 * KIB);
  expect(readBytes).toBeLessThan(entries * 4 * KIB);
});

test.each([true, false])(
  "a pass ends only after it has repaired a corrupt entry (with bodies: %s)",
  (hasBodies) => {
    const { node, fetch, stats } = setUp();
    if (hasBodies) node.add([MARKED]);
    else node.append("membership", MARKED);
    const original = node.entries(1, 1)[0]?.data;
    if (hasBodies) node.checkpoint();
    corrupt(node);
    node.run(2 * limits.scrubDelayMs);
    expect(stats()).toEqual({ passes: 0, progress: 0, corruptEntries: 1 });
    fetch.mock.lastCall?.[1](original);
    node.run(limits.scrubIntervalMs + 100);
    expect(stats()).toEqual({ passes: 2, progress: 1, corruptEntries: 1 });
  },
);

test("a body that no peer has is listed as lost and does not stop the pass", () => {
  const { node, fetch, stats } = setUp();
  fetch.mockImplementation((_, done) => done(undefined));
  const [ref] = node.add([MARKED, body(1)]);
  corrupt(node);
  node.run(2 * limits.scrubDelayMs);
  expect([stats().passes, node.store.lostBodies(), node.failures]).toEqual([1, [ref], []]);
});

test("the scrub ignores a deleted body that a checkpoint covers", () => {
  const { node, stats } = setUp();
  node.add([], node.add([MARKED]));
  node.checkpoint();
  corrupt(node);
  node.run(2 * limits.scrubDelayMs);
  expect(stats()).toEqual({ passes: 1, progress: 1, corruptEntries: 0 });
});

test("a read error in the scrub is counted and does not stop the node", () => {
  const { node, stats } = setUp();
  node.add([MARKED]);
  vi.spyOn(node.disk, "read").mockImplementation((_file, _position, _length, done) =>
    done({ ok: false, error: { code: "io", message: "bad sector" } }),
  );
  node.run(2 * limits.scrubDelayMs);
  expect(node.failures).toEqual([]);
  // The reads of node.meta, of the log's headers and of the entry have failed.
  expect(stats()).toEqual({ passes: 1, progress: 1, corruptEntries: 3 });
});

test("a corrupt header of a body segment is rewritten and does not fail the store", () => {
  const { node, stats } = setUp();
  const refs = Array.from({ length: 30 }, (_, at) => node.add([body(at, 6 * KIB)])).flat();
  node.add([], refs.slice(1));
  node.checkpoint();
  node.run(20_000);
  node.disk.contents("groups/00000/gen-00000001/bodies-00000001").fill(0, 0, 8);
  for (const corruptEntries of [1, 0]) {
    node.start();
    expect(node.call((done) => node.store.readBodies(refs.slice(0, 1), done)).ok).toBe(true);
    node.run(2 * limits.scrubDelayMs);
    expect(stats()).toEqual({ passes: 1, progress: 1, corruptEntries });
  }
  expect(node.failures).toEqual([]);
});

test("a directory that an offline tool has opened is not scrubbed", () => {
  const node = new ToyNode(crc32, { limits });
  node.start();
  node.run(2 * limits.scrubDelayMs);
  expect(node.storage?.scrubStats().passes).toBe(0);
});
