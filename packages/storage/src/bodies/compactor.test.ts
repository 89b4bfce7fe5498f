/** Tests `Compactor`: batching of reads, ordering of fsyncs and moves, corrupt entries and disk failures. */
import { crc32 } from "node:zlib";
import { type LogIndex, logIndex, Prng } from "@kqueuey/base";
import { describe, expect, test, vi } from "vitest";
import type { BodyRef } from "../api/store-types.ts";
import { FILE_HEADER_BYTES } from "../io/file-header.ts";
import type { StoreFailure } from "../io/store-result.ts";
import { BodyFixture, body } from "../testing/body-fixture.ts";
import { TOY_FRAMING } from "../testing/toy-machine.ts";
import { blockTableBytes } from "./body-block.ts";
import { Compactor } from "./compactor.ts";
import { bodySegmentRef, isBodySegment, type SegmentRef } from "./segment-ledger.ts";

const KIB = 1024;
const SEQUENCE = 4;

class Harness {
  readonly fixture = new BodyFixture(crc32);
  readonly failures: StoreFailure[] = [];
  readonly ended: (StoreFailure | undefined)[] = [];
  readonly repaired: number[] = [];
  onRepair: (entry: LogIndex) => void = () => undefined;
  readonly heldRecord = new Map<number, Uint8Array>();
  /** The number of the latest body read, and the number up to which reads have completed. */
  lastRead = 0;
  completedRead = 0;
  /** The bytes of work that the compactor reported, and the number of `pump` calls. */
  spent = 0;
  steps = 0;
  /** Disk requests, in order, and the number of open files. */
  readonly requests: string[] = [];
  open = 0;
  reserveBytes = 0;
  /** The number of bodies that each scan of the state machine found. */
  readonly scans: number[] = [];
  readonly compactor: Compactor;

  constructor(segmentBytesMax = 1024 * KIB, minFreeBytes = 0) {
    const { disk, map, source, group, folder, machine } = this.fixture;
    this.compactor = new Compactor({
      ...{ disk, crc32, group, framing: TOY_FRAMING, map, source, folder, segmentBytesMax },
      // Visits the bodies in reverse and twice, as the contract allows.
      live: {
        visitLiveBodies: (range, visit) => {
          const refs: BodyRef[] = [];
          machine.visitLiveBodies(range, (entry, offset) => refs.unshift({ entry, offset }));
          this.scans.push(refs.length);
          for (const { entry, offset } of [...refs, ...refs]) visit(entry, offset);
        },
      },
      reserve: {
        release: (done) => {
          const freed = this.reserveBytes;
          disk.spaceBytes += freed;
          this.reserveBytes = 0;
          done(freed > 0);
        },
      },
      minFreeBytes,
      lastRead: () => this.lastRead,
      readsPast: (number) => this.completedRead >= number,
      nextSequence: () => SEQUENCE,
      failed: (failure) => this.failures.push(failure),
      repairer: {
        repair: (entry, done) => {
          this.repaired.push(entry);
          disk.freeBytes(() => {
            this.onRepair(entry);
            done();
          });
        },
        heldRecord: ({ entry }) => this.heldRecord.get(entry),
      },
    });
    disk.fault = (request, path) => {
      this.requests.push(request);
      if (path.startsWith(folder))
        this.open += request === "open" ? 1 : request === "close" ? -1 : 0;
      return undefined;
    };
  }

  begin(segment: SegmentRef): void {
    this.fixture.advance(logIndex(this.fixture.last));
    this.compactor.begin(segment, (failure) => this.ended.push(failure));
  }

  /** Pumps until the compaction ends, at most `steps` times. */
  run(steps = 1_000): void {
    for (let step = 0; step < steps && this.compactor.running; step++) {
      this.spent += this.compactor.pump();
      this.steps += 1;
      this.fixture.disk.run();
    }
  }

  compact(segment: SegmentRef): void {
    this.begin(segment);
    this.run();
    expect([this.ended, this.compactor.running]).toEqual([[undefined], false]);
    this.ended.length = 0;
  }

  segmentOf({ entry }: BodyRef): SegmentRef | undefined {
    return this.fixture.map.locate(entry)?.segment;
  }
}

