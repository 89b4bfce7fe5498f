/** Tests what opening the WAL writes and deletes, how it handles disk failures and large entries, and quarantine. */
import { crc32 } from "node:zlib";
import { must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { DiskRequest } from "../src/testing/index.ts";
import { BLOCK_BYTES } from "../src/wal/format.ts";
import { quarantineWal } from "../src/wal/open.ts";
import {
  entries,
  GROUP,
  groupsOf,
  openedFixture,
  SEGMENT_BYTES,
  segmentOf,
  WalFixture,
} from "./wal-fixture.ts";

const IO = { code: "io", message: "I/O error" } as const;
const MIB = 1024 * 1024;

/** Records the modifying disk requests from now on. */
function changesOn(fixture: WalFixture): string[] {
  const changes: string[] = [];
  const readOnly: readonly DiskRequest[] = ["open", "close", "read", "list", "freeBytes"];
  fixture.disk.fault = (request, path) => {
    if (!readOnly.includes(request)) changes.push(`${request} ${path}`);
    return undefined;
  };
  return changes;
}

/** Creates sixteen entries in three segments, followed by a torn write. */
function tornWrite(): WalFixture {
  const fixture = openedFixture();
  fixture.fill(1, 17);
  const bytes = segmentOf(fixture, 3);
  bytes.fill(0, must(groupsOf(bytes).at(-1), "a last group") + BLOCK_BYTES);
  return fixture;
}

/** Creates sixteen entries, followed by a segment whose first write is torn. */
function tornHead(): WalFixture {
  const fixture = openedFixture();
  fixture.fill(1, 14);
  fixture.append({ entries: entries(15, 1) });
  fixture.append({ entries: entries(16, 1) });
  fixture.fill(17, 17);
  segmentOf(fixture, 3).fill(0, 64);
  return fixture;
}

/** Creates sixteen entries and a reclaimed segment that still has its old name. */
function halfReclaimed(): WalFixture {
  const fixture = openedFixture();
  fixture.fill(1, 16);
  fixture.cover(7);
  fixture.disk.fault = (request) => (request === "rename" ? IO : undefined);
  for (const segment of fixture.wal.coveredSegments()) fixture.wal.reclaim(segment);
  fixture.disk.run();
  fixture.disk.fault = undefined;
  fixture.failures.length = 0;
  expect(fixture.names()).toContain("0000000001.seg");
  return fixture;
}

/** Creates sixteen entries and more preallocated segments than the tests configure. */
function manyAhead(): WalFixture {
  const fixture = openedFixture({ aheadSegments: 5 });
  fixture.fill(1, 16);
  for (let nowMs = 0; nowMs <= 1_000; nowMs += 50) fixture.tick(nowMs);
  expect(fixture.wal.stats().aheadSegments).toBe(5);
  return fixture;
}

describe("openWal", () => {
  test.each([
    ["a torn write", tornWrite],
    ["a torn first write in a segment", tornHead],
    ["a half-reclaimed segment", halfReclaimed],
    ["too many preallocated segments", manyAhead],
  ])(
    "opening with %s reports an I/O error at any step, and the next open recovers everything",
    (_, make) => {
      const config = { aheadSegments: 1, spareSegments: 0 };
      for (let failing = 0, didFail = true; didFail; failing++) {
        const fixture = make();
        fixture.disk.crash();
        let requestCount = 0;
        didFail = false;
        fixture.disk.fault = (request) => {
          if (request === "close" || requestCount++ !== failing) return undefined;
          didFail = true;
          return IO;
        };
        const opened = fixture.open(config);
        fixture.disk.fault = undefined;
        const isReported = opened.kind === "failed" || fixture.failures.length === 1;
        expect(isReported, `request ${failing}`).toBe(didFail);
        if (opened.kind === "failed")
          expect(opened.failure).toMatchObject({ code: "io", cause: IO });
        expect(fixture.reopened(config).recovered.groups.get(GROUP)?.last.index).toBe(16);
      }
    },
  );

  test("opening rewrites and fsyncs the last write group before it appends", () => {
    const fixture = openedFixture();
    fixture.append({ entries: entries(1, 1) });
    fixture.disk.crash();
    const changes = changesOn(fixture);
    fixture.opened();
    const file = "wal/0000000001.seg";
    expect(changes.slice(0, 9)).toEqual([
      "makeDirectory wal",
      "syncDirectory ",
      "remove wal/draft",
      `write ${file}`,
      `write ${file}`,
      `sync ${file}`,
      "syncDirectory wal",
      "remove wal/draft",
      `write ${file}`,
    ]);
  });

  test("opening rewrites a large last write group in 1 MiB steps and zeroes one block after it", () => {
    const fixture = openedFixture({ segmentBytes: 4 * MIB });
    fixture.append({ entries: entries(1, 1) });
    const { placements } = fixture.append({ entries: entries(2, 2, 1.2 * MIB) });
    const [from = 0] = groupsOf(segmentOf(fixture, 1)).slice(-1);
    expect(from).toBeLessThan(placements.position(0));
    fixture.disk.crash();
    const written: number[][] = [];
    const write = fixture.disk.write.bind(fixture.disk);
    fixture.disk.write = (file, position, chunks, done) => {
      written.push([position, chunks.reduce((sum, chunk) => sum + chunk.length, 0)]);
      write(file, position, chunks, done);
    };
    fixture.opened();
    const end = from + 2_519_040;
    expect(written.slice(0, 4)).toEqual([
      [from, MIB],
      [from + MIB, MIB],
      [from + 2 * MIB, end - from - 2 * MIB],
      [end, BLOCK_BYTES],
    ]);
    expect(fixture.reopened().recovered.groups.get(GROUP)).toMatchObject({
      last: { index: 3 },
      corruptEntries: [],
    });
  });

  test("appends and recovery continue after a segment that is exactly full", () => {
    const fixture = openedFixture();
    fixture.fill(1, 7);
    fixture.append({ entries: entries(8, 1) });
    expect(fixture.reopened().recovered.tornTail).toBe(false);
    expect(fixture.bytesOf("wal/0000000001.seg")).toBe(SEGMENT_BYTES);
    fixture.append({ entries: entries(9, 1) });
    expect(fixture.reopened().recovered.groups.get(GROUP)?.last.index).toBe(9);
  });

  test("opening recycles a segment that was reclaimed before the crash", () => {
    const fixture = halfReclaimed();
    fixture.reopened();
    expect(fixture.names()).not.toContain("0000000001.seg");
    expect(fixture.wal.segments().map(({ id }) => id)).toEqual([2, 3]);
    expect(fixture.wal.stats().aheadSegments).toBe(2);
  });

  test("excess segments are deleted newest first, so that there is never a gap", () => {
    const fixture = manyAhead();
    fixture.disk.crash();
    const changes = changesOn(fixture);
    fixture.opened({ aheadSegments: 2, spareSegments: 1 });
    const from = changes.indexOf("remove wal/0000000008.seg");
    expect(changes.slice(from, from + 3)).toEqual([
      "remove wal/0000000008.seg",
      "remove wal/0000000007.seg",
      "syncDirectory wal",
    ]);
    expect(fixture.wal.stats().aheadSegments).toBe(3);
  });

  test("opening ignores files that are not segments", () => {
    const fixture = openedFixture();
    fixture.append({ entries: entries(1, 1) });
    fixture.disk.open("wal/0000000000.seg", { mode: "create" }, () => undefined);
    fixture.disk.open("wal/notes.txt", { mode: "create" }, () => undefined);
    fixture.disk.makeDirectory("wal/0000000001.seg.old", () => undefined);
    fixture.disk.makeDirectory("wal/0000000099.seg", () => undefined);
    fixture.disk.run();
    expect(fixture.reopened().recovered.groups.get(GROUP)?.last.index).toBe(1);
    expect(fixture.names()).toEqual(expect.arrayContaining(["0000000000.seg", "notes.txt"]));
  });
});

describe("entries larger than the scan window", () => {
  /** Creates two entries of just over 1 MiB, each followed by a small one, all in separate write groups. */
  function largeEntries(): WalFixture {
    const fixture = openedFixture({ segmentBytes: 4 * MIB, aheadSegments: 1 });
    for (const index of [1, 3]) {
      fixture.append({ entries: entries(index, 1, MIB + 77) });
      fixture.append({ entries: entries(index + 1, 1, 77) });
    }
    return fixture;
  }

  test("a large entry is verified up to its last byte", () => {
    const fixture = largeEntries();
    const bytes = segmentOf(fixture, 1);
    const groups = groupsOf(bytes);
    const last = must(groups[4], "the group after the second large one") - 1;
    expect(bytes[last], "padding").toBe(0);
    const end = bytes.lastIndexOf(3, last);
    bytes[end] = 4;
    const { recovered } = fixture.reopened();
    expect(recovered.groups.get(GROUP)).toMatchObject({ last: { index: 4 }, corruptEntries: [3] });
  });

  test("a bad write group with a large entry is corruption if a later group follows", () => {
    const fixture = largeEntries();
    const bytes = segmentOf(fixture, 1);
    const position = must(groupsOf(bytes)[3], "the group of the last large one");
    bytes[position + 64] = 99;
    fixture.disk.crash();
    expect(fixture.open()).toMatchObject({ kind: "damaged", corruption: { segment: 1, position } });
  });

  test("a later write group is found even several scan windows after a bad one", () => {
    const fixture = openedFixture({ segmentBytes: 8 * MIB, aheadSegments: 1 });
    fixture.append({ entries: entries(1, 1, 2.5 * MIB) });
    fixture.append({ entries: entries(2, 1, 77) });
    const bytes = segmentOf(fixture, 1);
    const position = must(groupsOf(bytes).at(-2), "the group of the large one");
    bytes[position + 64] = 99;
    fixture.disk.crash();
    expect(fixture.open()).toMatchObject({ kind: "damaged", corruption: { segment: 1, position } });
  });

  test("a large entry that ends at the last byte of its segment is intact", () => {
    const fixture = openedFixture({ segmentBytes: 4 * MIB, aheadSegments: 1 });
    for (let nowMs = 0; nowMs <= 1_000; nowMs += 50) fixture.tick(nowMs);
    const begin = must(groupsOf(segmentOf(fixture, 1)).at(-1), "the last group") + BLOCK_BYTES;
    // The data follows a 64-byte header and a 30-byte record per entry.
    fixture.append({ entries: entries(1, 1, 2 * MIB - 94) });
    const { placements } = fixture.append({ entries: entries(2, 1, 2 * MIB - begin - 94) });
    expect(placements.position(0) + placements.length(0)).toBe(4 * MIB);
    const { recovered } = fixture.reopened();
    expect(recovered).toMatchObject({ tornTail: false });
    expect(recovered.groups.get(GROUP)).toMatchObject({ last: { index: 2 }, corruptEntries: [] });
  });

  test("a torn write of a large entry is truncated", () => {
    const fixture = openedFixture({ segmentBytes: 4 * MIB, aheadSegments: 1 });
    fixture.append({ entries: entries(1, 1, 77) });
    const { placements } = fixture.append({ entries: entries(2, 1, 1.5 * MIB) });
    segmentOf(fixture, 1).fill(0, placements.position(0) + 1.2 * MIB);
    const { recovered } = fixture.reopened();
    expect(recovered.tornTail).toBe(true);
    expect(recovered.groups.get(GROUP)?.last.index).toBe(1);
  });
});

describe("quarantine", () => {
  const deps = (fixture: WalFixture) => ({
    disk: fixture.disk,
    crc32: (bytes: Uint8Array, seed = 0) => crc32(bytes, seed),
    random: { nextU32: () => 1 },
  });

  test("each quarantined WAL gets its own name, and a new WAL starts fresh", () => {
    const fixture = new WalFixture();
    for (const round of [1, 2]) {
      fixture.opened();
      fixture.fill(1, 3);
      fixture.disk.crash();
      let moved = false;
      quarantineWal(deps(fixture), fixture.config, (result) => {
        moved = result.ok;
      });
      fixture.disk.run();
      expect(moved).toBe(true);
      expect(fixture.disk.contents(`wal.damaged-${round}/0000000001.seg`)).toHaveLength(
        SEGMENT_BYTES,
      );
      expect(fixture.opened().recovered.fresh).toBe(true);
      fixture.disk.crash();
    }
  });

  test("a WAL in a nested directory is quarantined beside it under the next free name", () => {
    const fixture = openedFixture({ directory: "node/log" });
    fixture.disk.makeDirectory("node/log.damaged-1", () => undefined);
    fixture.disk.run();
    quarantineWal(deps(fixture), fixture.config, () => undefined);
    fixture.disk.run();
    expect(fixture.disk.contents("node/log.damaged-2/0000000001.seg")).toHaveLength(SEGMENT_BYTES);
  });

  test.each(["list", "rename", "syncDirectory"])("quarantineWal reports a failed %s", (failing) => {
    const fixture = openedFixture();
    const results: unknown[] = [];
    fixture.disk.fault = (request) => (request === failing ? IO : undefined);
    quarantineWal(deps(fixture), fixture.config, (result) => results.push(result));
    fixture.disk.run();
    expect(results).toMatchObject([{ ok: false, failure: { code: "io", cause: IO } }]);
  });
});
