/** Tests `RaftLog`: term lookup, truncation, compaction and the memory use of its entry cache. */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { logIndex, must, Prng, term } from "@kqueuey/base";
import { describe, expect, test, vi } from "vitest";
import { entryBytes, RaftLog } from "./log.ts";
import type { Entry } from "./types.ts";

function entry(index: number, entryTerm: number, bytes = 10): Entry {
  const data = new Uint8Array(bytes);
  return { index: logIndex(index), term: term(entryTerm), kind: "commands", data };
}

function emptyLog(): RaftLog {
  return new RaftLog({ index: 0, term: 0 }, [], { index: 0, tail: [] });
}

function logOf(...terms: number[]): RaftLog {
  const log = emptyLog();
  terms.forEach((at, index) => {
    log.append(entry(index + 1, at));
  });
  return log;
}

setFlagsFromString("--expose-gc");
/** Created once, because each call creates a V8 context that is larger than the growth being measured. */
const collect: unknown = runInNewContext("gc");

function collectGarbage(): void {
  if (typeof collect === "function") collect();
}

function heapBytes(): number {
  collectGarbage();
  return getHeapStatistics().used_heap_size;
}

/** Returns the median heap growth of five runs, which filters out unrelated allocations. */
function heapGrowth(make: () => RaftLog): number {
  const made: RaftLog[] = [];
  let bytes = heapBytes();
  const growths = Array.from({ length: 5 }, () => {
    const before = bytes;
    made.push(make());
    bytes = heapBytes();
    return bytes - before;
  });
  return must(growths.toSorted((a, b) => a - b)[2], "the median");
}

describe("RaftLog", () => {
  test("evicting an entry releases its data immediately", async () => {
    const log = emptyLog();
    const data = Array.from({ length: 5 }, (_, i) => {
      const one = entry(i + 1, 1, 1_000);
      log.append(one);
      return new WeakRef(one.data);
    });
    log.trim(4, 0);
    // A WeakRef keeps its target alive until the current event-loop iteration ends.
    await new Promise((resolve) => setImmediate(resolve));
    collectGarbage();
    expect(data.map((each) => each.deref()?.length)).toEqual([...Array(4).fill(undefined), 1_000]);
    expect(log.lastIndex).toBe(5);
  });

  test.each<[string, (log: RaftLog, upTo: number) => void]>([
    ["were evicted", (log, upTo) => log.trim(upTo, 0)],
    ["were compacted", (log, upTo) => log.compact(upTo)],
  ])("the log uses no memory for entries that %s, regardless of their number", (_, forget) => {
    const one = entry(1, 1);
    const growth = heapGrowth(() => {
      const log = emptyLog();
      for (let last = 1; last <= 40_000; last++) {
        log.append({ ...one, index: logIndex(last) });
        if (last % 100 === 0) forget(log, last);
      }
      return log;
    });
    expect(growth).toBeLessThan(100_000);
  });

  test("evicting one entry does not copy the whole cache", () => {
    const log = logOf(...Array<number>(1_000).fill(1));
    const copies = vi.spyOn(Array.prototype, "slice");
    for (let upTo = 1; upTo <= 100; upTo++) log.trim(upTo, 0);
    const count = copies.mock.calls.length;
    copies.mockRestore();
    expect(count).toBe(0);
    expect(log.tailFirst).toBe(101);
  });

  test("hasEveryTermAfter returns false if a term has no entry in the log", () => {
    const log = logOf(1, 1, 2, 3, 5);
    expect([1, 2, 3, 4, 5].map((upTo) => log.hasEveryTermAfter(1, upTo))).toEqual([
      true,
      true,
      true,
      false,
      false,
    ]);
    expect([log.hasEveryTermAfter(4, 5), log.hasEveryTermAfter(4, 6)]).toEqual([true, false]);
    log.compact(4);
    expect([log.hasEveryTermAfter(3, 3), log.hasEveryTermAfter(3, 5)]).toEqual([true, false]);
  });

  test("a log restored from storage knows the terms of entries that are not in memory", () => {
    const runs = [
      { from: logIndex(11), term: term(3) },
      { from: logIndex(15), term: term(5) },
    ];
    const tail = [entry(16, 5), entry(17, 5)];
    const log = new RaftLog({ index: 10, term: 2 }, runs, { index: 17, tail });
    expect([9, 10, 11, 14, 15, 17, 18].map((at) => log.termAt(at))).toEqual([
      undefined,
      2,
      3,
      3,
      5,
      5,
      undefined,
    ]);
    expect(log.tailFirst).toBe(16);
    expect(log.slice(16, 17, 1_000)).toHaveLength(2);
    expect(() => log.slice(15, 17, 1_000)).toThrow("not in memory");
  });

  test("the constructor rejects inconsistent term runs and tails", () => {
    const base = { index: 1, term: 1 };
    const run = { from: logIndex(3), term: term(1) };
    expect(() => new RaftLog(base, [run], { index: 4, tail: [] })).toThrow("cover");
    const fits = { from: logIndex(2), term: term(1) };
    expect(() => new RaftLog(base, [fits], { index: 3, tail: [entry(2, 1)] })).toThrow(
      "contiguous",
    );
    expect(() => new RaftLog(base, [fits], { index: 2, tail: [entry(2, 2)] })).toThrow("agrees");
  });

  test("slice honours the byte limit but returns at least one entry", () => {
    const log = logOf(1, 1, 1);
    const one = entryBytes(entry(1, 1));
    expect(log.slice(1, 3, one * 2)).toHaveLength(2);
    expect(log.slice(1, 3, 1)).toHaveLength(1);
    expect(log.slice(2, 2, one * 9)).toHaveLength(1);
  });

  test("lastWithTermAtMost skips whole terms to find where two logs diverge", () => {
    const log = logOf(1, 1, 1, 4, 4, 5, 5, 6, 6, 6);
    expect(log.lastWithTermAtMost(10, 6)).toBe(10);
    expect(log.lastWithTermAtMost(10, 5)).toBe(7);
    expect(log.lastWithTermAtMost(10, 3)).toBe(3);
    expect(log.lastWithTermAtMost(6, 9)).toBe(6);
    expect(log.lastWithTermAtMost(99, 9)).toBe(10);
    expect(log.lastWithTermAtMost(10, 0)).toBe(0);
  });

  test("isUpToDate compares the last term first and then the last index", () => {
    const log = logOf(1, 2, 2);
    expect(log.isUpToDate(3, 2)).toBe(true);
    expect(log.isUpToDate(1, 3)).toBe(true);
    expect(log.isUpToDate(2, 2)).toBe(false);
    expect(log.isUpToDate(9, 1)).toBe(false);
  });

  test("trim keeps all terms, the entries above its index limit, and what fits its byte limit", () => {
    const log = logOf(1, 2, 3, 4);
    log.trim(2, 0);
    expect(log.tailFirst).toBe(3);
    expect([1, 2, 3].map((at) => log.termAt(at))).toEqual([1, 2, 3]);
    log.trim(4, entryBytes(entry(4, 4)));
    expect(log.tailFirst).toBe(4);
  });

  test("reset empties the log and appends continue after the snapshot", () => {
    const log = logOf(1, 1);
    log.reset(9, 3);
    expect([log.baseIndex, log.lastIndex, log.lastTerm, log.tailBytes]).toEqual([9, 9, 3, 0]);
    log.append(entry(10, 3));
    expect(log.termAt(10)).toBe(3);
  });

  test("the log matches a reference model under random operations", () => {
    const random = new Prng(7);
    for (let round = 0; round < 25; round++) runAgainstModel(random);
  });
});