/** Adds `count` entries of three bodies each, `apart` bytes apart. */
function filled(harness: Harness, count: number, apart: number, bytes = 100): BodyRef[] {
  return Array.from({ length: count }, (_, at) =>
    harness.fixture.add(1, at * apart, [body(at, bytes), body(at + 1, 60), body(at + 2, 30)]),
  ).flat();
}

/** Releases about a third of the bodies and returns the rest. */
function killSome(harness: Harness, refs: readonly BodyRef[], random: Prng): BodyRef[] {
  return refs.filter((ref) => {
    const dies = random.chance(1, 3);
    if (dies) harness.fixture.kill(ref);
    return !dies;
  });
}

function allIntact(harness: Harness, refs: readonly BodyRef[]): boolean {
  return harness.fixture.areIntact(refs).every((isValid) => isValid);
}

describe("compaction", () => {
  test("compaction moves live bodies out of a WAL segment and later out of body segments", () => {
    const random = new Prng(3);
    const harness = new Harness(2 * KIB);
    const { fixture, compactor } = harness;
    const refs: BodyRef[] = [];
    const others: BodyRef[] = [];
    // Some chunks of the entry map get a few entries and others none.
    while (fixture.last < 30_000) {
      const bodies = [1, 2, 3].map((at) => body(refs.length + at));
      refs.push(...fixture.add(1, refs.length * 15_000, bodies));
      others.push(...fixture.add(2, refs.length * 400));
      fixture.last += random.pick([0, 0, 0, 1, 900, 5_000]);
    }
    let alive = killSome(harness, refs, random);
    harness.compact(1);
    expect(harness.spent).toBe(fixture.reads.reduce((sum, { length }) => sum + length, 0));
    expect(fixture.map.ledger.bodyEntries(1)).toBe(0);
    expect([SEQUENCE - 1, SEQUENCE].map((at) => fixture.source.isHeld(1, at))).toEqual([
      true,
      false,
    ]);
    expect(allIntact(harness, alive)).toBe(true);
    const moved = fixture.source.bodySegments().map(({ number }) => bodySegmentRef(number));
    expect(moved.length).toBeGreaterThan(1);
    for (const segment of moved) {
      if (segment === compactor.writing) continue;
      alive = killSome(harness, alive, random);
      harness.compact(segment);
      expect(fixture.map.ledger.bodyEntries(segment)).toBe(0);
    }
    expect(allIntact(harness, alive)).toBe(true);
    expect(new Set(others.map((ref) => harness.segmentOf(ref)))).toEqual(new Set([2]));
  });

  test("compaction merges neighbouring entries into bounded reads and skips large gaps", () => {
    const harness = new Harness();
    const { fixture } = harness;
    const bytes = 112;
    const locations: readonly (readonly [position: number, bodyBytes: number])[] = [
      [0, 100],
      [bytes + 32 * KIB, 100],
      [2 * bytes + 64 * KIB + 1, 100],
      // Two of these entries exactly fill one read.
      [200 * KIB, 128 * KIB - 12],
      [328 * KIB, 128 * KIB - 12],
      [456 * KIB, 128 * KIB - 12],
      [584 * KIB, 128 * KIB - 11],
      [900 * KIB, 300 * KIB],
    ];
    const refs = locations.flatMap(([position, length], at) => {
      return fixture.add(1, position, [body(at, length)]);
    });
    harness.compact(1);
    expect(fixture.reads.map(({ length }) => length)).toEqual([
      2 * bytes + 32 * KIB,
      bytes,
      256 * KIB,
      128 * KIB,
      128 * KIB + 1,
      300 * KIB + 12,
    ]);
    expect(allIntact(harness, refs)).toBe(true);
  });

  test.each([1, 4])(
    "the entry map points at the copies of %i entries only after they are fsynced and earlier reads have completed",
    (count) => {
      const harness = new Harness();
      const refs = filled(harness, count, 50 * KIB);
      const { requests } = harness;
      harness.lastRead = 7;
      harness.completedRead = 6;
      harness.begin(1);
      harness.run(50);
      expect([harness.compactor.running, harness.compactor.reading]).toEqual([true, 1]);
      expect(requests.slice(requests.lastIndexOf("write"))).toEqual([
        "write",
        "sync",
        "syncDirectory",
      ]);
      expect(new Set(refs.map((ref) => harness.segmentOf(ref)))).toEqual(new Set([1]));
      // Reads that start later do not delay the move.
      harness.lastRead = 9;
      harness.completedRead = 7;
      harness.run();
      expect(harness.ended).toEqual([undefined]);
      expect(new Set(refs.map((ref) => harness.segmentOf(ref)))).toEqual(
        new Set([bodySegmentRef(1)]),
      );
    },
  );

  test("compaction starts a new body segment only when the current one is full", () => {
    const full = new Harness(2 * KIB);
    const refs = filled(full, 10, 50 * KIB, 1_000);
    full.compact(1);
    expect(full.fixture.source.bodyCount).toBe(5);
    // A segment that is exactly at the size limit is closed.
    const exact = new Harness(full.fixture.source.bodySegments()[0]?.bytes);
    filled(exact, 10, 50 * KIB, 1_000);
    exact.compact(1);
    expect(exact.fixture.source.bodyCount).toBe(5);
    expect(full.compactor.writing).toBeUndefined();
    expect(allIntact(full, refs)).toBe(true);
    const wide = new Harness();
    const first = filled(wide, 3, 50 * KIB);
    wide.compact(1);
    const [second = []] = [wide.fixture.add(2, 0)];
    wide.compact(2);
    expect([wide.fixture.source.bodyCount, wide.compactor.writing]).toEqual([1, bodySegmentRef(1)]);
    expect(allIntact(wide, [...first, ...second])).toBe(true);
  });

  test("a large compaction fsyncs every few MiB", () => {
    const harness = new Harness(100 * 1024 * KIB);
    for (let at = 0; at < 9; at++)
      harness.fixture.add(1, at * 1_300 * KIB, [body(at, 1_200 * KIB)]);
    harness.compact(1);
    const syncs = harness.requests.filter((request) => request.startsWith("sync"));
    expect(syncs).toEqual(["sync", "syncDirectory", "sync", "sync"]);
  });

  test("compaction fsyncs at exactly 4 MiB, counting the file header and block tables", () => {
    const around = FILE_HEADER_BYTES + 2 * (blockTableBytes(1) + TOY_FRAMING.prefixBytes);
    const syncs = [0, 1].map((less) => {
      const harness = new Harness(100 * 1024 * KIB);
      harness.fixture.add(1, 0, [body(1, 2 * 1024 * KIB)]);
      harness.fixture.add(1, 3 * 1024 * KIB, [body(2, 2 * 1024 * KIB - around - less)]);
      harness.fixture.add(1, 6 * 1024 * KIB);
      harness.compact(1);
      return harness.requests.filter((request) => request === "sync").length;
    });
    expect(syncs).toEqual([2, 1]);
  });

  test("compaction moves every entry even if each needs its own body segment", () => {
    const harness = new Harness(1);
    const { fixture } = harness;
    const refs = [0, 0, 0, 1_024, 1_024, 1_024].flatMap((apart, at) => {
      fixture.last += apart;
      return fixture.add(1, at * 50 * KIB);
    });
    harness.compact(1);
    const files = [1, 2, 3, 4, 5, 6];
    expect(refs.map((ref) => harness.segmentOf(ref))).toEqual(files.map(bodySegmentRef));
    expect(allIntact(harness, refs)).toBe(true);
    // No pending work carries over to the next compaction.
    harness.compact(2);
    expect(harness.compactor.writing).toBeUndefined();
    expect(new Set(fixture.source.bodySegments().map(({ number }) => number))).toEqual(
      new Set(files),
    );
  });

  test("compaction closes body segments that are full", () => {
    const harness = new Harness(2 * KIB);
    filled(harness, 5, 50 * KIB, 1_000);
    harness.compact(1);
    expect([harness.compactor.writing, harness.open]).toEqual([bodySegmentRef(3), 1]);
    harness.compactor.stop();
    harness.fixture.disk.run();
    expect([harness.compactor.writing, harness.open]).toEqual([undefined, 0]);
  });

  test("compaction reads entries in position order, regardless of their indexes", () => {
    const harness = new Harness();
    const refs = [2_000, 0, 1_000].flatMap((position) => harness.fixture.add(1, position));
    harness.compact(1);
    expect(harness.fixture.reads.map(({ position }) => position)).toEqual([0]);
    expect(allIntact(harness, refs)).toBe(true);
  });

  test("compaction copies empty bodies", () => {
    const harness = new Harness();
    const refs = harness.fixture.add(1, 0, [body(1, 0), body(2, 9), body(3, 0)]);
    harness.compact(1);
    expect(allIntact(harness, refs)).toBe(true);
  });

  test("compaction does not scan the map chunks of other segments", () => {
    const harness = new Harness();
    for (let at = 0; at < 80; at++) {
      harness.fixture.add(2, at * 200);
      harness.fixture.last += 1_023;
    }
    harness.compact(1);
    // One step finds that no chunk is left, and one finishes.
    expect([harness.steps, harness.compactor.writing]).toEqual([2, undefined]);
  });
});

