/** Tests `LogTail` against a fake WAL: appends, truncation, durability, failures and reads. */
import { crc32 } from "node:zlib";
import { incarnation, type LogIndex, logIndex, nodeId, Prng, term } from "@kqueuey/base";
import type { Entry, HardState } from "@kqueuey/raft";
import { describe, expect, test, vi } from "vitest";
import type { Appended, AppendRequest } from "../api/store-types.ts";
import { EntryCache } from "../bodies/entry-cache.ts";
import type { StoreFailure, StoreResult } from "../io/store-result.ts";
import { BodyFixture } from "../testing/body-fixture.ts";
import { Placements, type SegmentId } from "../wal/placements.ts";
import type { WalAdmission, WalAppend, WalAppended, WalDone } from "../wal/types.ts";
import { type LogStart, LogTail } from "./log-tail.ts";

type Read = StoreResult<readonly Entry[] | "compacted">;

const START = { index: logIndex(0), term: term(0) };
const EMPTY: LogStart = { base: START, last: START, termRuns: [], hardState: undefined };
const SEGMENT_BYTES = 4_000;

class Harness {
  readonly fixture = new BodyFixture(crc32);
  readonly cache: EntryCache;
  admission: WalAdmission = "accepted";
  /** Appends that the fake WAL has accepted but not yet written. */
  readonly taken: { readonly request: WalAppend; readonly done: WalDone<WalAppended> }[] = [];
  readonly failures: StoreFailure[] = [];
  readonly results: StoreResult<Appended>[] = [];
  readonly salvaged: number[] = [];
  saved: Uint8Array | undefined;
  covered = 0;
  /** Bytes between an entry and the next one. */
  gap = 10;
  readonly tail: LogTail;
  #position = 0;

  constructor(cacheBytesMax = 0, start = EMPTY) {
    const { map, source, group } = this.fixture;
    this.cache = new EntryCache(cacheBytesMax);
    const append = (_: unknown, request: WalAppend, done: WalDone<WalAppended>): WalAdmission => {
      if (this.admission === "accepted") this.taken.push({ request, done });
      return this.admission;
    };
    const repairer = {
      salvage: (index: number, done: (data: Uint8Array | undefined) => void): void => {
        this.salvaged.push(index);
        done(this.saved);
      },
    };
    const failed = (failure: StoreFailure): number => this.failures.push(failure);
    this.tail = new LogTail(
      {
        ...{ wal: { append }, group, crc32, map, cache: this.cache, source, repairer, failed },
        covered: () => this.covered,
      },
      start,
    );
  }

  append(entries: readonly Entry[], hardState?: HardState): void {
    const request: AppendRequest = { entries, hardState };
    this.tail.append(request, (result) => this.results.push(result));
  }

