/** Model-based test of the WAL: after any sequence of operations, a restart recovers the same state. */
import {
  equalBytes,
  groupId,
  incarnation,
  logIndex,
  must,
  nodeId,
  Prng,
  term,
} from "@kqueuey/base";
import type { Entry, HardState } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import type { LogPoint, RecoveredGroup, SnapshotMarker, WalAppend } from "../src/wal/types.ts";
import { WalFixture } from "./wal-fixture.ts";

const GROUPS = [groupId(0), groupId(2), groupId(65_535)];
const KINDS = ["noop", "commands", "membership"] as const;

/** The expected state of one Raft group's log. */
class Model {
  hardState: HardState | undefined;
  marker: SnapshotMarker | undefined;
  base: LogPoint = { index: logIndex(0), term: term(0) };
  entries: Entry[] = [];
  /** A checkpoint covers the log up to this index, so it is never truncated below it. */
  covered: number = 0;

  get last(): LogPoint {
    const { index, term: at } = this.entries.at(-1) ?? this.base;
    return { index, term: at };
  }

  take({ hardState, snapshotMarker, resetTo, truncateFrom, entries = [] }: WalAppend): void {
    this.hardState = hardState ?? this.hardState;
    this.marker = snapshotMarker ?? this.marker;
    const point = resetTo ?? snapshotMarker;
    if (point !== undefined) {
      this.base = { index: point.index, term: point.term };
      this.entries = [];
    }
    const from = Math.min(
      truncateFrom ?? Number.POSITIVE_INFINITY,
      entries[0]?.index ?? Number.POSITIVE_INFINITY,
    );
    this.entries = [...this.entries.filter(({ index }) => index < from), ...entries];
  }
}

class ModelRun {
  readonly random: Prng;
  readonly fixture: WalFixture;
  readonly models = new Map(GROUPS.map((group) => [group, new Model()]));

  constructor(seed: number) {
    this.random = new Prng(seed);
    const syncMode = this.random.pick(["dsync", "fdatasync"] as const);
    this.fixture = new WalFixture({ groupBytesMax: 16_384, openFilesMax: 2, syncMode });
    this.fixture.opened();
  }

  step(): void {
    const group = this.random.pick(GROUPS);
    const model = must(this.models.get(group), "a model");
    const draw = this.random.between(1, 20);
    if (draw <= 16) {
      const request = this.#request(model);
      this.fixture.append(request, group);
      model.take(request);
    } else if (draw <= 18) {
      model.covered = this.random.between(
        Math.max(model.covered, model.base.index),
        model.last.index,
      );
      this.fixture.wal.cover(group, logIndex(model.covered));
      for (const segment of this.fixture.wal.coveredSegments()) this.fixture.wal.reclaim(segment);
      this.fixture.disk.run();
    } else this.restart();
  }

  /** Restarts the WAL and checks that its state is unchanged and matches the models. */
  restart(): void {
    const { wal } = this.fixture;
    const compacted = GROUPS.map((group) => wal.compacted(group));
    const covered = wal.coveredSegments();
    const segments = wal.segments().map(({ id, bytes, dataBytes }) => ({ id, bytes, dataBytes }));
    const { groups, tornTail } = this.fixture.reopened().recovered;
    expect(tornTail).toBe(false);
    for (const [group, model] of this.models) {
      this.fixture.wal.cover(group, logIndex(model.covered));
      const found = groups.get(group);
      if (found !== undefined) this.#compare(found, model);
      else expect(model).toEqual(new Model());
    }
    const again = this.fixture.wal;
    expect(GROUPS.map((group) => again.compacted(group))).toEqual(compacted);
    expect(again.coveredSegments()).toEqual(expect.arrayContaining([...covered]));
    expect(again.segments().slice(0, segments.length)).toMatchObject(segments);
  }

  #request(model: Model): WalAppend {
    const { random } = this;
    const { last } = model;
    const lowest = Math.max(model.covered, model.base.index) + 1;
    const draw = random.between(1, 20);
    const hardState = random.chance(1, 4) ? this.#hardState() : undefined;
    const index = logIndex(random.between(lowest - 1, last.index + 3));
    if (draw === 1) return { hardState, resetTo: { index, term: term(last.term + 1) } };
    if (draw === 2) {
      const marker = { index, term: term(last.term + 1), directory: `gen-${index}` };
      return { hardState, snapshotMarker: marker, entries: this.#entries(index + 1, marker.term) };
    }
    if (draw === 3) return { hardState, truncateFrom: logIndex(index + 1) };
    const first = draw <= 6 ? random.between(lowest, last.index + 1) : last.index + 1;
    const entries = this.#entries(first, last.term + (first > last.index ? 0 : 1));
    return { hardState, entries, truncateFrom: draw === 4 ? logIndex(first + 1) : undefined };
  }

  #hardState(): HardState {
    return {
      term: term(this.random.between(1, 99)),
      vote: this.random.chance(1, 2) ? 0 : nodeId(4),
      incarnation: incarnation(this.random.between(0, 9)),
      commit: logIndex(this.random.between(0, 99)),
    };
  }

  #entries(first: number, at: number): Entry[] {
    const count = this.random.between(1, 4);
    return Array.from({ length: count }, (_, i) => ({
      index: logIndex(first + i),
      term: term(Math.max(1, at)),
      kind: this.random.pick(KINDS),
      data: new Uint8Array(this.random.pick([0, 1, 500, 4_000, 9_000])).fill(first + i),
    }));
  }

  #compare(found: RecoveredGroup, model: Model): void {
    expect(found.hardState).toEqual(model.hardState);
    expect(found.snapshotMarker).toEqual(model.marker);
    expect(found.last).toEqual(model.last);
    const { index: compacted } = found.compacted;
    expect(compacted).toBeGreaterThanOrEqual(model.base.index);
    expect(compacted).toBeLessThanOrEqual(Math.max(model.base.index, model.covered));
    for (const entry of model.entries) if (entry.index > compacted) this.#checkEntry(found, entry);
  }

  #checkEntry(found: RecoveredGroup, entry: Entry): void {
    const { index } = entry;
    expect(found.termRuns.findLast(({ from }) => from <= index)?.term).toBe(entry.term);
    const run = must(
      found.placements.findLast(({ from }) => from <= index),
      "a placement",
    );
    const at = index - run.from;
    expect(run.placements.kind(at)).toBe(entry.kind);
    let isValid = false;
    const range = {
      segment: run.placements.segment(at),
      position: run.placements.position(at),
      length: run.placements.length(at),
    };
    this.fixture.wal.read(range, (read) => {
      isValid = read.ok && equalBytes(read.value, entry.data);
    });
    this.fixture.disk.run();
    expect(isValid, `data of entry ${index}`).toBe(true);
  }
}

describe("the WAL after random operations", () => {
  test("after random WAL operations, recovery matches the model and the same segments are reclaimable", () => {
    for (let seed = 1; seed <= 10; seed++) {
      const run = new ModelRun(seed);
      try {
        for (let step = 0; step < 50; step++) run.step();
        run.restart();
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error });
      }
    }
  });
});
