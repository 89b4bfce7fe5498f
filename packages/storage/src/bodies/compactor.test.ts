/** Tests `Compactor`: batching of reads, ordering of fsyncs and moves, corrupt entries and disk failures. */
import { crc32 } from "node:zlib";
import { type LogIndex, logIndex, Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { FILE_HEADER_BYTES } from "../io/file-header.ts";
import type { BodyRef, StoreFailure } from "../store-types.ts";
import { body, Shelf } from "../testing/body-fixture.ts";
import { TOY_FRAMING } from "../testing/toy-machine.ts";
import { blockTableBytes } from "./body-block.ts";
import { Compactor } from "./compactor.ts";
import { bodySegmentRef, isBodySegment, type SegmentRef } from "./segment-ledger.ts";

const KIB = 1024;
const SEQUENCE = 4;

class Scene {
  readonly shelf = new Shelf(crc32);
  readonly failures: StoreFailure[] = [];
  readonly ended: (StoreFailure | undefined)[] = [];
  readonly mended: number[] = [];
  onMend: (entry: LogIndex) => void = () => undefined;
  readonly kept = new Map<number, Uint8Array>();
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
  readonly compactor: Compactor;

  constructor(segmentBytesMax = 1024 * KIB, leftBytes = 0) {
    const { disk, map, source, group, folder, machine } = this.shelf;
    this.compactor = new Compactor({
      ...{ disk, crc32, group, framing: TOY_FRAMING, map, source, folder, segmentBytesMax },
      // Visits the bodies in reverse and twice, as the contract allows.
      live: {
        visitLiveBodies: (range, visit) => {
          const refs: BodyRef[] = [];
          machine.visitLiveBodies(range, (entry, offset) => refs.unshift({ entry, offset }));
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
      leftBytes,
      lastRead: () => this.lastRead,
      readsPast: (number) => this.completedRead >= number,
      nextSequence: () => SEQUENCE,
      failed: (failure) => this.failures.push(failure),
      mender: {
        mend: (entry, done) => {
          this.mended.push(entry);
          disk.freeBytes(() => {
            this.onMend(entry);
            done();
          });
        },
        kept: ({ entry }) => this.kept.get(entry),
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
    this.shelf.advance(logIndex(this.shelf.last));
    this.compactor.begin(segment, (failure) => this.ended.push(failure));
  }

  /** Pumps until the compaction ends, at most `steps` times. */
  run(steps = 1_000): void {
    for (let step = 0; step < steps && this.compactor.running; step++) {
      this.spent += this.compactor.pump();
      this.steps += 1;
      this.shelf.disk.run();
    }
  }

  compact(segment: SegmentRef): void {
    this.begin(segment);
    this.run();
    expect([this.ended, this.compactor.running]).toEqual([[undefined], false]);
    this.ended.length = 0;
  }

  segmentOf({ entry }: BodyRef): SegmentRef | undefined {
    return this.shelf.map.locate(entry)?.segment;
  }
}

/** Adds `count` entries of three bodies each, `apart` bytes apart. */
function filled(scene: Scene, count: number, apart: number, bytes = 100): BodyRef[] {
  return Array.from({ length: count }, (_, at) =>
    scene.shelf.add(1, at * apart, [body(at, bytes), body(at + 1, 60), body(at + 2, 30)]),
  ).flat();
}

/** Kills about a third of the bodies and returns the rest. */
function killSome(scene: Scene, refs: readonly BodyRef[], random: Prng): BodyRef[] {
  return refs.filter((ref) => {
    const dies = random.chance(1, 3);
    if (dies) scene.shelf.kill(ref);
    return !dies;
  });
}

function allRight(scene: Scene, refs: readonly BodyRef[]): boolean {
  return scene.shelf.areRight(refs).every((isRight) => isRight);
}

describe("compaction", () => {
  test("compaction moves live bodies out of a WAL segment and later out of body segments", () => {
    const random = new Prng(3);
    const scene = new Scene(2 * KIB);
    const { shelf, compactor } = scene;
    const refs: BodyRef[] = [];
    const others: BodyRef[] = [];
    // Some chunks of the entry map get a few entries and others none.
    while (shelf.last < 30_000) {
      const bodies = [1, 2, 3].map((at) => body(refs.length + at));
      refs.push(...shelf.add(1, refs.length * 15_000, bodies));
      others.push(...shelf.add(2, refs.length * 400));
      shelf.last += random.pick([0, 0, 0, 1, 900, 5_000]);
    }
    let alive = killSome(scene, refs, random);
    scene.compact(1);
    expect(scene.spent).toBe(shelf.reads.reduce((sum, { length }) => sum + length, 0));
    expect(shelf.map.ledger.bodyEntries(1)).toBe(0);
    expect([SEQUENCE - 1, SEQUENCE].map((at) => shelf.source.isHeld(1, at))).toEqual([true, false]);
    expect(allRight(scene, alive)).toBe(true);
    const moved = shelf.source.bodySegments().map(({ number }) => bodySegmentRef(number));
    expect(moved.length).toBeGreaterThan(1);
    for (const segment of moved) {
      if (segment === compactor.writing) continue;
      alive = killSome(scene, alive, random);
      scene.compact(segment);
      expect(shelf.map.ledger.bodyEntries(segment)).toBe(0);
    }
    expect(allRight(scene, alive)).toBe(true);
    expect(new Set(others.map((ref) => scene.segmentOf(ref)))).toEqual(new Set([2]));
  });

  test("compaction merges neighbouring entries into bounded reads and skips large gaps", () => {
    const scene = new Scene();
    const { shelf } = scene;
    const bytes = 112;
    const places: readonly (readonly [position: number, bodyBytes: number])[] = [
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
    const refs = places.flatMap(([position, length], at) => {
      return shelf.add(1, position, [body(at, length)]);
    });
    scene.compact(1);
    expect(shelf.reads.map(({ length }) => length)).toEqual([
      2 * bytes + 32 * KIB,
      bytes,
      256 * KIB,
      128 * KIB,
      128 * KIB + 1,
      300 * KIB + 12,
    ]);
    expect(allRight(scene, refs)).toBe(true);
  });

  test.each([1, 4])(
    "the map points at the copies of %i entries only after fsync and after earlier reads end",
    (count) => {
      const scene = new Scene();
      const refs = filled(scene, count, 50 * KIB);
      const { requests } = scene;
      scene.lastRead = 7;
      scene.completedRead = 6;
      scene.begin(1);
      scene.run(50);
      expect([scene.compactor.running, scene.compactor.reading]).toEqual([true, 1]);
      expect(requests.slice(requests.lastIndexOf("write"))).toEqual([
        "write",
        "sync",
        "syncDirectory",
      ]);
      expect(new Set(refs.map((ref) => scene.segmentOf(ref)))).toEqual(new Set([1]));
      // Reads that start later do not delay the move.
      scene.lastRead = 9;
      scene.completedRead = 7;
      scene.run();
      expect(scene.ended).toEqual([undefined]);
      expect(new Set(refs.map((ref) => scene.segmentOf(ref)))).toEqual(
        new Set([bodySegmentRef(1)]),
      );
    },
  );

  test("compaction starts a new body segment only when the current one is full", () => {
    const full = new Scene(2 * KIB);
    const refs = filled(full, 10, 50 * KIB, 1_000);
    full.compact(1);
    expect(full.shelf.source.bodyCount).toBe(5);
    // A segment that is exactly at the size limit is closed.
    const exact = new Scene(full.shelf.source.bodySegments()[0]?.bytes);
    filled(exact, 10, 50 * KIB, 1_000);
    exact.compact(1);
    expect(exact.shelf.source.bodyCount).toBe(5);
    expect(full.compactor.writing).toBeUndefined();
    expect(allRight(full, refs)).toBe(true);
    const wide = new Scene();
    const first = filled(wide, 3, 50 * KIB);
    wide.compact(1);
    const [second = []] = [wide.shelf.add(2, 0)];
    wide.compact(2);
    expect([wide.shelf.source.bodyCount, wide.compactor.writing]).toEqual([1, bodySegmentRef(1)]);
    expect(allRight(wide, [...first, ...second])).toBe(true);
  });

  test("a large compaction fsyncs every few MiB", () => {
    const scene = new Scene(100 * 1024 * KIB);
    for (let at = 0; at < 9; at++) scene.shelf.add(1, at * 1_300 * KIB, [body(at, 1_200 * KIB)]);
    scene.compact(1);
    const syncs = scene.requests.filter((request) => request.startsWith("sync"));
    expect(syncs).toEqual(["sync", "syncDirectory", "sync", "sync"]);
  });

  test("compaction fsyncs at exactly 4 MiB, counting the file header and block tables", () => {
    const around = FILE_HEADER_BYTES + 2 * (blockTableBytes(1) + TOY_FRAMING.prefixBytes);
    const syncs = [0, 1].map((less) => {
      const scene = new Scene(100 * 1024 * KIB);
      scene.shelf.add(1, 0, [body(1, 2 * 1024 * KIB)]);
      scene.shelf.add(1, 3 * 1024 * KIB, [body(2, 2 * 1024 * KIB - around - less)]);
      scene.shelf.add(1, 6 * 1024 * KIB);
      scene.compact(1);
      return scene.requests.filter((request) => request === "sync").length;
    });
    expect(syncs).toEqual([2, 1]);
  });

  test("compaction moves every entry even if each needs its own body segment", () => {
    const scene = new Scene(1);
    const { shelf } = scene;
    const refs = [0, 0, 0, 1_024, 1_024, 1_024].flatMap((apart, at) => {
      shelf.last += apart;
      return shelf.add(1, at * 50 * KIB);
    });
    scene.compact(1);
    const files = [1, 2, 3, 4, 5, 6];
    expect(refs.map((ref) => scene.segmentOf(ref))).toEqual(files.map(bodySegmentRef));
    expect(allRight(scene, refs)).toBe(true);
    // No pending work carries over to the next compaction.
    scene.compact(2);
    expect(scene.compactor.writing).toBeUndefined();
    expect(new Set(shelf.source.bodySegments().map(({ number }) => number))).toEqual(
      new Set(files),
    );
  });

  test("compaction closes body segments that are full", () => {
    const scene = new Scene(2 * KIB);
    filled(scene, 5, 50 * KIB, 1_000);
    scene.compact(1);
    expect([scene.compactor.writing, scene.open]).toEqual([bodySegmentRef(3), 1]);
    scene.compactor.stop();
    scene.shelf.disk.run();
    expect([scene.compactor.writing, scene.open]).toEqual([undefined, 0]);
  });

  test("compaction reads entries in position order, regardless of their indexes", () => {
    const scene = new Scene();
    const refs = [2_000, 0, 1_000].flatMap((position) => scene.shelf.add(1, position));
    scene.compact(1);
    expect(scene.shelf.reads.map(({ position }) => position)).toEqual([0]);
    expect(allRight(scene, refs)).toBe(true);
  });

  test("compaction copies empty bodies", () => {
    const scene = new Scene();
    const refs = scene.shelf.add(1, 0, [body(1, 0), body(2, 9), body(3, 0)]);
    scene.compact(1);
    expect(allRight(scene, refs)).toBe(true);
  });

  test("compaction scans eight map chunks per step and ends if the segment has no entries", () => {
    const scene = new Scene();
    for (let at = 0; at < 80; at++) {
      scene.shelf.add(2, at * 200);
      scene.shelf.last += 1_023;
    }
    scene.compact(1);
    // Ten steps of eight chunks, one step to find that none is left, and one to finish.
    expect([scene.steps, scene.compactor.writing]).toEqual([12, undefined]);
  });
});

describe("compaction of corrupt entries", () => {
  function withCorruptBodies(): { scene: Scene; refs: BodyRef[]; hurt: BodyRef[] } {
    const scene = new Scene();
    const refs = filled(scene, 5, 1_000);
    const hurt = refs.filter((_, at) => at === 4 || at === 9);
    for (const ref of hurt) scene.shelf.corrupt(ref);
    return { scene, refs, hurt };
  }

  test("corrupt entries are repaired before they are copied", () => {
    const { scene, refs, hurt } = withCorruptBodies();
    scene.onMend = (entry) => {
      for (const ref of hurt) if (ref.entry === entry) scene.shelf.corrupt(ref);
    };
    scene.compact(1);
    expect(scene.mended).toEqual([2, 4]);
    expect(allRight(scene, refs)).toBe(true);
    expect(isBodySegment(scene.segmentOf({ entry: logIndex(2), offset: 0 }) ?? 0)).toBe(true);
  });

  test("compaction waits for all repairs of a run before it continues", () => {
    const { scene, refs } = withCorruptBodies();
    scene.begin(1);
    for (let step = 0; step < 100; step++) {
      scene.compactor.pump();
      scene.shelf.disk.step();
    }
    expect([scene.mended, scene.ended]).toEqual([[2, 4], [undefined]]);
    expect(scene.shelf.areRight(refs).filter((isRight) => !isRight)).toHaveLength(2);
  });

  test("compaction continues when repair has moved every entry of the run", () => {
    const scene = new Scene();
    const [hurt] = scene.shelf.add(1, 0);
    scene.shelf.last += 5_000;
    const rest = scene.shelf.add(1, 1_000);
    if (hurt === undefined) throw new Error("a body");
    scene.shelf.corrupt(hurt);
    scene.onMend = (entry) => {
      const place = scene.shelf.map.locate(entry);
      if (place !== undefined) scene.shelf.map.setLocation(entry, { ...place, segment: 9 });
    };
    scene.compact(1);
    expect([hurt, ...rest].map((ref) => scene.segmentOf(ref))).toEqual([9, bodySegmentRef(1)]);
  });

  test("no body is copied from an entry that is corrupt outside its records", () => {
    const scene = new Scene();
    const refs = filled(scene, 2, 1_000);
    scene.shelf.disk.contents("wal/1")[1] = 9;
    scene.compact(1);
    expect(scene.shelf.areRight(refs)).toEqual([false, false, false, true, true, true]);
  });

  test("compaction skips entries that repair has moved", () => {
    const { scene, refs, hurt } = withCorruptBodies();
    scene.onMend = (entry) => {
      const place = scene.shelf.map.locate(entry);
      if (place !== undefined) scene.shelf.map.setLocation(entry, { ...place, segment: 9 });
    };
    scene.compact(1);
    expect(hurt.map((ref) => scene.segmentOf(ref))).toEqual([9, 9]);
    const rest = refs.filter(({ entry }) => entry !== 2 && entry !== 4);
    expect(allRight(scene, rest)).toBe(true);
  });

  test("compaction copies records held by repair and keeps the neighbours of a lost record", () => {
    const { scene, refs, hurt } = withCorruptBodies();
    const [first, second] = hurt;
    if (first === undefined || second === undefined) throw new Error("expected two corrupt bodies");
    scene.kept.set(first.entry, scene.shelf.record(first));
    scene.compact(1);
    expect(scene.mended).toEqual([2, 4]);
    expect(scene.shelf.areRight(refs)).toEqual(refs.map((ref) => ref !== second));
    expect(scene.shelf.map.ledger.bodyEntries(1)).toBe(0);
  });
});

describe("compaction with disk failures", () => {
  test("compaction on a full disk changes nothing and can be retried", () => {
    const scene = new Scene();
    const { shelf } = scene;
    const refs = filled(scene, 5, 50 * KIB);
    shelf.disk.spaceBytes = 700;
    scene.begin(1);
    scene.run();
    expect(scene.ended).toMatchObject([{ code: "no-space" }]);
    expect(scene.failures).toEqual([]);
    expect(new Set(refs.map((ref) => scene.segmentOf(ref)))).toEqual(new Set([1]));
    expect(() => shelf.disk.contents(shelf.source.path(1))).toThrow("no file");
    expect([scene.compactor.writing, scene.open]).toEqual([undefined, 0]);
    // The retry must not reuse the moves of the failed attempt.
    for (const ref of refs.splice(0, 2)) shelf.kill(ref);
    shelf.disk.spaceBytes = 100 * KIB;
    scene.ended.length = 0;
    scene.compact(1);
    expect(allRight(scene, refs)).toBe(true);
  });

  test.each([
    [0, "no-space"],
    [8 * KIB, undefined],
  ])(
    "compaction leaves space for a manifest: with a reserve of %i bytes it ends with %s",
    (bytes, code) => {
      const scene = new Scene(1024 * KIB, 8 * KIB);
      const refs = filled(scene, 3, 1_000);
      scene.shelf.disk.spaceBytes = 8 * KIB;
      scene.reserveBytes = bytes;
      scene.begin(1);
      scene.run();
      expect(scene.ended.map((failure) => failure?.code)).toEqual([code]);
      expect(scene.shelf.disk.spaceBytes).toBeGreaterThanOrEqual(8 * KIB);
      expect(allRight(scene, refs)).toBe(true);
    },
  );

  test("a full disk does not delete a body segment that the map already references", () => {
    const scene = new Scene();
    const { shelf } = scene;
    const refs = filled(scene, 3, 1_000);
    scene.compact(1);
    shelf.add(2, 0);
    shelf.disk.spaceBytes = 10;
    scene.begin(2);
    scene.run();
    expect(scene.ended).toMatchObject([{ code: "no-space" }]);
    expect(scene.open).toBe(0);
    expect(allRight(scene, refs)).toBe(true);
  });

  test.each(["read", "write", "sync", "syncDirectory"])(
    "an I/O error in %s fails the store once and moves nothing",
    (failing) => {
      const scene = new Scene();
      const refs = filled(scene, 3, 50 * KIB);
      scene.shelf.disk.fault = (request) =>
        request === failing ? { code: "io", message: "cable out" } : undefined;
      scene.begin(1);
      scene.run(30);
      expect(scene.failures).toMatchObject([{ code: "io" }]);
      expect(scene.ended).toEqual([]);
      expect(new Set(refs.map((ref) => scene.segmentOf(ref)))).toEqual(new Set([1]));
    },
  );
});

test("a stopped compactor moves nothing and reports nothing", () => {
  for (let steps = 0; steps < 16; steps++) {
    const scene = new Scene();
    const refs = filled(scene, 2, 50 * KIB);
    scene.begin(1);
    for (let step = 0; step < steps; step++) {
      scene.compactor.pump();
      scene.shelf.disk.step();
    }
    const before = [scene.ended.length, ...refs.map((ref) => scene.segmentOf(ref))];
    scene.compactor.stop();
    scene.begin(1);
    scene.run(20);
    const after = [scene.ended.length, ...refs.map((ref) => scene.segmentOf(ref))];
    expect(after, `after ${steps} steps`).toEqual(before);
    expect(scene.failures).toEqual([]);
    scene.shelf.source.close();
    scene.shelf.disk.run();
    expect(scene.open, `after ${steps} steps`).toBe(0);
  }
});
