/** Tests reading bodies in slices: how much is read, corruption, compacted blocks and the bounds on memory. */
import { crc32 } from "node:zlib";
import { logIndex, must, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { type BodyRef, LOST_BODY } from "../api/store-types.ts";
import { BodyFixture, body } from "../testing/body-fixture.ts";
import { encodeToyEntry, TOY_FRAMING, toyBodies } from "../testing/toy-machine.ts";
import { encodeBlock, type OffsetRecord } from "./body-block.ts";
import { BodyReader } from "./body-reader.ts";
import { EntryCache } from "./entry-cache.ts";
import { type EntryLocation, EntryMap } from "./entry-map.ts";
import { EntrySlices, SLICE_BUDGET_BYTES, SliceMemory } from "./entry-slices.ts";
import { CachedRange } from "./range-cache.ts";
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
  readonly slices = new EntrySlices({ ...DEPS, map: this.fixture.map });
  readonly reader = new BodyReader({
    ...DEPS,
    slices: this.slices,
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

  /** Shows every entry to the slices, as its append does. */
  append(): this {
    for (const [index, data] of this.fixture.data) {
      const entry = { index: logIndex(index), term: term(1), kind: "commands", data } as const;
      expect(this.slices.checksumOf(entry)).toBe(crc32(data));
    }
    return this;
  }

  /** Returns the body at this position of every entry. */
  round(at: number): BodyRef[] {
    return this.#refs.map((refs) => must(refs[at], "a body"));
  }

  /** Reads all bodies in the order of the log, and returns the lengths of the disk reads. */
  readInOrder(): number[] {
    for (const ref of this.#refs.flat()) this.expectRead([ref]);
    return this.takeReads();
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
  return new Backlog((entry) => bodies(100, 1_000, entry)).append();
}

function sum(lengths: readonly number[]): number {
  return lengths.reduce((a, b) => a + b, 0);
}

describe("reading entries in slices", () => {
  test("the first round over appended entries reads one slice of each", () => {
    expect(knownBacklog().rotate(0, 1)).toEqual(Array.from({ length: 20 }, () => 4 * KIB));
  });

  test("rotating over appended entries reads each about once, in a few growing reads", () => {
    const reads = knownBacklog().rotate(0, 100);
    expect(reads.length).toBeLessThanOrEqual(20 * 6);
    expect(sum(reads)).toBeLessThan(1.25 * 20 * 100_000);
  });

  test("after a restart, only the first round reads whole entries", () => {
    const backlog = new Backlog((entry) => bodies(100, 1_000, entry));
    expect(backlog.rotate(0, 1)).toHaveLength(20);
    expect(sum(backlog.rotate(1, 2))).toBeLessThanOrEqual(20 * 4 * KIB);
  });

  test("entries that are delivered in the order of the log are soon read whole", () => {
    const reads = knownBacklog().readInOrder();
    expect(reads.slice(-16).filter((length) => length < 100_000)).toEqual([]);
    expect(reads.length).toBeLessThan(40);
  });

  test("visits that take a fifth of each entry, as in a FIFO queue, soon read whole entries", () => {
    const backlog = knownBacklog();
    for (const { entry } of backlog.round(0))
      backlog.expectRead(Array.from({ length: 20 }, (_, at) => ({ ...backlog.ref(at), entry })));
    expect(Math.min(...backlog.takeReads().slice(-10))).toBeGreaterThan(100_000);
  });

  test("a request starts the reads of all its slices at once", () => {
    const backlog = knownBacklog();
    backlog.reader.read(backlog.round(0), () => undefined);
    expect(backlog.takeReads()).toHaveLength(20);
  });

  test("small entries that are visited in rotation get no read-ahead", () => {
    const backlog = new Backlog(() => []);
    const refs = Array.from({ length: 600 }, (_, at) =>
      backlog.fixture.add(30, at * 1_100, [body(at, 1_000)]),
    ).flat();
    for (let first = 0; first < 600; first += 200)
      backlog.expectRead(refs.slice(first, first + 200).filter((_, at) => at % 40 === 0));
    expect(sum(backlog.takeReads())).toBeLessThan(15 * 1_100);
  });

  test("a body that is longer than the first read takes one more", () => {
    const backlog = new Backlog((entry) => bodies(4, 70_000, entry));
    backlog.rotate(0, 1);
    backlog.expectRead([backlog.ref(2)]);
    expect(backlog.takeReads()).toEqual([16 * KIB, 80 * KIB]);
  });

  test("slices that are up to 4 KiB apart are read together", () => {
    const backlog = knownBacklog();
    backlog.expectRead([backlog.ref(2), backlog.ref(9), backlog.ref(40)]);
    expect(backlog.takeReads()).toHaveLength(2);
  });

  test("an entry that is corrupt at its first read gets no checksums", () => {
    const backlog = new Backlog((entry) => bodies(100, 1_000, entry));
    const ref = backlog.ref(50);
    backlog.fixture.write(1, 100 + ref.offset, backlog.fixture.record(backlog.ref(70)));
    backlog.read(backlog.round(0));
    expect(backlog.slices.find(ref, must(backlog.fixture.map.locate(1), "it"), [])).toBeUndefined();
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

  test("a node that stops leading frees the cached slices and keeps their checksums", () => {
    const backlog = knownBacklog();
    const before = backlog.reader.cacheBytes;
    backlog.rotate(0, 1);
    expect(backlog.reader.cacheBytes).toBeGreaterThan(before + 20 * 4 * KIB);
    backlog.slices.dropWindows();
    expect(backlog.reader.cacheBytes).toBe(before);
    expect(sum(backlog.rotate(1, 2))).toBe(20 * 4 * KIB);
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

/** The slices of a group, with its entry map. */
class Group {
  readonly map = new EntryMap(0);
  readonly slices: EntrySlices;

  constructor(memory?: SliceMemory) {
    this.slices = new EntrySlices({ ...DEPS, map: this.map }, memory);
  }
}

/** The bytes of an entry or block with 100 live bodies, which `EntrySlices` has verified whole. */
class Stored {
  readonly location: EntryLocation;
  /** The number of disk reads that `find` has needed. */
  reads = 0;
  readonly #bytes: Uint8Array;
  readonly #slices: EntrySlices;
  readonly #entry: number;

  constructor({ slices, map }: Group, entry: number, segment: number, bytes: Uint8Array) {
    this.location = { segment, position: 0, length: bytes.length, kind: 0, crc: crc32(bytes) };
    this.#bytes = bytes;
    this.#slices = slices;
    this.#entry = entry;
    map.setLocation(entry, this.location);
    map.addBodies(entry, 100);
    slices.verify(logIndex(entry), this.location, bytes);
  }

  /** Returns the record, or undefined if the whole entry must be read. */
  find(offset: number, count = 1): Uint8Array | undefined {
    const ranges: CachedRange[] = [];
    for (;;) {
      const ref = { entry: logIndex(this.#entry), offset, count };
      const found = this.#slices.find(ref, this.location, ranges);
      if (found?.kind !== "missing") return found?.kind === "record" ? found.record : undefined;
      this.reads += 1;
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

function blockOf(records: readonly OffsetRecord[], group = new Group(), index = 1): Stored {
  return new Stored(group, 1, bodySegmentRef(1), Buffer.concat(encodeBlock(index, records, crc32)));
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
    expect(blockOf(records, new Group(), 2).find(4)).toBeUndefined();
  });

  test("the slices of an entry are not used for the block that has replaced it", () => {
    const group = new Group();
    const before = blockOf(records, group);
    expect(before.find(4)).toBeDefined();
    const moved = { ...before.location, crc: 1 };
    expect(group.slices.find({ entry: logIndex(1), offset: 4 }, moved, [])).toBeUndefined();
  });
});

describe("the memory of slices", () => {
  const data = encodeToyEntry({ kills: [], bodies: bodies(9, 1_000) }, crc32);
  const store = (group: Group, count: number): Stored[] =>
    Array.from({ length: count }, (_, at) => new Stored(group, 1 + at, 1, data));

  test("a body takes only its own slices from a read that was merged with those of other bodies", () => {
    const group = new Group();
    const { slices } = group;
    const { location } = new Stored(group, 1, 1, data);
    const before = slices.bytes;
    const merged = [new CachedRange(location.segment, 0, data)];
    expect(slices.find({ entry: logIndex(1), offset: 4 }, location, merged)?.kind).toBe("record");
    expect(slices.bytes - before).toBeLessThan(5 * KIB);
  });

  test("the checksums of entries without live bodies are freed while new entries arrive", () => {
    const group = new Group();
    for (let entry = 1; entry <= 200; entry++) {
      must(new Stored(group, entry, 1, data).find(4), "a record");
      group.map.releaseBodies(entry, 100);
    }
    expect(group.slices.bytes).toBeLessThan(10 * KIB);
  });

  test("a closed group keeps nothing", () => {
    const group = new Group();
    store(group, 2);
    group.slices.close();
    store(group, 2);
    expect(group.slices.bytes).toBe(0);
  });

  test("the groups of a node share one budget, and a rotation that exceeds it is still cached in part", () => {
    const memory = new SliceMemory();
    const groups = [new Group(memory), new Group(memory)];
    const stored = groups.flatMap((group) => store(group, 2_500));
    const checksumBytes = sum(groups.map(({ slices }) => slices.bytes));
    for (const each of [...stored, ...stored]) must(each.find(4), "a record");
    const [first = 0, second = 0] = groups.map(({ slices }) => slices.bytes);
    expect(first + second - checksumBytes).toBeLessThanOrEqual(SLICE_BUDGET_BYTES.windows);
    expect(stored.filter(({ reads }) => reads === 1).length).toBeGreaterThan(3_500);
    groups[0]?.slices.close();
    expect(groups.map(({ slices }) => slices.bytes)).toEqual([0, second]);
  });
});
