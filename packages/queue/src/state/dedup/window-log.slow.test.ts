/** Tests the expiry, chunking, checkpointing and validation of `WindowLog`. */

import { ByteReader, ByteWriter, must, Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { Key } from "../../format/keys.ts";
import { FIFO_WINDOW_MS } from "../../format/limits.ts";
import { type CheckpointUnit, MARK, type Unit, UnitTracker } from "../units/units.ts";
import { decodeFifoUnit, FIFO_UNIT, WindowLog } from "./window-log.ts";

const QUEUE = 0x1234_5678_9abc;

class FakeDeps {
  readonly units = new UnitTracker();
  next = 5;

  takeUnit(): number {
    return this.next++;
  }
}

function keyOf(n: number): Key {
  return Uint32Array.of(n % 7, n, 3, 4);
}

function textOf(reader: ByteReader | undefined): string | undefined {
  return reader === undefined ? undefined : [...reader.raw(reader.remaining)].join();
}

function unitsOf(log: WindowLog): CheckpointUnit[] {
  const ledger = new UnitTracker();
  return log.units().map((unit: Unit) => ({ key: unit.key, bytes: ledger.bytesOf(unit) }));
}

/** Loads a log from these units. Returns undefined if one is rejected. */
function loaded(units: readonly CheckpointUnit[]): WindowLog | undefined {
  const log = new WindowLog(new FakeDeps(), FIFO_UNIT.attempts, QUEUE);
  for (const { key, bytes } of units) {
    const reader = new ByteReader(bytes);
    expect(decodeFifoUnit(reader)).toEqual({ content: FIFO_UNIT.attempts, queueId: QUEUE });
    if (!log.load(Math.floor(key / 8), reader)) return undefined;
  }
  return log;
}

function recordBytes(at: number, content: readonly number[]): number[] {
  const writer = new ByteWriter();
  writer.raw(new Uint8Array(16).fill(1));
  writer.u48(at);
  writer.u16(content.length);
  writer.raw(Uint8Array.from(content));
  return [...writer.take()];
}

describe("WindowLog", () => {
  test.each([1, 2, 3])(
    "find returns a key's latest record for five minutes, also after a reload (seed %i)",
    (seed) => {
      const random = new Prng(seed);
      let log = new WindowLog(new FakeDeps(), FIFO_UNIT.attempts, QUEUE);
      const known = new Map<number, { readonly at: number; readonly text: string }>();
      let now = 1_000;
      let bytes = 0;
      for (let step = 0; step < 400; step++) {
        now += random.pick([0, 1, 2_000, 9_999]);
        log.expire(now);
        const n = random.between(1, 60);
        const content = new Uint8Array(random.pick([0, 6, 3_000])).fill(random.between(0, 255));
        log.record(keyOf(n), now, content);
        known.set(n, { at: now, text: `${content.length} ${content[0] ?? 0}` });
        if (step === 200) log = must(loaded(unitsOf(log)), "a reloaded log");
        for (const [each, { at, text }] of known) {
          const reader = log.find(keyOf(each), now);
          const found = reader === undefined ? undefined : `${reader.remaining} ${reader.u8()}`;
          if (found !== (at + FIFO_WINDOW_MS > now ? text : undefined))
            expect([step, each]).toBe(found);
        }
        if (step % 40 !== 0) continue;
        bytes = unitsOf(log).reduce((sum, unit) => sum + unit.bytes.length - 8, 0);
        expect(log.bytes).toBe(bytes);
      }
      expect(bytes).toBeLessThan(400 * 3_000);
    },
  );

  test("records are stored in chunks of 60 KiB, which are freed when their last record expires", () => {
    const deps = new FakeDeps();
    const log = new WindowLog(deps, FIFO_UNIT.attempts, QUEUE);
    // Each record has 1 KiB, including its header.
    for (let n = 0; n < 121; n++) log.record(keyOf(n), n, new Uint8Array(1_000));
    const [first, second, third] = log.units();
    expect(unitsOf(log).map((unit) => unit.bytes.length - 8)).toEqual([61_440, 61_440, 1_024]);
    expect([first?.key, second?.key, third?.key]).toEqual([5 * 8 + 7, 6 * 8 + 7, 7 * 8 + 7]);
    log.expire(59 + FIFO_WINDOW_MS - 1);
    expect(log.units()).toHaveLength(3);
    log.expire(59 + FIFO_WINDOW_MS);
    expect([log.units(), first?.mark]).toEqual([[second, third], MARK.removed]);
    expect(log.find(keyOf(0), 0)).toBeUndefined();
    log.expire(0, 61_440 + 1_024);
    expect(log.units()).toHaveLength(2);
    log.expire(0, 61_440 + 1_023);
    expect([log.units(), log.bytes]).toEqual([[third], 1_024]);
    log.close();
    expect([log.units(), third?.mark]).toEqual([[], MARK.removed]);
  });

  test("the log holds at most 65,535 chunks and evicts the oldest for a new one", () => {
    const log = new WindowLog(new FakeDeps(), FIFO_UNIT.attempts, QUEUE);
    const spread = (n: number): Key => Uint32Array.of(Math.imul(n, 0x9e37_79b1), n, 0, 0);
    const load = (n: number): boolean => {
      // A record with a key, a time and no content.
      const bytes = new Uint8Array(24);
      bytes.set(new Uint8Array(spread(n).buffer));
      return log.load(n, new ByteReader(bytes));
    };
    let loads = 0;
    while (loads < 65_535 && load(loads + 1)) loads += 1;
    expect(loads).toBe(65_535);
    const isKnown = (...keys: readonly number[]): boolean[] =>
      keys.map((n) => log.find(spread(n), 0) !== undefined);
    for (const n of [1, 2, 3]) {
      log.record(spread(70_000 + n), 0, new Uint8Array(61_416));
      expect(log.units()).toHaveLength(65_535);
      expect(isKnown(n, n + 1, 65_535, 70_001, 70_000 + n)).toEqual([
        false,
        true,
        true,
        true,
        true,
      ]);
    }
    expect(load(80_000)).toBe(false);
  });

  test("appending a record puts the last chunk into the next checkpoint again", () => {
    const deps = new FakeDeps();
    const log = new WindowLog(deps, FIFO_UNIT.attempts, QUEUE);
    const header: Unit = { key: 0, mark: MARK.clean, position: 0, saved: false, encode: () => {} };
    const keys: number[][] = [];
    for (let round = 0; round < 2; round++) {
      log.record(keyOf(round), round, new Uint8Array(4));
      deps.units.begin(undefined, header);
      keys.push(deps.units.next(1_000).units.map(({ key }) => key));
      deps.units.end(true);
    }
    expect(keys).toEqual([
      [0, 47],
      [0, 47],
    ]);
  });

  test("a chunk is rejected if it is malformed or its times go backwards", () => {
    const good = [...recordBytes(7, [1]), ...recordBytes(7, [2])];
    const cases: [number[], boolean][] = [
      [good, true],
      [[], false],
      [good.slice(0, -1), false],
      [[...good, 0], false],
      [[...good, ...recordBytes(6, [3])], false],
      [recordBytes(7, Array(61_440 - 24).fill(0)), true],
      [recordBytes(7, Array(61_440 - 23).fill(0)), false],
    ];
    for (const [bytes, isGood] of cases) {
      const log = new WindowLog(new FakeDeps(), FIFO_UNIT.attempts, QUEUE);
      expect(log.load(1, new ByteReader(Uint8Array.from(bytes)))).toBe(isGood);
    }
    const log = new WindowLog(new FakeDeps(), FIFO_UNIT.attempts, QUEUE);
    expect(log.load(1, new ByteReader(Uint8Array.from(good)))).toBe(true);
    expect(log.load(2, new ByteReader(Uint8Array.from(recordBytes(6, []))))).toBe(false);
  });

  test("check visits every record and reports the first problem", () => {
    const log = new WindowLog(new FakeDeps(), FIFO_UNIT.attempts, QUEUE);
    for (let n = 1; n <= 3; n++) log.record(keyOf(n), n, Uint8Array.of(n, n));
    const seen: (string | undefined)[] = [];
    const see = (reader: ByteReader): undefined => {
      seen.push(textOf(reader));
    };
    expect([log.check(3, see), seen]).toEqual([undefined, ["1,1", "2,2", "3,3"]]);
    expect(log.check(2, see)).toBe("a deduplication or attempt record is from the future");
    expect(log.check(3, (reader) => (reader.u8() === 2 ? "contains a 2" : undefined))).toBe(
      "contains a 2",
    );
  });

  test("decodeFifoUnit accepts only the three content types and version 1", () => {
    const head = (version: number, content: number): Uint8Array =>
      Uint8Array.of(version, content, 9, 0, 0, 0, 0, 1);
    const read = (bytes: Uint8Array): number | undefined =>
      decodeFifoUnit(new ByteReader(bytes))?.content;
    expect([0, 1, 2, 3, 4].map((content) => read(head(1, content)))).toEqual([
      undefined,
      1,
      2,
      3,
      undefined,
    ]);
    expect([read(head(2, 1)), read(head(1, 1).slice(0, 7))]).toEqual([undefined, undefined]);
  });
});