describe("scans of the state machine, whose cost grows with the backlog", () => {
  test("entries without live bodies need no scan", () => {
    const harness = new Harness();
    for (const ref of filled(harness, 10, 50 * KIB)) harness.fixture.kill(ref);
    harness.compact(1);
    expect(harness.scans).toEqual([]);
    expect(harness.fixture.map.ledger.bodyEntries(1)).toBe(0);
  });

  test("one scan serves many reads, up to a limit on the bodies that it finds", () => {
    const harness = new Harness();
    const bodies = Array.from({ length: 1_000 }, (_, at) => body(at, 1));
    const refs = Array.from({ length: 10 }, (_, at) =>
      harness.fixture.add(1, at * 100 * KIB, bodies),
    ).flat();
    harness.compact(1);
    expect(harness.fixture.reads).toHaveLength(10);
    expect(harness.scans).toEqual([9_000, 1_000]);
    const sample = refs.filter((_, at) => at % 333 === 0);
    expect(allIntact(harness, sample)).toBe(true);
  });

  test("bodies that are released after a scan are not copied", () => {
    const harness = new Harness();
    const refs = filled(harness, 4, 50 * KIB);
    harness.begin(1);
    harness.run(2);
    expect(harness.scans).toEqual([12]);
    // These are all bodies of the second entry, and one of the third.
    const released = refs.slice(3, 7);
    for (const ref of released) harness.fixture.kill(ref);
    harness.run();
    expect(harness.fixture.areIntact(refs)).toEqual(refs.map((ref) => !released.includes(ref)));
  });
});

