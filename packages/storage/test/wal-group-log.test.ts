/**
 * Tests the WAL's in-memory metadata: `GroupLog` (the index range and terms of a Raft log) and `Placements` (the disk
 * locations of entries).
 */
import { logIndex, Prng, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { GroupLog } from "../src/wal/group-log.ts";
import { Placements } from "../src/wal/placements.ts";
import type { SegmentId } from "../src/wal/types.ts";

function point(
  index: number,
  at: number,
): { index: ReturnType<typeof logIndex>; term: ReturnType<typeof term> } {
  return { index: logIndex(index), term: term(at) };
}

/** Entries 1 … n with the given terms. */
function logOf(...terms: number[]): GroupLog {
  const log = new GroupLog();
  for (const [i, at] of terms.entries()) log.append(point(i + 1, at));
  return log;
}

function termsOf(log: GroupLog): number[] {
  const terms: number[] = [];
  for (let index = log.compacted.index; index <= log.last.index; index++)
    terms.push(log.termAt(index));
  return terms;
}

describe("GroupLog", () => {
  test("consecutive entries with the same term are stored as one run", () => {
    const log = logOf(1, 1, 3, 3, 3, 7);
    expect(log.termRuns).toEqual([
      { from: 1, term: 1 },
      { from: 3, term: 3 },
      { from: 6, term: 7 },
    ]);
    expect(termsOf(log)).toEqual([0, 1, 1, 3, 3, 3, 7]);
  });

  test("truncation keeps the terms of the remaining entries, whether it cuts at a term change or inside a term", () => {
    for (let from = 1; from <= 7; from++) {
      const log = logOf(1, 1, 3, 3, 3, 7);
      log.truncate(from);
      expect(termsOf(log)).toEqual([0, 1, 1, 3, 3, 3, 7].slice(0, from));
      expect(log.last.index).toBe(Math.min(6, from - 1));
    }
  });

  test("compaction moves the start of the log, up to its end and beyond", () => {
    for (let index = 0; index <= 6; index++) {
      const log = logOf(1, 1, 3, 3, 3, 7);
      log.compact(index);
      expect(termsOf(log)).toEqual([0, 1, 1, 3, 3, 3, 7].slice(index));
      log.append(point(7, 8));
      expect(log.termAt(7)).toBe(8);
    }
    const log = logOf(1, 1);
    log.compactTo(point(9, 4));
    expect(termsOf(log)).toEqual([4]);
  });

  test("a gap, a decreasing term or a truncation below the start throws", () => {
    const log = logOf(1, 2);
    expect(() => log.append(point(4, 2))).toThrow("consecutive");
    expect(() => log.append(point(3, 1))).toThrow("never decrease");
    log.compact(2);
    expect(() => log.truncate(2)).toThrow("above what is compacted");
    expect(() => log.termAt(1)).toThrow("not in the log");
  });
});

describe("GroupLog under random appends, truncations and compaction", () => {
  /** Terms of the entries after `compacted`. */
  interface Model {
    compacted: { index: number; term: number };
    terms: number[];
  }

  function change(log: GroupLog, model: Model, random: Prng): void {
    const { compacted, terms } = model;
    const last = compacted.index + terms.length;
    const lastTerm = terms.at(-1) ?? compacted.term;
    const draw = random.between(1, 10);
    const index = random.between(compacted.index, last + 2);
    if (draw <= 6) {
      const at = lastTerm + random.pick([0, 0, 0, 1, 3]);
      log.append(point(last + 1, at));
      terms.push(at);
    } else if (draw === 7) {
      log.truncate(index + 1);
      terms.length = Math.min(terms.length, index - compacted.index);
    } else if (draw === 8) {
      const at = terms[index - compacted.index - 1] ?? lastTerm + 1;
      log.compactTo(point(index, at));
      model.compacted = { index, term: at };
      model.terms = terms.slice(index - compacted.index);
    } else if (draw === 9 && index <= last) {
      log.compact(index);
      const at = terms[index - compacted.index - 1] ?? compacted.term;
      model.compacted = { index, term: at };
      model.terms = terms.slice(index - compacted.index);
    }
  }

  test("GroupLog matches a plain list of terms", () => {
    for (let seed = 1; seed <= 40; seed++) {
      const random = new Prng(seed);
      const log = new GroupLog();
      const model: Model = { compacted: { index: 0, term: 0 }, terms: [] };
      for (let step = 0; step < 50; step++) {
        change(log, model, random);
        const { compacted, terms } = model;
        const runs = terms.flatMap((at, i) =>
          i > 0 && terms[i - 1] === at ? [] : [{ from: compacted.index + 1 + i, term: at }],
        );
        const lastTerm = terms.at(-1) ?? compacted.term;
        expect([log.compacted, log.last, termsOf(log), log.termRuns], `seed ${seed}`).toEqual([
          compacted,
          { index: compacted.index + terms.length, term: lastTerm },
          [compacted.term, ...terms],
          runs,
        ]);
      }
    }
  });

  test("compacting to the current start of the log updates the term of that point", () => {
    const log = logOf(1, 1, 3);
    log.reset(point(5, 0));
    log.append(point(6, 4));
    log.compactTo(point(5, 2));
    expect(termsOf(log)).toEqual([2, 4]);
    log.compactTo(point(4, 1));
    log.compact(3);
    expect(termsOf(log), "the start never moves backwards").toEqual([2, 4]);
  });
});

describe("Placements", () => {
  const location = (position: number) => ({
    segment: 0xffff_fffe as SegmentId,
    position,
    length: 0x0fff_ffff,
    kind: "membership" as const,
    crc: 0xffff_ffff,
  });

  test("placements use 16 bytes per entry and round-trip extreme values", () => {
    const placements = new Placements(1_000);
    for (let i = 0; i < 1_000; i++) placements.push(location(i));
    expect(placements.bytes).toBe(16_000);
    expect(placements.segment(999)).toBe(0xffff_fffe);
    expect(placements.position(999)).toBe(999);
    expect(placements.length(999)).toBe(0x0fff_ffff);
    expect(placements.kind(999)).toBe("membership");
    expect(placements.crc(999)).toBe(0xffff_ffff);
    expect(() => placements.position(1_000)).toThrow("out of range");
  });

  test("truncating a list of placements does not affect a slice taken from it", () => {
    const placements = new Placements();
    for (let i = 0; i < 10; i++) placements.push(location(i));
    const part = placements.slice(3, 7);
    placements.truncate(5);
    expect(placements.count).toBe(5);
    expect([part.count, part.position(0), part.position(3)]).toEqual([4, 3, 6]);
  });
});