/** Runs random operations against the reference model: an array of terms whose index 0 precedes the first entry. */
function runAgainstModel(random: Prng): void {
  const log = emptyLog();
  let terms = [0];
  let base = 0;
  let memory = 1;
  for (let step = 0; step < 120; step++) {
    const last = terms.length - 1;
    const roll = random.between(1, 10);
    if (roll <= 6) {
      const next = (terms.at(-1) ?? 0) + (random.chance(1, 4) ? 1 : 0) || 1;
      log.append(entry(last + 1, next));
      terms.push(next);
    } else if (roll === 7 && last > base) {
      const from = random.between(base + 1, last);
      log.truncateFrom(from);
      terms = terms.slice(0, from);
      memory = Math.min(memory, from);
    } else if (roll === 8 && last > base) {
      base = random.between(base, last);
      log.compact(base);
      memory = Math.max(memory, base + 1);
    } else if (roll >= 9) {
      log.trim(random.between(0, last), random.between(0, 200));
      memory = Math.max(memory, log.tailFirst);
    }
    expect(log.lastIndex).toBe(terms.length - 1);
    expect(log.baseIndex).toBe(base);
    expect(log.tailFirst).toBe(memory);
    // Use one assertion for all entries, because `expect` is much slower than the comparison.
    expect(terms.every((inTerm, at) => at < base || log.termAt(at) === inTerm)).toBe(true);
    expect(log.termAt(base - 1)).toBeUndefined();
    expect(log.lastTerm).toBe(terms.at(-1));
    const from = random.between(base, terms.length + 1);
    const atMost = random.between(0, (terms.at(-1) ?? 0) + 1);
    let divergence = Math.min(from, terms.length - 1);
    while (divergence > base && (terms[divergence] ?? 0) > atMost) divergence -= 1;
    expect(log.lastWithTermAtMost(from, atMost)).toBe(divergence);
    expect(terms.every((_, at) => at < memory || log.entry(at).index === at)).toBe(true);
    expect(log.tailBytes).toBe((terms.length - memory) * entryBytes(entry(1, 1)));
  }
}