describe("compaction of corrupt entries", () => {
  function withCorruptBodies(): { harness: Harness; refs: BodyRef[]; corrupted: BodyRef[] } {
    const harness = new Harness();
    const refs = filled(harness, 5, 1_000);
    const corrupted = refs.filter((_, at) => at === 4 || at === 9);
    for (const ref of corrupted) harness.fixture.corrupt(ref);
    return { harness, refs, corrupted };
  }

  test("corrupt entries are repaired before they are copied", () => {
    const { harness, refs, corrupted } = withCorruptBodies();
    harness.onRepair = (entry) => {
      for (const ref of corrupted) if (ref.entry === entry) harness.fixture.corrupt(ref);
    };
    harness.compact(1);
    expect(harness.repaired).toEqual([2, 4]);
    expect(allIntact(harness, refs)).toBe(true);
    expect(isBodySegment(harness.segmentOf({ entry: logIndex(2), offset: 0 }) ?? 0)).toBe(true);
  });

  test("compaction continues only after all corrupt entries of one read have been through repair", () => {
    const { harness, refs } = withCorruptBodies();
    harness.begin(1);
    for (let step = 0; step < 100; step++) {
      harness.compactor.pump();
      harness.fixture.disk.step();
    }
    expect([harness.repaired, harness.ended]).toEqual([[2, 4], [undefined]]);
    expect(harness.fixture.areIntact(refs).filter((isValid) => !isValid)).toHaveLength(2);
  });

  test("compaction continues when repair has moved every entry of one read to another segment", () => {
    const harness = new Harness();
    const [corrupted] = harness.fixture.add(1, 0);
    harness.fixture.last += 5_000;
    const rest = harness.fixture.add(1, 1_000);
    if (corrupted === undefined) throw new Error("expected a body");
    harness.fixture.corrupt(corrupted);
    harness.onRepair = (entry) => {
      const location = harness.fixture.map.locate(entry);
      if (location !== undefined)
        harness.fixture.map.setLocation(entry, { ...location, segment: 9 });
    };
    harness.compact(1);
    expect([corrupted, ...rest].map((ref) => harness.segmentOf(ref))).toEqual([
      9,
      bodySegmentRef(1),
    ]);
  });

  test("no body is copied from an entry that is corrupt outside its records", () => {
    const harness = new Harness();
    const refs = filled(harness, 2, 1_000);
    harness.fixture.disk.contents("wal/1")[1] = 9;
    harness.compact(1);
    expect(harness.fixture.areIntact(refs)).toEqual([false, false, false, true, true, true]);
  });

  test("compaction skips entries that repair has moved", () => {
    const { harness, refs, corrupted } = withCorruptBodies();
    harness.onRepair = (entry) => {
      const location = harness.fixture.map.locate(entry);
      if (location !== undefined)
        harness.fixture.map.setLocation(entry, { ...location, segment: 9 });
    };
    harness.compact(1);
    expect(corrupted.map((ref) => harness.segmentOf(ref))).toEqual([9, 9]);
    const rest = refs.filter(({ entry }) => entry !== 2 && entry !== 4);
    expect(allIntact(harness, rest)).toBe(true);
  });

  test("compaction copies records that the repairer holds in memory, and keeps the neighbours of a lost record", () => {
    const { harness, refs, corrupted } = withCorruptBodies();
    const [first, second] = corrupted;
    if (first === undefined || second === undefined) throw new Error("expected two corrupt bodies");
    harness.heldRecord.set(first.entry, harness.fixture.record(first));
    harness.compact(1);
    expect(harness.repaired).toEqual([2, 4]);
    expect(harness.fixture.areIntact(refs)).toEqual(refs.map((ref) => ref !== second));
    expect(harness.fixture.map.ledger.bodyEntries(1)).toBe(0);
  });
});

