/** Tests `BodyReader`: merging of reads, read-ahead, the entry cache and corrupt bodies. */
import { crc32 } from "node:zlib";
import { equalBytes, type LogIndex, logIndex, must, Prng, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { type BodyRef, LOST_BODY } from "../api/store-types.ts";
import type { StoreResult } from "../io/store-result.ts";
import { BodyFixture, body } from "../testing/body-fixture.ts";
import { TOY_FRAMING, toyBodies } from "../testing/toy-machine.ts";
import { BodyReader } from "./body-reader.ts";
import { EntryCache } from "./entry-cache.ts";
import { EntrySlices } from "./entry-slices.ts";
import { RANGE_BYTES_MAX } from "./range-cache.ts";
import { bodySegmentRef } from "./segment-ledger.ts";

const KIB = 1024;
const OWN = term(5);

class Harness {
  readonly fixture = new BodyFixture(crc32);
  readonly cache = new EntryCache(1024 * KIB);
  /** The repairs that were requested, and a hook that simulates their effect. */
  readonly repaired: number[] = [];
  readonly wanted: BodyRef[] = [];
  onRepair: (entry: LogIndex) => void = () => undefined;
  readonly heldRecord = new Map<number, Uint8Array>();
  readonly reader = new BodyReader({
    slices: new EntrySlices({ framing: TOY_FRAMING, crc32, map: this.fixture.map }),
    map: this.fixture.map,
    cache: this.cache,
    source: this.fixture.source,
    framing: TOY_FRAMING,
    crc32,
    repairer: {
      repair: (entry, done, offsets = []) => {
        this.repaired.push(entry);
        for (const offset of offsets) this.wanted.push({ entry, offset });
        this.fixture.disk.freeBytes(() => {
          this.onRepair(entry);
          done();
        });
      },
      heldRecord: ({ entry }) => this.heldRecord.get(entry),
      isStopped: false,
    },
  });

  /** Starts a read and returns the array that will receive its results. */
  startRead(refs: readonly BodyRef[]): StoreResult<readonly Uint8Array[]>[] {
    const results: StoreResult<readonly Uint8Array[]>[] = [];
    this.reader.read(refs, (result) => results.push(result));
    return results;
  }

  read(refs: readonly BodyRef[]): readonly Uint8Array[] {
    const results = this.startRead(refs);
    this.fixture.disk.run();
    const [result] = results;
    if (results.length !== 1 || result?.ok !== true) throw new Error(JSON.stringify(results));
    return result.value;
  }

  /** Returns, for each body, whether it is read back intact. */
  areIntact(refs: readonly BodyRef[]): boolean[] {
    const records = this.read(refs);
    return refs.map((ref, at) => equalBytes(records[at] ?? LOST_BODY, this.fixture.record(ref)));
  }

  expectRead(refs: readonly BodyRef[]): void {
    expect(this.areIntact(refs)).toEqual(refs.map(() => true));
  }

  /** Returns and clears the recorded WAL reads, formatted as `segment: from-to`. */
  takeReads(): string[] {
    return this.fixture.reads
      .splice(0)
      .map(({ segment, position, length }) => `${segment}: ${position}-${position + length}`);
  }

  /** Adds `count` contiguous entries with one body each, starting at `position` in the segment. */
  addContiguous(segment: number, count: number, bytes: number, position = 0): BodyRef[] {
    let at = position;
    return Array.from({ length: count }, () => {
      const refs = this.fixture.add(segment, at, [body(this.fixture.last, bytes)]);
      at += this.fixture.map.locate(this.fixture.last)?.length ?? 0;
      return refs;
    }).flat();
  }
}

describe("reading bodies from disk", () => {
  test("bodies are returned in request order, and neighbours share one disk read", () => {
    const harness = new Harness();
    const near = [0, 5_000, 20_000].flatMap((at) => harness.fixture.add(1, at));
    const far = harness.fixture.add(1, 100_000, [body(1), body(2), body(3)]);
    const elsewhere = harness.fixture.add(2, 20_500);
    const refs = [...elsewhere, ...far, ...near];
    harness.expectRead(new Prng(1).shuffle(refs));
    const end = (entry: number): number => {
      const location = harness.fixture.map.locate(entry);
      return (location?.position ?? 0) + (location?.length ?? 0);
    };
    expect(harness.takeReads()).toEqual([
      `1: 0-${end(3)}`,
      `1: 100000-${end(4)}`,
      `2: 20500-${end(5)}`,
    ]);
    // A repeated read is served from the cache.
    harness.expectRead(refs);
    expect(harness.takeReads()).toEqual([]);
    expect(harness.reader.cacheBytes).toBeGreaterThan(20_000);
  });

  test("concurrent requests read the entries that they have in common once", () => {
    const harness = new Harness();
    const refs = harness.addContiguous(1, 3, 988);
    const wanted = [refs.slice(0, 2), refs.slice(1, 2), refs.slice(1)];
    const results = wanted.map((some) => harness.startRead(some));
    harness.fixture.disk.run();
    expect(harness.takeReads()).toEqual(["1: 0-2000", "1: 2000-3000"]);
    expect(results).toEqual(
      wanted.map((some) => [{ ok: true, value: some.map((ref) => harness.fixture.record(ref)) }]),
    );
  });

  test("a read that was in flight during a repair is repeated", () => {
    const harness = new Harness();
    const results = harness.startRead(harness.addContiguous(1, 1, 988));
    harness.reader.forget();
    harness.fixture.disk.run();
    expect(harness.takeReads()).toEqual(["1: 0-1000", "1: 0-1000"]);
    expect(results).toMatchObject([{ ok: true }]);
  });

  test("reads are merged up to a gap of 16 KiB and a total of 256 KiB", () => {
    const harness = new Harness();
    const bytes = 112;
    const near = harness.fixture.add(1, 0);
    const next = harness.fixture.add(1, bytes + 16 * KIB);
    const apart = harness.fixture.add(1, 2 * bytes + 32 * KIB + 1);
    const whole = harness.addContiguous(2, 2, 128 * KIB - 12);
    const long = harness.addContiguous(3, 2, 128 * KIB - 11);
    harness.expectRead([...near, ...next, ...apart, ...whole, ...long]);
    expect(harness.fixture.reads.map(({ length }) => length)).toEqual([
      2 * bytes + 16 * KIB,
      bytes,
      256 * KIB,
      128 * KIB + 1,
      128 * KIB + 1,
    ]);
  });

  test("reads are limited in size, and an oversized entry is read alone and once", () => {
    const harness = new Harness();
    const refs = [
      ...harness.addContiguous(1, 7, 100 * KIB),
      ...harness.addContiguous(2, 3, 300 * KIB),
    ];
    refs.push(...harness.fixture.add(3, 0, [body(1, 200 * KIB), body(2, 100 * KIB)]));
    harness.expectRead(refs);
    expect(harness.fixture.reads.map(({ segment }) => segment)).toEqual([1, 1, 1, 1, 2, 2, 2, 3]);
    for (const { segment, length } of harness.fixture.reads)
      if (segment === 1) expect(length).toBeLessThanOrEqual(RANGE_BYTES_MAX);
  });

  test("large scattered bodies are read eight at a time", () => {
    const harness = new Harness();
    const refs = Array.from({ length: 20 }, (_, at) =>
      harness.fixture.add(1, at * 1_500 * KIB, [body(at, 1_200 * KIB)]),
    ).flat();
    const results = harness.startRead(refs);
    expect(harness.fixture.disk.pending).toBe(8);
    harness.fixture.disk.run();
    expect(results).toMatchObject([{ ok: true }]);
    // The bodies exceed the shared cache, yet none is read twice.
    expect(harness.fixture.reads.length).toBe(20);
    expect(harness.reader.cacheBytes).toBeLessThan(10_000 * KIB);
  });

  test("read-ahead applies only to sequential reads and stays within the segment", () => {
    const harness = new Harness();
    const refs = harness.addContiguous(1, 40, 2 * KIB);
    // Read-ahead skips an index that is not in the map.
    harness.fixture.last += 1;
    const behind = harness.addContiguous(1, 20, 2 * KIB, 41 * (2 * KIB + 12));
    const next = harness.addContiguous(2, 20, 2 * KIB);
    for (const ref of [...refs, ...behind]) harness.expectRead([ref]);
    const end = 61 * (2 * KIB + 12);
    expect(harness.takeReads()).toEqual([`1: 0-${2 * KIB + 12}`, `1: ${2 * KIB + 12}-${end}`]);
    harness.expectRead(next.slice(10, 11));
    expect(harness.takeReads()).toEqual([`2: ${10 * (2 * KIB + 12)}-${11 * (2 * KIB + 12)}`]);
  });

  test("read-ahead covers at most 256 KiB", () => {
    const harness = new Harness();
    const around = 4 + TOY_FRAMING.prefixBytes;
    for (const ref of harness.addContiguous(1, 250, 4 * KIB - around)) harness.expectRead([ref]);
    const lengths = harness.fixture.reads.map(({ length }) => length / KIB);
    expect(lengths).toEqual([4, 256, 256, 256, 228]);
  });

  test("read-ahead covers at most 256 entries", () => {
    const harness = new Harness();
    for (const ref of harness.addContiguous(1, 300, 10)) harness.expectRead([ref]);
    expect(harness.fixture.reads.map(({ length }) => length / 22)).toEqual([1, 256, 43]);
  });

  test("an I/O error fails the request exactly once", () => {
    const harness = new Harness();
    const refs = [0, 1, 2].flatMap((at) => harness.fixture.add(1, at * 100_000));
    harness.fixture.disk.fault = () => ({ code: "io", message: "I/O error" });
    const results = harness.startRead(refs);
    harness.fixture.disk.run();
    expect(results).toEqual([{ ok: false, failure: { code: "io", message: "I/O error" } }]);
    expect(harness.reader.isPast(harness.reader.lastNumber)).toBe(true);
    harness.fixture.disk.fault = undefined;
    harness.expectRead(refs);
  });

  test("isPast becomes true only when all requests up to that number have completed", () => {
    const harness = new Harness();
    const [first = [], second = []] = [harness.fixture.add(1, 0), harness.fixture.add(2, 0)];
    const { reader } = harness;
    const before = reader.lastNumber;
    harness.startRead(first);
    const between = reader.lastNumber;
    harness.startRead(second);
    expect([before, between, reader.lastNumber].map((at) => reader.isPast(at))).toEqual([
      true,
      false,
      false,
    ]);
    harness.fixture.disk.step();
    expect([between, reader.lastNumber].map((at) => reader.isPast(at))).toEqual([true, false]);
    harness.fixture.disk.run();
    expect(reader.isPast(reader.lastNumber)).toBe(true);
  });
});

describe("reading cached bodies", () => {
  test("cached bodies are returned synchronously, and are verified unless this node wrote them as the leader", () => {
    const harness = new Harness();
    const refs = [1, 2].flatMap((at) =>
      harness.fixture.add(1, at * 1_000, [body(at), body(at + 7)]),
    );
    for (const [index, data] of harness.fixture.data) {
      const entry = { index: logIndex(index), term: term(3 + index), kind: "commands" as const };
      harness.cache.push({ ...entry, data: data.slice() });
    }
    expect(harness.startRead(refs)).toMatchObject([{ ok: true }]);
    expect(harness.takeReads()).toEqual([]);
    // An entry from another leader may arrive with bodies that were corrupt on that node's disk.
    harness.cache.ownTerm = OWN;
    for (const index of [1, 2]) harness.cache.get(index)?.data.fill(0, 30, 40);
    expect(harness.areIntact(refs)).toEqual([true, true, false, true]);
    expect(harness.takeReads().length).toBe(1);
  });
});

describe("reading corrupt bodies", () => {
  function withCorruptBodies(): { harness: Harness; refs: BodyRef[]; corrupted: BodyRef[] } {
    const harness = new Harness();
    const refs = [0, 1, 2, 3].flatMap((at) => {
      return harness.fixture.add(1, at * 1_000, [body(at), body(at + 50)]);
    });
    const corrupted = refs.filter((_, at) => at === 2 || at === 5);
    for (const ref of corrupted) harness.fixture.corrupt(ref);
    return { harness, refs, corrupted };
  }

  test("corrupt bodies are repaired before they are returned, once per entry", () => {
    const { harness, refs, corrupted } = withCorruptBodies();
    harness.onRepair = (entry) => {
      for (const ref of corrupted) if (ref.entry === entry) harness.fixture.corrupt(ref);
      harness.reader.forget();
    };
    harness.expectRead(refs);
    expect(harness.repaired).toEqual([2, 3]);
    expect(harness.wanted, "intact neighbours are not repaired").toEqual(corrupted);
    harness.expectRead(refs);
    expect(harness.repaired).toEqual([2, 3]);
  });

  test("a body that is still corrupt on disk after repair is served from the repairer's memory or reported as lost", () => {
    const { harness, refs, corrupted } = withCorruptBodies();
    const [first, second] = corrupted;
    if (first === undefined || second === undefined) throw new Error("expected two corrupt bodies");
    harness.heldRecord.set(first.entry, harness.fixture.record(first));
    const records = harness.read(refs);
    const expected = refs.map((ref) => (ref === second ? LOST_BODY : harness.fixture.record(ref)));
    expect(records).toEqual(expected);
    expect(records[5]).toBe(LOST_BODY);
  });

  test("a body is reported as lost if its entry is missing or not yet on disk", () => {
    const harness = new Harness();
    const [ref] = harness.fixture.add(1, 0);
    if (ref === undefined) throw new Error("expected a body");
    harness.fixture.map.setLocation(1, { segment: 0, position: 0, length: 9, kind: 1, crc: 0 });
    expect(harness.read([ref, { entry: logIndex(99), offset: 4 }])).toEqual([LOST_BODY, LOST_BODY]);
    expect(harness.repaired).toEqual([1, 99]);
  });

  test("reading from a missing body segment fails the request with corruption", () => {
    const harness = new Harness();
    const [ref] = harness.fixture.add(1, 0);
    if (ref === undefined) throw new Error("expected a body");
    harness.fixture.source.addBodySegment(7, 1_000);
    const location = { segment: bodySegmentRef(7), position: 16, length: 200, kind: 0, crc: 1 };
    harness.fixture.map.setLocation(1, location);
    const results = harness.startRead([ref]);
    harness.fixture.disk.run();
    expect(results).toMatchObject([{ ok: false, failure: { code: "damaged" } }]);
  });
});

describe("reading batch records", () => {
  const batch = [body(1), body(2), body(3)];

  test.each(["disk", "cache"])(
    "consecutive rows are read from the %s as one batch record",
    (from) => {
      const harness = new Harness();
      const { fixture } = harness;
      const refs = fixture.add(1, 0, [batch, body(4)]);
      const data = must(fixture.data.get(1), "the entry");
      if (from === "cache")
        harness.cache.push({ index: logIndex(1), term: OWN, kind: "commands", data });
      const records = harness.read([{ count: 2, ...must(refs[1], "a row") }]);
      expect(records.map(toyBodies)).toEqual([batch.slice(1)]);
      expect(harness.areIntact(refs)).toEqual([true, true, true, true]);
      expect(fixture.reads).toHaveLength(from === "disk" ? 1 : 0);
    },
  );

  test("each row of a corrupt batch record is requested from peers and reported as lost by itself", () => {
    const harness = new Harness();
    const refs = harness.fixture.add(1, 0, [batch, batch, batch]);
    harness.fixture.corrupt(must(refs[3], "a row"));
    const records = harness.read([0, 3, 6].map((at) => ({ count: 3, ...must(refs[at], "a row") })));
    expect(records.map((record) => (record === LOST_BODY ? "lost" : toyBodies(record)))).toEqual([
      batch,
      "lost",
      "lost",
      "lost",
      batch,
    ]);
    expect(harness.wanted).toEqual(refs.slice(3, 6));
  });

  test("a read in flight wants every row of its references", () => {
    const harness = new Harness();
    const refs = harness.fixture.add(1, 0, [batch]);
    harness.startRead([{ count: 3, ...must(refs[0], "a row") }]);
    expect(harness.reader.wantedOf(logIndex(1))).toEqual(refs.map(({ offset }) => offset));
  });
});
