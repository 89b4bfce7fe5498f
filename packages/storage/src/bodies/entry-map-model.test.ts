/**
 * Compares `EntryMap`, the index of Raft log entry locations, with a simple model under random operations that include
 * checkpoints, restarts and full disks.
 */
import { Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { type EntryLocation, EntryMap } from "./entry-map.ts";
import { CHUNK_ENTRIES } from "./map-chunk.ts";
import { bodySegmentRef, IN_MEMORY } from "./segment-ledger.ts";

interface Row {
  location: EntryLocation;
  total: number;
  live: number;
}

/**
 * Entries whose last body was released since the last successful checkpoint. The running checkpoint omits the first
 * `left` of them.
 */
interface Deaths {
  readonly indexes: number[];
  left: number;
}

class ModelRun {
  readonly random: Prng;
  map = new EntryMap(0);
  rows = new Map<number, Row>();
  /** The map chunks that the latest checkpoint holds. */
  readonly saved = new Map<number, Uint8Array>();
  deaths: Deaths = { indexes: [], left: 0 };
  base = 0;
  applied = 0;
  last = 0;
  savedUpTo = 0;
  #positions = 0;

  constructor(seed: number) {
    this.random = new Prng(seed);
  }

  step(): void {
    const draw = this.random.between(1, 100);
    if (draw <= 30) this.append(this.random.between(1, 120));
    else if (draw <= 33) this.truncate();
    else if (draw <= 60) this.apply(this.random.between(1, 130));
    else if (draw <= 85) this.kill(this.random.between(1, 160));
    else if (draw <= 90) this.advance();
    else if (draw <= 94) this.move();
    else if (draw <= 97) this.checkpoint(this.random.chance(3, 4));
    else if (draw <= 98) this.save(this.savedUpTo, true);
    else this.restart();
  }

  append(count: number): void {
    for (let at = 0; at < count; at++) {
      this.last += 1;
      this.#put(this.last, { segment: IN_MEMORY, position: 0, length: 40, kind: 1, crc: 0 });
      this.#put(this.last, this.#randomLocation(1 + Math.floor(this.last / 500)));
    }
  }

  /** A new leader truncates entries that have not been applied. */
  truncate(): void {
    const from = this.random.between(this.applied + 1, this.last + 1);
    this.map.truncateFrom(from);
    for (let index = from; index <= this.last; index++) this.rows.delete(index);
    this.last = from - 1;
  }

  apply(limit: number): void {
    const upTo = Math.min(this.last, this.applied + limit);
    while (this.applied < upTo) {
      this.applied += 1;
      const count = this.random.between(0, 3);
      if (count > 0) this.#total(this.applied, count);
    }
  }

  kill(limit: number): void {
    const alive = [...this.rows].filter(([, row]) => row.live > 0);
    for (const [index, row] of this.random.shuffle(alive).slice(0, limit)) {
      const count = this.random.between(1, row.live);
      this.map.releaseBodies(index, count);
      row.live -= count;
      if (row.live === 0) this.deaths.indexes.push(index);
    }
  }

  advance(): void {
    this.base = this.random.between(this.base, this.savedUpTo);
    this.map.advanceLog(this.base);
    this.#leave((row) => row.total === 0);
  }

  /** Moves some entries that have left the log to a body segment, without their dead bodies. */
  move(): void {
    const omitted = [...this.rows].filter(([index, row]) => index <= this.base && row.total > 0);
    for (const [index, row] of this.random.shuffle(omitted).slice(0, 50)) {
      const to = {
        ...this.#randomLocation(bodySegmentRef(this.random.between(1, 3))),
        bodies: row.live,
      };
      const { segment } = row.location;
      expect([this.map.move(index, segment + 1, to), this.map.move(index, segment, to)]).toEqual([
        false,
        true,
      ]);
      const { bodies, ...location } = to;
      this.rows.set(index, { location, total: Math.max(1, bodies), live: row.live });
    }
  }

  /** Takes a checkpoint. If `succeeds` is false, it writes nothing, as on a full disk. */
  checkpoint(succeeds: boolean): void {
    const upTo = this.applied;
    this.map.beginCheckpoint();
    this.deaths.left = this.deaths.indexes.length;
    this.kill(5);
    while (!this.map.markOmitted(7));
    if (!succeeds) {
      for (const number of this.map.takeDirty()) this.map.markDirty(number);
      return;
    }
    this.save(upTo, false);
    this.kill(5);
    while (!this.map.releaseOmitted(7));
    for (const index of this.deaths.indexes.splice(0, this.deaths.left)) {
      const row = this.rows.get(index);
      if (row !== undefined) row.total = 0;
    }
    this.deaths.left = 0;
    this.#leave((row) => row.total === 0);
  }

  /** Saves the dirty chunks and checks that all saved chunks together match the model. */
  save(upTo: number, keepOmitted: boolean): void {
    for (const number of this.map.takeDirty()) {
      const bytes = this.map.encodeChunk(number, { upTo, keepOmitted });
      if (bytes === undefined) this.saved.delete(number);
      else this.saved.set(number, bytes);
    }
    this.savedUpTo = upTo;
    const left = new Set(keepOmitted ? [] : this.deaths.indexes.slice(0, this.deaths.left));
    const expected = [...this.rows]
      .filter(([index, row]) => row.total > 0 && index <= upTo && !left.has(index))
      .map(([index, { location, total }]) => ({ index, location, total, live: 0 }));
    expectSame(
      bodiesOf(this.#load()),
      expected.sort((a, b) => a.index - b.index),
    );
  }

  /** Restores the map from the checkpoint and rebuilds the log after it. */
  restart(): void {
    const before = this.rows;
    this.map = this.#load();
    this.map.advanceLog(this.base);
    this.rows = new Map();
    this.deaths = { indexes: [], left: 0 };
    for (const { index, location, total } of bodiesOf(this.map)) {
      const live = Math.min(total, before.get(index)?.live ?? 0);
      this.rows.set(index, { location, total, live });
      if (live > 0) expect(this.map.addLive(index, live)).toBe(true);
      else this.deaths.indexes.push(index);
    }
    expect(this.map.addLive(this.last + CHUNK_ENTRIES, 1)).toBe(false);
    this.map.markUnreportedDead();
    for (let index = this.base + 1; index <= this.last; index++)
      if (!this.rows.has(index))
        this.#put(index, this.#randomLocation(1 + Math.floor(index / 500)));
    this.applied = this.savedUpTo;
  }

  check(): void {
    const { map } = this;
    const found: unknown[] = [];
    const expected: unknown[] = [];
    let live = 0;
    const uses = new Map<number, { entries: number; bytes: number }>();
    for (let index = 1; index <= this.last + 2; index++) {
      const row = this.rows.get(index);
      found.push(index, map.locate(index), map.counts(index));
      expected.push(index, row?.location, { total: row?.total ?? 0, live: row?.live ?? 0 });
      if (row === undefined || row.total === 0) continue;
      live += row.live;
      const { segment, length } = row.location;
      const use = uses.get(segment) ?? { entries: 0, bytes: 0 };
      use.entries += 1;
      use.bytes += Math.floor((length * row.live) / row.total);
      uses.set(segment, use);
    }
    expectSame(found, expected);
    expect([map.entries, map.liveBodies]).toEqual([this.rows.size, live]);
    const { ledger } = map;
    expect(new Set(ledger.refs())).toEqual(new Set(uses.keys()));
    for (const [ref, { entries, bytes }] of uses)
      expect([ledger.bodyEntries(ref), ledger.liveBytes(ref)]).toEqual([entries, bytes]);
  }

  /** Releases every body, compacts the whole log and checks that the map is empty. */
  end(): void {
    this.apply(this.last);
    this.kill(Number.MAX_SAFE_INTEGER);
    while (this.deaths.indexes.length > 0 || this.savedUpTo < this.last) {
      this.kill(Number.MAX_SAFE_INTEGER);
      this.checkpoint(true);
    }
    this.map.advanceLog(this.last);
    expect([this.map.entries, this.map.bytes, this.map.liveBodies]).toEqual([0, 0, 0]);
    expect([...this.map.ledger.refs()]).toEqual([]);
  }

  #total(index: number, count: number): void {
    const row = this.rows.get(index);
    if (row === undefined) throw new Error(`entry ${index} is missing from the model`);
    this.map.addBodies(index, count);
    row.total += count;
    row.live += count;
  }

  #put(index: number, location: EntryLocation): void {
    this.map.setLocation(index, location);
    const row = this.rows.get(index);
    this.rows.set(index, { total: 0, live: 0, ...row, location });
  }

  #randomLocation(segment: number): EntryLocation {
    this.#positions += 64;
    const length = this.random.between(1, 5_000);
    const crc = this.random.nextU32();
    return { segment, position: this.#positions, length, kind: this.random.between(0, 2), crc };
  }

  #load(): EntryMap {
    const map = new EntryMap(0);
    for (const [number, bytes] of this.saved) {
      expect(map.loadChunk(number, bytes)).toBe(true);
      expect(map.loadChunk(number, bytes)).toBe(false);
    }
    return map;
  }

  #leave(isDone: (row: Row) => boolean): void {
    for (const [index, row] of this.rows)
      if (index <= this.base && isDone(row)) this.rows.delete(index);
  }
}

/** Compares as JSON, because the test runner's deep equality takes seconds for thousands of objects. */
function expectSame(found: unknown, expected: unknown): void {
  expect(JSON.stringify(found)).toBe(JSON.stringify(expected));
}

function bodiesOf(map: EntryMap) {
  return map.chunkNumbers().flatMap((number) => [...map.bodyEntries(number)]);
}

describe("EntryMap", () => {
  test.each([1, 2, 3])(
    "the entry map matches a simple model across checkpoints and restarts (seed %i)",
    (seed) => {
      const run = new ModelRun(seed);
      for (let step = 1; step <= 150; step++) {
        run.step();
        if (step % 50 === 0) run.check();
      }
      run.check();
      run.end();
    },
  );
});