describe("compaction with disk failures", () => {
  test("compaction on a full disk changes nothing and can be retried", () => {
    const harness = new Harness();
    const { fixture } = harness;
    const refs = filled(harness, 5, 50 * KIB);
    fixture.disk.spaceBytes = 700;
    harness.begin(1);
    harness.run();
    expect(harness.ended).toMatchObject([{ code: "no-space" }]);
    expect(harness.failures).toEqual([]);
    expect(new Set(refs.map((ref) => harness.segmentOf(ref)))).toEqual(new Set([1]));
    expect(() => fixture.disk.contents(fixture.source.path(1))).toThrow("no file");
    expect([harness.compactor.writing, harness.open]).toEqual([undefined, 0]);
    // The retry must not reuse the moves of the failed attempt.
    for (const ref of refs.splice(0, 2)) fixture.kill(ref);
    fixture.disk.spaceBytes = 100 * KIB;
    harness.ended.length = 0;
    harness.compact(1);
    expect(allIntact(harness, refs)).toBe(true);
  });

  test.each([
    [0, "no-space"],
    [8 * KIB, undefined],
  ])(
    "compaction leaves space for a manifest: with a reserve of %i bytes it ends with %s",
    (bytes, code) => {
      const harness = new Harness(1024 * KIB, 8 * KIB);
      const refs = filled(harness, 3, 1_000);
      harness.fixture.disk.spaceBytes = 8 * KIB;
      harness.reserveBytes = bytes;
      harness.begin(1);
      harness.run();
      expect(harness.ended.map((failure) => failure?.code)).toEqual([code]);
      expect(harness.fixture.disk.spaceBytes).toBeGreaterThanOrEqual(8 * KIB);
      expect(allIntact(harness, refs)).toBe(true);
    },
  );

  test("a full disk does not delete a body segment that the map already references", () => {
    const harness = new Harness();
    const { fixture } = harness;
    const refs = filled(harness, 3, 1_000);
    harness.compact(1);
    fixture.add(2, 0);
    fixture.disk.spaceBytes = 10;
    harness.begin(2);
    harness.run();
    expect(harness.ended).toMatchObject([{ code: "no-space" }]);
    expect(harness.open).toBe(0);
    expect(allIntact(harness, refs)).toBe(true);
  });

  test.each(["read", "write", "sync", "syncDirectory"])(
    "an I/O error in %s fails the store once and moves nothing",
    (failing) => {
      const harness = new Harness();
      const refs = filled(harness, 3, 50 * KIB);
      harness.fixture.disk.fault = (request) =>
        request === failing ? { code: "io", message: "I/O error" } : undefined;
      harness.begin(1);
      harness.run(30);
      expect(harness.failures).toMatchObject([{ code: "io" }]);
      expect(harness.ended).toEqual([]);
      expect(new Set(refs.map((ref) => harness.segmentOf(ref)))).toEqual(new Set([1]));
    },
  );
});

