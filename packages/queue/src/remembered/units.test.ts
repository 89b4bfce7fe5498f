/** Tests `UnitTracker`: copy-on-write checkpoints, batching, and the handling of removed units and failures. */
import { type ByteWriter, must, Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { MARK, NotedUnit, UnitLedger } from "./units.ts";

class Part extends NotedUnit {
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
  readonly #ledger = new UnitLedger();
  readonly #header = new Part(0);
  readonly #parts = new Map<number, Part>();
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
    else this.#goOn(this.#running);
    expect(this.#ledger.running).toBe(this.#running !== undefined);
  }

  #add(): void {
    const part = new Part(this.#nextKey++);
    this.#parts.set(part.key, part);
    this.#changed.add(part.key);
    this.#ledger.add(part);
  }

  #any(): Part | undefined {
    return this.#parts.size === 0 ? undefined : this.#random.pick([...this.#parts.values()]);
  }

  #change(): void {
    const part = this.#any();
    if (part === undefined) return;
    this.#ledger.touch(part);
    part.value += 1;
    this.#changed.add(part.key);
  }

  #remove(): void {
    const part = this.#any();
    if (part === undefined) return;
    this.#ledger.remove(part);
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
    this.#ledger.begin(isFull ? [...this.#parts.values()] : undefined, this.#header);
  }

  #goOn(running: Expected): void {
    const part = this.#ledger.next(this.#random.between(1, 40));
    for (const key of part.removed) running.removed.add(key);
    for (const { key, bytes } of part.units) {
      expect(running.given.has(key), "a unit is given once").toBe(false);
      running.given.set(key, readValue(bytes));
    }
    const fails = this.#random.chance(1, 8);
    if (!part.done && !fails) return;
    this.#ledger.end(!fails);
    this.#running = undefined;
    if (fails) {
      for (const key of running.keys) if (this.#parts.has(key)) this.#changed.add(key);
      return;
    }
    expect(new Set(running.given.keys())).toEqual(running.keys);
    for (const key of running.removed) {
      expect(this.#known.has(key), "a unit that is gone was known").toBe(true);
      this.#disk.delete(key);
    }
    if (running.isFull) this.#disk = new Map();
    for (const [key, value] of running.given) this.#disk.set(key, value);
    expect(this.#disk).toEqual(running.state);
  }
}

describe("checkpoints", () => {
  test("hold the state at their beginning, and no more than what changed", () => {
    for (let seed = 1; seed <= 10; seed++) {
      const simulation = new Simulation(seed);
      for (let step = 0; step < 250; step++) simulation.step();
    }
  });

  test("are given in slices of about the bytes that were asked for", () => {
    const ledger = new UnitLedger();
    const parts = [1, 2, 3, 4, 5, 6].map((key) => new Part(key));
    for (const part of parts) ledger.add(part);
    ledger.begin(undefined, new Part(0));
    must(parts[5], "a part").value = 1;
    const slice = (bytes: number): [number[], boolean] => {
      const { units, done } = ledger.next(bytes);
      return [units.map(({ key }) => key), done];
    };
    // Each unit has four bytes, and the header comes first.
    expect(slice(8)).toEqual([[0, 1], false]);
    expect(slice(1)).toEqual([[2], false]);
    expect(slice(5)).toEqual([[3, 4], false]);
    ledger.touch(must(parts[4], "a part"));
    expect(slice(4)).toEqual([[5], false]);
    expect(slice(100)).toEqual([[6], true]);
    ledger.end(true);
  });

  test("tell once of what is gone, and again when they failed", () => {
    const ledger = new UnitLedger();
    const parts = [1, 2, 3].map((key) => new Part(key));
    const [first = new Part(9)] = parts;
    const begin = (): void => ledger.begin(undefined, new Part(0));
    const removed = (): (readonly number[])[] => [1, 2, 3].map(() => ledger.next(1).removed);
    for (const part of parts) ledger.add(part);
    begin();
    ledger.next(100);
    ledger.end(true);
    ledger.remove(first);
    for (const part of parts.slice(1)) ledger.touch(part);
    for (const isGood of [false, true]) {
      begin();
      expect(removed()).toEqual([[1], [], []]);
      ledger.end(isGood);
    }
  });

  test.each([true, false])("leave what went meanwhile to be used again (good: %s)", (isGood) => {
    const ledger = new UnitLedger();
    const part = new Part(1);
    ledger.add(part);
    ledger.begin(undefined, new Part(0));
    ledger.remove(part);
    expect(part.mark).toBe(MARK.leaving);
    if (isGood) ledger.next(100);
    ledger.end(isGood);
    expect(part.mark).toBe(MARK.gone);
  });
});
