/** Tests reading bodies in slices: how much is read, corruption, compacted blocks and the bounds on memory. */
import { crc32 } from "node:zlib";
import { logIndex, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { type BodyRef, LOST_BODY } from "../api/store-types.ts";
import { BodyFixture, body } from "../testing/body-fixture.ts";
import { encodeToyEntry, TOY_FRAMING, toyBodies } from "../testing/toy-machine.ts";
import { encodeBlock, type OffsetRecord } from "./body-block.ts";
import { BodyReader } from "./body-reader.ts";
import { EntryCache } from "./entry-cache.ts";
import type { EntryLocation } from "./entry-map.ts";
import { EntrySlices, SLICE_BUDGET_BYTES, SliceMemory } from "./entry-slices.ts";
import { CachedRange, verifyRead } from "./range-cache.ts";
import { bodySegmentRef } from "./segment-ledger.ts";

const KIB = 1024;
const DEPS = { framing: TOY_FRAMING, crc32 };

function bodies(count: number, bytes: number, first = 0): Uint8Array[] {
  return Array.from({ length: count }, (_, at) => body(first + at, bytes));
}

function isSame(a: Uint8Array | undefined, b: Uint8Array): boolean {
  return a !== undefined && Buffer.compare(a, b) === 0;
}

/** A reader over 20 entries, each in its own segment. That is more than the range cache holds. */
class Backlog {
  readonly fixture = new BodyFixture(crc32);
  readonly repaired: number[] = [];
  readonly reader = new BodyReader({
    ...DEPS,
    map: this.fixture.map,
    cache: new EntryCache(0),
    source: this.fixture.source,
    repairer: {
      repair: (entry, done) => {
        this.repaired.push(entry);
        this.fixture.disk.freeBytes(() => done());
      },
      heldRecord: () => undefined,
      isStopped: false,
    },
  });
  readonly #refs: (readonly BodyRef[])[];

  constructor(contents: (entry: number) => Parameters<BodyFixture["add"]>[2]) {
    this.#refs = Array.from({ length: 20 }, (_, at) => this.fixture.add(1 + at, 100, contents(at)));
  }

  /** Returns a body of the first entry. */
  ref(at: number): BodyRef {
    return must(this.#refs[0]?.[at], "a body");
  }

  read(refs: readonly BodyRef[]): readonly Uint8Array[] {
    let records: readonly Uint8Array[] | undefined;
    this.reader.read(refs, (result) => {
      if (result.ok) records = result.value;
    });
    this.fixture.disk.run();
    return must(records, "the records");
  }

  expectRead(refs: readonly BodyRef[]): void {
    const records = this.read(refs);
    expect(refs.filter((ref, at) => !isSame(records[at], this.fixture.record(ref)))).toEqual([]);
  }

  /** Reads the bodies `from` to `to` of every entry in rotation, and returns the lengths of the disk reads. */
  rotate(from: number, to: number): number[] {
    for (let at = from; at < to; at++)
      for (const refs of this.#refs) this.expectRead([must(refs[at], "a body")]);
    return this.takeReads();
  }

  takeReads(): number[] {
    return this.fixture.reads.splice(0).map(({ length }) => length);
  }
}

/** Returns a backlog of entries with 100 bodies of 1 KB, whose slice checksums are known. */
function knownBacklog(): Backlog {
  const backlog = new Backlog((entry) => bodies(100, 1_000, entry));
  backlog.rotate(0, 2);
  return backlog;
}

describe("reading entries in slices", () => {
  test("rotating over large entries reads each twice whole, and then once in a few growing reads", () => {
    const backlog = new Backlog((entry) => bodies(100, 1_000, entry));
    const whole = backlog.rotate(0, 2);
    expect(whole).toHaveLength(40);
    const sliced = backlog.rotate(2, 100);
    expect(sliced.length).toBeLessThanOrEqual(20 * 5);
    const sum = (lengths: number[]): number => lengths.reduce((a, b) => a + b, 0);
    expect(sum(sliced)).toBeLessThan(0.6 * sum(whole));
  });

  test("a body that is longer than the first read takes one more", () => {
    const backlog = new Backlog((entry) => bodies(4, 70_000, entry));
    backlog.rotate(0, 2);
    backlog.expectRead([backlog.ref(2)]);
    expect(backlog.takeReads()).toEqual([8 * KIB, 72 * KIB]);
  });

  test("slices that are up to 48 KiB apart are read together", () => {
    const backlog = knownBacklog();
    backlog.expectRead([backlog.ref(2), backlog.ref(40), backlog.ref(99)]);
    expect(backlog.takeReads()).toHaveLength(2);
  });

  test("rows of a batch record are read from slices, singly and together", () => {
    const backlog = new Backlog(() => [0, 1, 2, 3].map((at) => bodies(20, 700, 20 * at)));
    backlog.rotate(0, 2);
    const records = backlog.read([{ ...backlog.ref(41), count: 3 }]);
    expect(records.map(toyBodies)).toEqual([bodies(3, 700, 41)]);
    expect(Math.max(...backlog.rotate(2, 80))).toBeLessThan(56_000);
  });

  test("a corrupt slice leads to the repair of its entry, whose other bodies are still delivered", () => {
    const backlog = knownBacklog();
    backlog.fixture.corrupt(backlog.ref(50));
    expect(backlog.read([backlog.ref(50)])).toEqual([LOST_BODY]);
    expect(backlog.repaired).toEqual([1]);
    backlog.expectRead([backlog.ref(49), backlog.ref(51)]);
  });

  test("a request completes if its first body is in a cached slice and the next in a corrupt one", () => {
    const backlog = knownBacklog();
    backlog.fixture.corrupt(backlog.ref(50));
    backlog.expectRead([backlog.ref(2), backlog.ref(49), backlog.ref(90)]);
  });

  test("a valid record that a misdirected write has left in a slice is not delivered", () => {
    const backlog = knownBacklog();
    const ref = backlog.ref(50);
    backlog.fixture.write(1, 100 + ref.offset, backlog.fixture.record(backlog.ref(70)));
    expect(backlog.read([ref])).toEqual([LOST_BODY]);
  });

  test("slices count as cached bytes until the node stops leading", () => {
    const backlog = knownBacklog();
    const before = backlog.reader.cacheBytes;
    backlog.rotate(2, 3);
    expect(backlog.reader.cacheBytes).toBeGreaterThan(before + 4 * 8 * KIB);
    backlog.reader.dropSlices();
    expect(backlog.reader.cacheBytes).toBeLessThan(before);
  });

  test("a request for one body from each of many large entries does not keep all of them in memory", () => {
    const backlog = new Backlog((entry) => [body(entry), body(entry, 1_100 * KIB)]);
    const refs = Array.from({ length: 20 }, (_, at) => ({
      ...backlog.ref(0),
      entry: logIndex(1 + at),
    }));
    const records = backlog.read(refs);
    expect(records).toEqual(refs.map((ref) => backlog.fixture.record(ref)));
    const held = records.reduce((sum, { buffer }) => sum + buffer.byteLength, 0);
    expect(held).toBeLessThan(8 * 1024 * KIB);
  });
});

/** The bytes of an entry or block, which `EntrySlices` has seen whole twice. */
class Stored {
  readonly location: EntryLocation;
  readonly #bytes: Uint8Array;
  readonly #slices: EntrySlices;
  readonly #entry: number;

  constructor(slices: EntrySlices, entry: number, segment: number, bytes: Uint8Array) {
    this.location = { segment, position: 0, length: bytes.length, kind: 0, crc: crc32(bytes) };
    this.#bytes = bytes;
    this.#slices = slices;
    this.#entry = entry;
    for (let reads = 0; reads < 2; reads++)
      slices.note(logIndex(entry), this.location, verifyRead(DEPS, this.location, bytes));
  }

  /** Returns the record, or undefined if the whole entry must be read. */
  find(offset: number, count = 1): Uint8Array | undefined {
    const ranges: CachedRange[] = [];
    for (;;) {
      const ref = { entry: logIndex(this.#entry), offset, count };
      const found = this.#slices.find(ref, this.location, ranges);
      if (found?.kind !== "missing") return found?.kind === "record" ? found.record : undefined;
      ranges.push(
        new CachedRange(found.segment, found.start, this.#bytes.slice(found.start, found.end)),
      );
    }
  }
}

function recordOf(contents: Uint8Array): Uint8Array {
  return encodeToyEntry({ kills: [], bodies: [contents] }, crc32).subarray(4);
}

/** Returns adjacent records, as compaction copies them from an entry. */
function copied(contents: readonly Uint8Array[], offset: number): OffsetRecord[] {
  let end = offset;
  return contents.map(recordOf).map((bytes) => {
    end += bytes.length;
    return { offset: end - bytes.length, bytes };
  });
}

function blockOf(
  records: readonly OffsetRecord[],
  slices = new EntrySlices(DEPS),
  index = 1,
): Stored {
  return new Stored(
    slices,
    1,
    bodySegmentRef(1),
    Buffer.concat(encodeBlock(index, records, crc32)),
  );
}

describe("slices of compacted blocks", () => {
  const records = [...copied(bodies(30, 900), 4), ...copied(bodies(3, 9_000), 50_000)];

  test("every record is found, and nothing between the ranges", () => {
    const block = blockOf(records);
    expect(records.filter(({ offset, bytes }) => !isSame(block.find(offset), bytes))).toEqual([]);
    expect(block.find(40_000)).toBeUndefined();
  });

  test("several rows are not answered with the record of the first", () => {
    expect(blockOf(records).find(4, 2)).toBeUndefined();
  });

  test.each([0, 5_000, 9_000])(
    "a record %d bytes into another message's body is not returned",
    (at) => {
      const inner = recordOf(body(7));
      const outer = body(1, 10_000);
      outer.set(inner, at);
      const all = copied([body(2), outer, body(3)], 4);
      const { offset, bytes } = must(all[1], "the outer record");
      const block = blockOf(all);
      expect(block.find(offset + Buffer.from(bytes).indexOf(inner))).toBeUndefined();
      expect(isSame(block.find(offset), bytes)).toBe(true);
    },
  );

  test("the block of another entry is not used", () => {
    expect(blockOf(records, new EntrySlices(DEPS), 2).find(4)).toBeUndefined();
  });

  test("the slices of an entry are not used for the block that has replaced it", () => {
    const slices = new EntrySlices(DEPS);
    const before = blockOf(records, slices);
    expect(before.find(4)).toBeDefined();
    const moved = { ...before.location, crc: 1 };
    expect(slices.find({ entry: logIndex(1), offset: 4 }, moved, [])).toBeUndefined();
  });
});

describe("the memory of slices", () => {
  test("a body takes only its own slices from a read that was merged with those of other bodies", () => {
    const slices = new EntrySlices(DEPS);
    const data = encodeToyEntry({ kills: [], bodies: bodies(100, 1_000) }, crc32);
    const { location } = new Stored(slices, 1, 1, data);
    const before = slices.bytes;
    const merged = [new CachedRange(location.segment, 0, data)];
    expect(slices.find({ entry: logIndex(1), offset: 4 }, location, merged)?.kind).toBe("record");
    expect(slices.bytes - before).toBeLessThan(9 * KIB);
  });

  test("cached slices and checksums stay within their budgets, and the oldest are evicted", () => {
    const slices = new EntrySlices(DEPS);
    const data = encodeToyEntry({ kills: [], bodies: bodies(3, 3_000) }, crc32);
    const first = new Stored(slices, 1, 1, data);
    for (let entry = 2; entry < 8_500; entry++) {
      const stored = new Stored(slices, entry, 1, data);
      if (entry > 6_000) must(stored.find(4), "a record");
    }
    const { windows, entries } = SLICE_BUDGET_BYTES;
    expect(slices.bytes).toBeGreaterThan(windows);
    expect(slices.bytes).toBeLessThanOrEqual(windows + entries);
    expect(first.find(4)).toBeUndefined();
    slices.clear();
    expect(slices.bytes).toBe(0);
  });

  test("the groups of a node share one budget, although their entries have the same indexes", () => {
    const memory = new SliceMemory();
    const groups = [new EntrySlices(DEPS, memory), new EntrySlices(DEPS, memory)];
    const data = encodeToyEntry({ kills: [], bodies: bodies(3, 3_000) }, crc32);
    for (const slices of groups)
      for (let entry = 1; entry < 2_000; entry++)
        must(new Stored(slices, entry, 1, data).find(4), "a record");
    const [first = 0, second = 0] = groups.map(({ bytes }) => bytes);
    const { windows, entries } = SLICE_BUDGET_BYTES;
    expect(first + second).toBeLessThanOrEqual(windows + entries);
    expect(second).toBeGreaterThan(windows);
    groups[0]?.clear();
    expect(groups.map(({ bytes }) => bytes)).toEqual([0, second]);
  });
});