test("a stopped compactor moves nothing and reports nothing", () => {
  for (let steps = 0; steps < 16; steps++) {
    const harness = new Harness();
    const refs = filled(harness, 2, 50 * KIB);
    harness.begin(1);
    for (let step = 0; step < steps; step++) {
      harness.compactor.pump();
      harness.fixture.disk.step();
    }
    const before = [harness.ended.length, ...refs.map((ref) => harness.segmentOf(ref))];
    harness.compactor.stop();
    harness.begin(1);
    harness.run(20);
    const after = [harness.ended.length, ...refs.map((ref) => harness.segmentOf(ref))];
    expect(after, `after ${steps} steps`).toEqual(before);
    expect(harness.failures).toEqual([]);
    harness.fixture.source.close();
    harness.fixture.disk.run();
    expect(harness.open, `after ${steps} steps`).toBe(0);
  }
});

describe("compaction of batch records", () => {
  test("a few surviving messages do not retain their batch, and can be compacted again", () => {
    const harness = new Harness(1);
    const { fixture } = harness;
    const refs = fixture.add(1, 0, [Array.from({ length: 50 }, (_, at) => body(at))]);
    for (const ref of refs.slice(3)) fixture.kill(ref);
    for (const segment of [1, bodySegmentRef(1)]) {
      harness.compact(segment);
      expect(fixture.map.locate(1)?.length).toBe(blockTableBytes(3) + 3 * 108);
      expect(fixture.areIntact(refs)).toEqual(refs.map((_, at) => at < 3));
    }
  });

  test("an entry that is copied whole does not have all its messages extracted first", () => {
    const harness = new Harness(1);
    const refs = harness.fixture.add(1, 0, [Array.from({ length: 100 }, (_, at) => body(at, 1))]);
    const extract = vi.spyOn(TOY_FRAMING, "extract");
    harness.compact(1);
    const extracted = extract.mock.calls.length;
    extract.mockRestore();
    expect(extracted).toBeLessThan(refs.length);
    expect(harness.fixture.areIntact(refs)).not.toContain(false);
  });

  test("an entry is copied whole, and counts as live, while that is smaller than its live records", () => {
    const harness = new Harness(1);
    const { fixture } = harness;
    const refs = fixture.add(1, 0, [Array.from({ length: 100 }, (_, at) => body(at, 1))]);
    const wholeBytes = blockTableBytes(1) + (fixture.data.get(1)?.length ?? 0);
    for (const ref of refs.slice(45)) fixture.kill(ref);
    harness.compact(1);
    harness.compact(bodySegmentRef(1));
    expect(fixture.map.ledger.liveBytes(bodySegmentRef(2))).toBe(wholeBytes);
    for (const ref of refs.slice(5)) fixture.kill(ref);
    harness.compact(bodySegmentRef(2));
    expect(fixture.areIntact(refs)).toEqual(refs.map((_, at) => at < 5));
  });
});
