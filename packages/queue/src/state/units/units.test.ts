/**
 * Tests `UnitTracker`, which tracks the changed parts (units) of the state: copy-on-write checkpoints, batching,
 * removed units and failed checkpoints.
 */
import { type ByteWriter, must, Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { MARK, TrackedUnit, UnitTracker } from "./units.ts";

class TestUnit extends TrackedUnit {
  readonly key: number;
  value = 0;

  constructor(key: number) {
    super();
    this.key = key;
  }

  encode(writer: ByteWriter): void {
    writer.u32(this.value);
  }
}

function readValue(bytes: Uint8Array): number {
  return new DataView(bytes.buffer, bytes.byteOffset).getUint32(0, true);
}

/** A checkpoint in progress: the state at its start, and its output so far. */
interface Expected {
  readonly state: ReadonlyMap<number, number>;
  /** Exactly the keys that the checkpoint must contain. */
  readonly keys: ReadonlySet<number>;
  readonly isFull: boolean;
  readonly given: Map<number, number>;
  readonly removed: Set<number>;
}

/** Randomly adds, changes and removes units during checkpoints, and keeps a model disk of their output. */
class Simulation {
  readonly #random: Prng;
  readonly #tracker = new UnitTracker();
  readonly #header = new TestUnit(0);
  readonly #parts = new Map<number, TestUnit>();
  #disk = new Map<number, number>();
  /** The keys that changed since the last successful checkpoint started. */
  readonly #changed = new Set<number>();
  /** The keys that any checkpoint, even a failed one, may have contained. */
  readonly #known = new Set<number>();
  #running: Expected | undefined;
  #nextKey = 1;

  constructor(seed: number) {
    this.#random = new Prng(seed);
  }

  step(): void {
    this.#header.value += 1;
    const draw = this.#random.between(0, 9);
    if (draw < 2) this.#add();
    else if (draw < 5) this.#change();
    else if (draw < 6) this.#remove();
    else if (this.#running === undefined) this.#begin();
    else this.#continue(this.#running);
    expect(this.#tracker.running).toBe(this.#running !== undefined);
  }

  #add(): void {
    const part = new TestUnit(this.#nextKey++);
    this.#parts.set(part.key, part);
    this.#changed.add(part.key);
    this.#tracker.add(part);
  }

  #any(): TestUnit | undefined {
    return this.#parts.size === 0 ? undefined : this.#random.pick([...this.#parts.values()]);
  }

  #change(): void {
    const part = this.#any();
    if (part === undefined) return;
    this.#tracker.touch(part);
    part.value += 1;
    this.#changed.add(part.key);
  }

  #remove(): void {
    const part = this.#any();
    if (part === undefined) return;
    this.#tracker.remove(part);
    this.#parts.delete(part.key);
    this.#changed.delete(part.key);
  }

  #begin(): void {
    const isFull = this.#random.chance(1, 3);
    const state = new Map([[0, this.#header.value]]);
    for (const { key, value } of this.#parts.values()) state.set(key, value);
    const keys = isFull ? new Set(state.keys()) : new Set([0, ...this.#changed]);
    this.#running = { state, keys, isFull, given: new Map(), removed: new Set() };
    this.#changed.clear();
    for (const key of keys) this.#known.add(key);
    this.#tracker.begin(isFull ? [...this.#parts.values()] : undefined, this.#header);
  }

  #continue(running: Expected): void {
    const part = this.#tracker.next(this.#random.between(1, 40));
    for (const key of part.removed) running.removed.add(key);
    for (const { key, bytes } of part.units) {
      expect(running.given.has(key), "a unit is written only once").toBe(false);
      running.given.set(key, readValue(bytes));
    }
    const fails = this.#random.chance(1, 8);
    if (!part.done && !fails) return;
    this.#tracker.end(!fails);
    this.#running = undefined;
    if (fails) {
      for (const key of running.keys) if (this.#parts.has(key)) this.#changed.add(key);
      return;
    }
    expect(new Set(running.given.keys())).toEqual(running.keys);
    for (const key of running.removed) {
      expect(this.#known.has(key), "a removed unit was in an earlier checkpoint").toBe(true);
      this.#disk.delete(key);
    }
    if (running.isFull) this.#disk = new Map();
    for (const [key, value] of running.given) this.#disk.set(key, value);
    expect(this.#disk).toEqual(running.state);
  }
}

describe("UnitTracker", () => {
  test("a checkpoint captures the state at its start and contains only the changed units", () => {
    for (let seed = 1; seed <= 10; seed++) {
      const simulation = new Simulation(seed);
      for (let step = 0; step < 250; step++) simulation.step();
    }
  });

  test("a checkpoint is returned in batches of about the requested size", () => {
    const tracker = new UnitTracker();
    const parts = [1, 2, 3, 4, 5, 6].map((key) => new TestUnit(key));
    for (const part of parts) tracker.add(part);
    tracker.begin(undefined, new TestUnit(0));
    must(parts[5], "a part").value = 1;
    const slice = (bytes: number): [number[], boolean] => {
      const { units, done } = tracker.next(bytes);
      return [units.map(({ key }) => key), done];
    };
    // Each unit has four bytes, and the header comes first.
    expect(slice(8)).toEqual([[0, 1], false]);
    expect(slice(1)).toEqual([[2], false]);
    expect(slice(5)).toEqual([[3, 4], false]);
    tracker.touch(must(parts[4], "a part"));
    expect(slice(4)).toEqual([[5], false]);
    expect(slice(100)).toEqual([[6], true]);
    tracker.end(true);
  });

  test("a removal is reported once per checkpoint, and again after a failed one", () => {
    const tracker = new UnitTracker();
    const parts = [1, 2, 3].map((key) => new TestUnit(key));
    const [first = new TestUnit(9)] = parts;
    const begin = (): void => tracker.begin(undefined, new TestUnit(0));
    const removed = (): (readonly number[])[] => [1, 2, 3].map(() => tracker.next(1).removed);
    for (const part of parts) tracker.add(part);
    begin();
    tracker.next(100);
    tracker.end(true);
    tracker.remove(first);
    for (const part of parts.slice(1)) tracker.touch(part);
    for (const succeeds of [false, true]) {
      begin();
      expect(removed()).toEqual([[1], [], []]);
      tracker.end(succeeds);
    }
  });

  test.each([true, false])(
    "a unit removed during a checkpoint is released when the checkpoint ends (success: %s)",
    (succeeds) => {
      const tracker = new UnitTracker();
      const part = new TestUnit(1);
      tracker.add(part);
      tracker.begin(undefined, new TestUnit(0));
      tracker.remove(part);
      expect(part.mark).toBe(MARK.leaving);
      if (succeeds) tracker.next(100);
      tracker.end(succeeds);
      expect(part.mark).toBe(MARK.removed);
    },
  );
});