  /** Completes the oldest accepted append. Each segment holds a few appends. */
  write(): void {
    const next = this.taken.shift();
    if (next === undefined) return;
    const placements = new Placements();
    for (const { data, kind } of next.request.entries ?? []) {
      const segment = (1 + Math.floor(this.#position / SEGMENT_BYTES)) as SegmentId;
      const position = this.#position % SEGMENT_BYTES;
      this.fixture.write(segment, position, data);
      placements.push({ segment, position, length: data.length, kind, crc: crc32(data) });
      this.#position += data.length + this.gap;
    }
    next.done({ ok: true, value: { placements } });
  }

  writeAll(): void {
    while (this.taken.length > 0) this.write();
  }

  read(from: number, upTo: number, bytesMax = 1_000_000): Read {
    const results: Read[] = [];
    this.tail.readEntries({ from: logIndex(from), upTo: logIndex(upTo), bytesMax }, (result) =>
      results.push(result),
    );
    this.fixture.disk.run();
    const [result] = results;
    if (result === undefined || results.length > 1) throw new Error("expected exactly one result");
    return result;
  }

  indexes(from: number, upTo: number, bytesMax?: number): number[] {
    const read = this.read(from, upTo, bytesMax);
    if (!read.ok || read.value === "compacted") throw new Error(JSON.stringify(read));
    return read.value.map(({ index }) => index);
  }
}

function entry(index: number, at = 1, bytes = 100): Entry {
  const data = new Uint8Array(bytes).fill(index % 251);
  return {
    index: logIndex(index),
    term: term(at),
    kind: index % 7 === 0 ? "noop" : "commands",
    data,
  };
}

function entries(from: number, upTo: number, at = 1): Entry[] {
  return Array.from({ length: upTo - from + 1 }, (_, i) => entry(from + i, at));
}

function summary(of: Entry | undefined): string {
  return of === undefined ? "none" : `${of.index} ${of.term} ${of.kind} ${crc32(of.data)}`;
}

function hardState(at: number): HardState {
  return { term: term(at), vote: nodeId(1), incarnation: incarnation(1), commit: logIndex(0) };
}

describe("LogTail", () => {
  test("the log matches a simple model under random appends, truncations and compaction", () => {
    const random = new Prng(9);
    const harness = new Harness(5_000);
    const { tail } = harness;
    let model = new Map<number, Entry>([[0, entry(0, 0)]]);
    let [base, last, at] = [0, 0, 1];
    for (let step = 0; step < 400; step++) {
      const draw = random.between(1, 100);
      if (draw <= 45) {
        // A new leader overwrites a suffix of the log.
        if (random.chance(1, 4)) {
          last = random.between(Math.max(base, tail.durableIndex - 3), last);
          at += random.between(0, 1);
          at = Math.max(at, model.get(last)?.term ?? 0);
        }
        const count = random.between(1, 5);
        const added = Array.from({ length: count }, (_, i) => {
          return entry(last + 1 + i, at, random.between(0, 300));
        });
        model = new Map([...model].filter(([index]) => index <= last));
        for (const each of added) model.set(each.index, each);
        last += count;
        harness.append(added);
      } else if (draw <= 85) harness.write();
      else if (draw <= 90) {
        base = random.between(base, tail.durableIndex);
        tail.advance(logIndex(base));
      }
      expect([tail.base.index, tail.last.index]).toEqual([base, last]);
      expect(tail.durableIndex).toBeLessThanOrEqual(last);
      const near = random.between(Math.max(0, base - 1), last + 1);
      const known = near >= base && near <= last ? model.get(near)?.term : undefined;
      expect(tail.termAt(near)).toBe(known);
      const from = random.between(base + 1, Math.max(base + 1, tail.durableIndex));
      if (from > tail.durableIndex) continue;
      const read = harness.read(from, last, 700);
      if (!read.ok || read.value === "compacted") throw new Error(JSON.stringify(read));
      expect(read.value.length).toBeGreaterThan(0);
      expect(read.value.map(summary)).toEqual(
        read.value.map((_, i) => summary(model.get(from + i))),
      );
    }
    harness.writeAll();
    expect([tail.durableIndex, tail.waiting]).toEqual([last, 0]);
    expect(harness.results.every(({ ok }) => ok)).toBe(true);
  });

  test("the entry map is truncated only when an append overwrites entries", () => {
    const harness = new Harness();
    const truncated = vi.spyOn(harness.fixture.map, "truncateFrom");
    harness.append(entries(1, 3));
    harness.append(entries(4, 5));
    expect(truncated).not.toHaveBeenCalled();
    harness.append(entries(5, 5, 2));
    expect(truncated.mock.calls).toEqual([[5]]);
  });

  test("term runs before the start of the log are dropped", () => {
    let accesses = 0;
    const termRuns = [1, 2, 3, 4].map((at) => ({
      term: term(at),
      get from(): LogIndex {
        accesses += 1;
        return logIndex(at);
      },
    }));
    const harness = new Harness(0, {
      ...EMPTY,
      last: { index: logIndex(4), term: term(4) },
      termRuns,
    });
    harness.append(entries(5, 9, 5));
    harness.tail.advance(logIndex(4));
    expect(accesses).toBeGreaterThan(0);
    accesses = 0;
    harness.tail.advance(logIndex(5));
    expect([harness.tail.termAt(6), accesses]).toEqual([5, 0]);
  });

  test("the durable index and hard state advance in append order", () => {
    const harness = new Harness();
    harness.append(entries(1, 3), hardState(1));
    harness.append([], hardState(2));
    harness.append(entries(4, 5, 2));
    expect([harness.tail.waiting, harness.tail.durableIndex, harness.tail.hardState]).toEqual([
      3,
      0,
      undefined,
    ]);
    harness.write();
    expect([harness.tail.durableIndex, harness.tail.hardState]).toEqual([3, hardState(1)]);
    harness.writeAll();
    expect([harness.tail.durableIndex, harness.tail.hardState]).toEqual([5, hardState(2)]);
    expect(harness.results.map((result) => result.ok && result.value)).toEqual([
      { index: 3, term: 1 },
      { index: 3, term: 1 },
      { index: 5, term: 2 },
    ]);
  });

  test("entries truncated while their write is in flight do not count as durable", () => {
    const harness = new Harness();
    harness.append(entries(1, 5));
    harness.append(entries(3, 3, 2));
    expect(harness.tail.durableIndex).toBe(0);
    harness.write();
    expect(harness.tail.durableIndex).toBe(2);
    expect(harness.fixture.map.locate(3)?.segment).toBe(0);
    harness.write();
    expect(harness.tail.durableIndex).toBe(3);
    harness.append(entries(2, 2, 3));
    expect([harness.tail.durableIndex, harness.tail.last]).toEqual([1, { index: 2, term: 3 }]);
    harness.append(entries(1, 1, 4));
    expect([harness.tail.durableIndex, harness.tail.last]).toEqual([0, { index: 1, term: 4 }]);
  });

  test("appends wait while the WAL queue is full and are all written later", () => {
    const harness = new Harness();
    harness.append(entries(1, 1));
    harness.admission = "full";
    harness.append(entries(2, 2));
    harness.append(entries(3, 3));
    expect([harness.taken.length, harness.tail.waiting]).toEqual([1, 3]);
    harness.tail.flush();
    harness.admission = "accepted";
    // A completed write frees space in the queue.
    harness.write();
    expect(harness.taken.length).toBe(2);
    harness.tail.flush();
    harness.writeAll();
    expect([harness.results.length, harness.tail.durableIndex]).toEqual([3, 3]);
  });

  test("a WAL failure is reported to the store, but a closed WAL is not", () => {
    const harness = new Harness();
    harness.admission = "failed";
    harness.append(entries(1, 1));
    harness.append(entries(2, 2));
    expect(harness.failures).toMatchObject([{ code: "io" }, { code: "io" }]);
    const late = new Harness();
    late.append(entries(1, 1));
    late.append(entries(2, 2));
    late.taken[0]?.done({ ok: false, failure: { code: "io", message: "I/O error" } });
    late.taken[1]?.done({ ok: false, failure: { code: "closed", message: "bye" } });
    expect(late.results).toMatchObject([
      { failure: { code: "io" } },
      { failure: { code: "closed" } },
    ]);
    expect(late.failures).toEqual([{ code: "io", message: "I/O error" }]);
    expect(late.tail.waiting).toBe(0);
  });

  test("close fails each pending and later append exactly once", () => {
    const harness = new Harness();
    harness.append(entries(1, 1));
    harness.append(entries(2, 2));
    const [first, second] = harness.taken;
    harness.tail.close({ code: "closed", message: "bye" });
    first?.done({ ok: true, value: { placements: new Placements() } });
    second?.done({ ok: false, failure: { code: "io", message: "I/O error" } });
    expect(harness.results).toMatchObject([{ ok: false }, { ok: false }]);
    expect([harness.failures, harness.tail.waiting]).toEqual([[], 0]);
    harness.append(entries(3, 3));
    expect(harness.taken.length).toBe(2);
    expect(harness.results[2]).toEqual({ ok: false, failure: { code: "closed", message: "bye" } });
    // Committed entries may still be applied until the node stops.
    expect(harness.tail.last.index).toBe(3);
  });
});

describe("LogTail.readEntries", () => {
  /** Creates twenty entries of 100 bytes, of which the last ten are cached. */
  function filled(): Harness {
    const harness = new Harness(3_560);
    for (let index = 1; index <= 20; index++) harness.append([entry(index)]);
    harness.writeAll();
    expect(harness.cache.firstIndex).toBe(11);
    return harness;
  }

  test("readEntries returns the requested entries that fit in bytesMax, and at least one", () => {
    const harness = filled();
    expect(harness.indexes(12, 14)).toEqual([12, 13, 14]);
    expect(harness.indexes(18, 99)).toEqual([18, 19, 20]);
    expect(harness.indexes(12, 20, 300)).toEqual([12, 13, 14]);
    expect(harness.indexes(12, 20, 0)).toEqual([12]);
    expect(harness.fixture.reads).toEqual([]);
    expect(harness.indexes(2, 4)).toEqual([2, 3, 4]);
    // Gaps between entries on disk count towards the limit.
    expect(harness.indexes(2, 20, 320)).toEqual([2, 3, 4]);
    expect(harness.indexes(2, 20, 319)).toEqual([2, 3]);
    expect(harness.indexes(2, 20, 0)).toEqual([2]);
    // A disk read stops at the first cached entry.
    expect(harness.indexes(8, 20)).toEqual([8, 9, 10]);
    expect(harness.fixture.reads.length).toBe(5);
    harness.tail.advance(logIndex(5));
    expect(harness.read(5, 9)).toEqual({ ok: true, value: "compacted" });
    expect(harness.indexes(6, 7)).toEqual([6, 7]);
  });

  test("adjacent entries, including an empty one, are read together", () => {
    const harness = new Harness();
    harness.gap = 0;
    harness.append([entry(1), entry(2, 1, 0), entry(3), entry(4)]);
    harness.writeAll();
    expect(harness.indexes(1, 4)).toEqual([1, 2, 3, 4]);
  });

  test("a read stops before a corrupt entry, and the next read repairs that entry", () => {
    const harness = filled();
    const { position = 0 } = harness.fixture.map.locate(4) ?? {};
    harness.fixture.disk.contents("wal/1")[position + 5] = 255;
    expect(harness.indexes(2, 9)).toEqual([2, 3]);
    expect(harness.salvaged).toEqual([]);
    harness.saved = entry(4).data;
    expect(harness.read(4, 9)).toEqual({ ok: true, value: [entry(4)] });
    harness.saved = undefined;
    expect(harness.read(4, 9)).toMatchObject({ ok: false, failure: { code: "damaged" } });
    // Once a checkpoint covers the entry, it is reported as compacted.
    harness.covered = 4;
    expect(harness.read(4, 9)).toEqual({ ok: true, value: "compacted" });
    expect(harness.salvaged).toEqual([4, 4, 4]);
  });

  test("readEntries passes an I/O error to the caller", () => {
    const harness = filled();
    harness.fixture.disk.fault = () => ({ code: "io", message: "I/O error" });
    expect(harness.read(2, 9)).toMatchObject({ ok: false, failure: { code: "io" } });
  });
});
