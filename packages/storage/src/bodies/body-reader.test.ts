/** Tests `BodyReader`: merging of reads, read-ahead, the entry cache and corrupt bodies. */
import { crc32 } from "node:zlib";
import { equalBytes, type LogIndex, logIndex, Prng, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { type BodyRef, LOST_BODY, type StoreResult } from "../store-types.ts";
import { body, Shelf } from "../testing/body-fixture.ts";
import { TOY_FRAMING } from "../testing/toy-machine.ts";
import { BodyReader } from "./body-reader.ts";
import { EntryCache } from "./entry-cache.ts";
import { RUN_BYTES_MAX } from "./run-cache.ts";
import { bodySegmentRef } from "./segment-ledger.ts";

const KIB = 1024;
const OWN = term(5);

class Scene {
  readonly shelf = new Shelf(crc32);
  readonly cache = new EntryCache(1024 * KIB);
  /** The repairs that were requested, and a hook that simulates their effect. */
  readonly mended: number[] = [];
  readonly wanted: BodyRef[] = [];
  onMend: (entry: LogIndex) => void = () => undefined;
  readonly kept = new Map<number, Uint8Array>();
  readonly reader = new BodyReader({
    map: this.shelf.map,
    cache: this.cache,
    source: this.shelf.source,
    framing: TOY_FRAMING,
    crc32,
    mender: {
      mend: (entry, done, offsets = []) => {
        this.mended.push(entry);
        for (const offset of offsets) this.wanted.push({ entry, offset });
        this.shelf.disk.freeBytes(() => {
          this.onMend(entry);
          done();
        });
      },
      kept: ({ entry }) => this.kept.get(entry),
      isStopped: false,
    },
  });

  /** Starts a read and returns the array that will receive its results. */
  startRead(refs: readonly BodyRef[]): StoreResult<readonly Uint8Array[]>[] {
    const answers: StoreResult<readonly Uint8Array[]>[] = [];
    this.reader.read(refs, (answer) => answers.push(answer));
    return answers;
  }

  read(refs: readonly BodyRef[]): readonly Uint8Array[] {
    const answers = this.startRead(refs);
    this.shelf.disk.run();
    const [answer] = answers;
    if (answers.length !== 1 || answer?.ok !== true) throw new Error(JSON.stringify(answers));
    return answer.value;
  }

  /** Returns, for each body, whether it is read back intact. */
  areRight(refs: readonly BodyRef[]): boolean[] {
    const records = this.read(refs);
    return refs.map((ref, at) => equalBytes(records[at] ?? LOST_BODY, this.shelf.record(ref)));
  }

  expectRead(refs: readonly BodyRef[]): void {
    expect(this.areRight(refs)).toEqual(refs.map(() => true));
  }

  /** Returns and clears the recorded WAL reads, formatted as `segment: from-to`. */
  takeReads(): string[] {
    return this.shelf.reads
      .splice(0)
      .map(({ segment, position, length }) => `${segment}: ${position}-${position + length}`);
  }

  /** Adds `count` contiguous entries with one body each, starting at `position` in the segment. */
  addContiguous(segment: number, count: number, bytes: number, position = 0): BodyRef[] {
    let at = position;
    return Array.from({ length: count }, () => {
      const refs = this.shelf.add(segment, at, [body(this.shelf.last, bytes)]);
      at += this.shelf.map.locate(this.shelf.last)?.length ?? 0;
      return refs;
    }).flat();
  }
}

describe("reading bodies from disk", () => {
  test("bodies are returned in request order, and neighbours share one disk read", () => {
    const scene = new Scene();
    const near = [0, 5_000, 20_000].flatMap((at) => scene.shelf.add(1, at));
    const far = scene.shelf.add(1, 100_000, [body(1), body(2), body(3)]);
    const elsewhere = scene.shelf.add(2, 20_500);
    const refs = [...elsewhere, ...far, ...near];
    scene.expectRead(new Prng(1).shuffle(refs));
    const end = (entry: number): number => {
      const place = scene.shelf.map.locate(entry);
      return (place?.position ?? 0) + (place?.length ?? 0);
    };
    expect(scene.takeReads()).toEqual([
      `1: 0-${end(3)}`,
      `1: 100000-${end(4)}`,
      `2: 20500-${end(5)}`,
    ]);
    // A repeated read is served from the cache.
    scene.expectRead(refs);
    expect(scene.takeReads()).toEqual([]);
    expect(scene.reader.cacheBytes).toBeGreaterThan(20_000);
  });

  test("reads are merged up to a gap of 16 KiB and a total of 256 KiB", () => {
    const scene = new Scene();
    const bytes = 112;
    const near = scene.shelf.add(1, 0);
    const next = scene.shelf.add(1, bytes + 16 * KIB);
    const apart = scene.shelf.add(1, 2 * bytes + 32 * KIB + 1);
    const whole = scene.addContiguous(2, 2, 128 * KIB - 12);
    const long = scene.addContiguous(3, 2, 128 * KIB - 11);
    scene.expectRead([...near, ...next, ...apart, ...whole, ...long]);
    expect(scene.shelf.reads.map(({ length }) => length)).toEqual([
      2 * bytes + 16 * KIB,
      bytes,
      256 * KIB,
      128 * KIB + 1,
      128 * KIB + 1,
    ]);
  });

  test("reads are limited in size, and an oversized entry is read alone and once", () => {
    const scene = new Scene();
    const refs = [...scene.addContiguous(1, 7, 100 * KIB), ...scene.addContiguous(2, 3, 300 * KIB)];
    refs.push(...scene.shelf.add(3, 0, [body(1, 200 * KIB), body(2, 100 * KIB)]));
    scene.expectRead(refs);
    expect(scene.shelf.reads.map(({ segment }) => segment)).toEqual([1, 1, 1, 1, 2, 2, 2, 3]);
    for (const { segment, length } of scene.shelf.reads)
      if (segment === 1) expect(length).toBeLessThanOrEqual(RUN_BYTES_MAX);
  });

  test("scattered bodies are read eight at a time, regardless of their number and size", () => {
    const scene = new Scene();
    const refs = Array.from({ length: 20 }, (_, at) =>
      scene.shelf.add(1, at * 1_500 * KIB, [body(at, 1_200 * KIB)]),
    ).flat();
    const answers = scene.startRead(refs);
    expect(scene.shelf.disk.pending).toBe(8);
    scene.shelf.disk.run();
    expect(answers).toMatchObject([{ ok: true }]);
    // The bodies exceed the shared cache, yet none is read twice.
    expect(scene.shelf.reads.length).toBe(20);
    expect(scene.reader.cacheBytes).toBeLessThan(10_000 * KIB);
  });

  test("read-ahead applies only to sequential reads and stays within the segment", () => {
    const scene = new Scene();
    const refs = scene.addContiguous(1, 40, 2 * KIB);
    // Read-ahead skips an index that is not in the map.
    scene.shelf.last += 1;
    const behind = scene.addContiguous(1, 20, 2 * KIB, 41 * (2 * KIB + 12));
    const next = scene.addContiguous(2, 20, 2 * KIB);
    for (const ref of [...refs, ...behind]) scene.expectRead([ref]);
    const end = 61 * (2 * KIB + 12);
    expect(scene.takeReads()).toEqual([`1: 0-${2 * KIB + 12}`, `1: ${2 * KIB + 12}-${end}`]);
    scene.expectRead(next.slice(10, 11));
    expect(scene.takeReads()).toEqual([`2: ${10 * (2 * KIB + 12)}-${11 * (2 * KIB + 12)}`]);
  });

  test("read-ahead covers at most 256 KiB", () => {
    const scene = new Scene();
    const around = 4 + TOY_FRAMING.prefixBytes;
    for (const ref of scene.addContiguous(1, 250, 4 * KIB - around)) scene.expectRead([ref]);
    const lengths = scene.shelf.reads.map(({ length }) => length / KIB);
    expect(lengths).toEqual([4, 256, 256, 256, 228]);
  });

  test("read-ahead covers at most 256 entries", () => {
    const scene = new Scene();
    for (const ref of scene.addContiguous(1, 300, 10)) scene.expectRead([ref]);
    expect(scene.shelf.reads.map(({ length }) => length / 22)).toEqual([1, 256, 43]);
  });

  test("an I/O error fails the request exactly once", () => {
    const scene = new Scene();
    const refs = [0, 1, 2].flatMap((at) => scene.shelf.add(1, at * 100_000));
    scene.shelf.disk.fault = () => ({ code: "io", message: "cable out" });
    const answers = scene.startRead(refs);
    scene.shelf.disk.run();
    expect(answers).toEqual([{ ok: false, failure: { code: "io", message: "cable out" } }]);
    expect(scene.reader.isPast(scene.reader.lastNumber)).toBe(true);
    scene.shelf.disk.fault = undefined;
    scene.expectRead(refs);
  });

  test("isPast becomes true only when all requests up to that number have completed", () => {
    const scene = new Scene();
    const [first = [], second = []] = [scene.shelf.add(1, 0), scene.shelf.add(2, 0)];
    const { reader } = scene;
    const before = reader.lastNumber;
    scene.startRead(first);
    const between = reader.lastNumber;
    scene.startRead(second);
    expect([before, between, reader.lastNumber].map((at) => reader.isPast(at))).toEqual([
      true,
      false,
      false,
    ]);
    scene.shelf.disk.step();
    expect([between, reader.lastNumber].map((at) => reader.isPast(at))).toEqual([true, false]);
    scene.shelf.disk.run();
    expect(reader.isPast(reader.lastNumber)).toBe(true);
  });
});

describe("reading cached bodies", () => {
  test("cached bodies are returned synchronously and verified unless this leader wrote them", () => {
    const scene = new Scene();
    const refs = [1, 2].flatMap((at) => scene.shelf.add(1, at * 1_000, [body(at), body(at + 7)]));
    for (const [index, data] of scene.shelf.data) {
      const entry = { index: logIndex(index), term: term(3 + index), kind: "commands" as const };
      scene.cache.push({ ...entry, data: data.slice() });
    }
    expect(scene.startRead(refs)).toMatchObject([{ ok: true }]);
    expect(scene.takeReads()).toEqual([]);
    // An entry from another leader may arrive with bodies that were corrupt on that node's disk.
    scene.cache.ownTerm = OWN;
    for (const index of [1, 2]) scene.cache.get(index)?.data.fill(0, 30, 40);
    expect(scene.areRight(refs)).toEqual([true, true, false, true]);
    expect(scene.takeReads().length).toBe(1);
  });
});

describe("reading corrupt bodies", () => {
  function withCorruptBodies(): { scene: Scene; refs: BodyRef[]; hurt: BodyRef[] } {
    const scene = new Scene();
    const refs = [0, 1, 2, 3].flatMap((at) => {
      return scene.shelf.add(1, at * 1_000, [body(at), body(at + 50)]);
    });
    const hurt = refs.filter((_, at) => at === 2 || at === 5);
    for (const ref of hurt) scene.shelf.corrupt(ref);
    return { scene, refs, hurt };
  }

  test("corrupt bodies are repaired before they are returned, once per entry", () => {
    const { scene, refs, hurt } = withCorruptBodies();
    scene.onMend = (entry) => {
      for (const ref of hurt) if (ref.entry === entry) scene.shelf.corrupt(ref);
      scene.reader.forget();
    };
    scene.expectRead(refs);
    expect(scene.mended).toEqual([2, 3]);
    expect(scene.wanted, "intact neighbours are not repaired").toEqual(hurt);
    scene.expectRead(refs);
    expect(scene.mended).toEqual([2, 3]);
  });

  test("a body that is still corrupt after repair comes from memory or is reported as lost", () => {
    const { scene, refs, hurt } = withCorruptBodies();
    const [first, second] = hurt;
    if (first === undefined || second === undefined) throw new Error("expected two corrupt bodies");
    scene.kept.set(first.entry, scene.shelf.record(first));
    const records = scene.read(refs);
    const expected = refs.map((ref) => (ref === second ? LOST_BODY : scene.shelf.record(ref)));
    expect(records).toEqual(expected);
    expect(records[5]).toBe(LOST_BODY);
  });

  test("a body is reported as lost if its entry is missing or not yet on disk", () => {
    const scene = new Scene();
    const [ref] = scene.shelf.add(1, 0);
    if (ref === undefined) throw new Error("a body");
    scene.shelf.map.setLocation(1, { segment: 0, position: 0, length: 9, kind: 1, crc: 0 });
    expect(scene.read([ref, { entry: logIndex(99), offset: 4 }])).toEqual([LOST_BODY, LOST_BODY]);
    expect(scene.mended).toEqual([1, 99]);
  });

  test("reading from a missing body segment fails the request with corruption", () => {
    const scene = new Scene();
    const [ref] = scene.shelf.add(1, 0);
    if (ref === undefined) throw new Error("a body");
    scene.shelf.source.addBodySegment(7, 1_000);
    const place = { segment: bodySegmentRef(7), position: 16, length: 200, kind: 0, crc: 1 };
    scene.shelf.map.setLocation(1, place);
    const answers = scene.startRead([ref]);
    scene.shelf.disk.run();
    expect(answers).toMatchObject([{ ok: false, failure: { code: "damaged" } }]);
  });
});
