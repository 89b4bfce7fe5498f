/**
 * Tests the request ledger, the replicated table of recent request ids: its rotation every minute, its size limits,
 * and loading it from a checkpoint.
 */

import { ByteReader, ByteWriter, must, Prng, toHex } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { COMMAND, REQUEST_HASH } from "../../format/commands/command.ts";
import { type CheckpointUnit, UnitTracker } from "../units/units.ts";
import { RequestLedger } from "./request-ledger.ts";

const AT = { now: 0, hasNarrowWindow: true };

function setUp(): RequestLedger {
  let next = 1;
  return new RequestLedger(new UnitTracker(), () => next++);
}

/** Returns the n-th request id. Every third one has the same first word, so that they collide in the table. */
function hashId(n: number): Uint8Array {
  const words = Uint32Array.of(n % 3 === 0 ? 255 : Math.imul(n, 0x9e37_79b1), 1, 2, n);
  return Uint8Array.of(REQUEST_HASH, ...new Uint8Array(words.buffer));
}

function unitsOf(ledger: RequestLedger): CheckpointUnit[] {
  const units = new UnitTracker();
  return [...ledger.allUnits()].map((unit) => ({ key: unit.key, bytes: units.bytesOf(unit) }));
}

/** Converts the units to strings, which compare faster than byte arrays. */
function textsOf(ledger: RequestLedger): string[] {
  return unitsOf(ledger).map(({ key, bytes }) => `${key} ${toHex(bytes)}`);
}

function headerOf(ledger: RequestLedger): Uint8Array {
  const writer = new ByteWriter();
  ledger.encodeHeader(writer);
  return writer.take();
}

/** Loads a ledger from a header and units, and reports whether all units were accepted. */
function loaded(
  header: Uint8Array,
  units: readonly CheckpointUnit[],
): { readonly ledger: RequestLedger; readonly isAccepted: boolean } {
  const ledger = new RequestLedger(new UnitTracker(), () => 1_000);
  ledger.decodeHeader(new ByteReader(header));
  ledger.startArchive();
  const isAccepted = units.every(({ key, bytes }) => {
    const number = Math.floor(key / 8);
    return ledger.loadChunk(number, bytes);
  });
  return { ledger, isAccepted };
}

function reloaded(ledger: RequestLedger): RequestLedger {
  const copy = loaded(headerOf(ledger), unitsOf(ledger));
  expect(copy.isAccepted).toBe(true);
  expect(textsOf(copy.ledger)).toEqual(textsOf(ledger));
  expect(headerOf(copy.ledger)).toEqual(headerOf(ledger));
  // Loaded units must be marked as saved, or the next checkpoint would not record their removal.
  expect([...copy.ledger.allUnits()].filter(({ saved }) => !saved)).toEqual([]);
  return copy.ledger;
}

test("a period is archived before the next one fills up, even if no time passes", () => {
  const ledger = setUp();
  const outcome = Uint8Array.of(COMMAND.send, ...new Uint8Array(237));
  const recordsPerMiB = 4_096;
  let next = 0;
  const fill = (mebibytes: number, now: number): void => {
    const at = { ...AT, now, hasNarrowWindow: true };
    for (let i = 0; i < mebibytes * recordsPerMiB; i++) ledger.record(hashId(next++), outcome, at);
  };
  fill(2, 0);
  ledger.advance(60_000);
  fill(4, 60_000);
  expect([...ledger.archive.periods()]).toHaveLength(0);
  fill(5, 60_000);
  expect([...ledger.archive.periods()]).toHaveLength(1);
});

test("archiving keeps pace when many request ids arrive in a single entry", () => {
  const ledger = setUp();
  const outcome = Uint8Array.of(COMMAND.send, ...new Uint8Array(81));
  let next = 0;
  for (let minute = 0; minute < 5; minute++) {
    ledger.advance(minute * 60_000);
    for (let i = 0; i < 6_000; i++) {
      ledger.record(hashId(next++), outcome, { ...AT, now: minute * 60_000 });
    }
  }
  // Of the five periods, one is current and one may still be being archived.
  expect([...ledger.archive.periods()].length).toBeGreaterThanOrEqual(3);
});

describe("hashed request ids", () => {
  test("request ids are kept for at least a minute and dropped a period at a time", () => {
    const random = new Prng(1);
    let ledger = setUp();
    let previous = new Map<number, string>();
    let current = new Map<number, string>();
    let startedAt = 0;
    let now = 0;
    let next = 0;
    for (let step = 0; step < 120; step++) {
      now += random.pick([0, 1_000, 5_000]);
      if (now - startedAt >= 60_000) {
        previous = current;
        current = new Map();
        startedAt = now;
      }
      ledger.advance(now);
      for (let i = 0; i < 12; i++) {
        const outcome = new Uint8Array(random.between(1, 40)).fill(next);
        ledger.record(hashId(next), outcome, { ...AT, now });
        current.set(next, outcome.join());
        next += 1;
      }
      if (step === 60) ledger = reloaded(ledger);
      if (step % 10 !== 0) continue;
      for (let n = 0; n <= next; n++) {
        const found = ledger.find(hashId(n));
        const text = found === undefined ? found : found.join();
        if (text !== (current.get(n) ?? previous.get(n))) expect([step, n]).toBe(text);
      }
    }
    expect(previous.size).toBeGreaterThan(200);
  });

  test("records are stored in units of 60 KiB, and the table grows when three quarters full", () => {
    const ledger = setUp();
    const record = (from: number, end: number): number => {
      // Each record has 1 KiB, including its header.
      for (let n = from; n < end; n++) ledger.record(hashId(n), new Uint8Array(1_006), AT);
      return ledger.bytes - end * 1_024;
    };
    // The two tables start with 256 cells each.
    expect([record(0, 192), record(192, 193)]).toEqual([2 * 2_048, 3 * 2_048]);
    expect(unitsOf(ledger).map(({ bytes }) => bytes.length)).toEqual([
      61_441,
      61_441,
      61_441,
      13 * 1_024 + 1,
    ]);
    const copy = reloaded(ledger);
    expect(copy.bytes - copy.archive.bytes).toBe(ledger.bytes);
  });

  test("request ids are kept for less than a minute when the smaller size limit forces an early rotation", () => {
    const ledger = setUp();
    // Each record has 64 KiB.
    const outcome = new Uint8Array(65_518);
    for (let n = 0; n < 256; n++) ledger.record(hashId(n), outcome, AT);
    ledger.record(hashId(256), outcome, { ...AT, hasNarrowWindow: false, now: 4_000 });
    expect(ledger.windowMs).toBe(60_000);
    ledger.record(hashId(257), Uint8Array.of(1), { ...AT, now: 5_000 });
    expect(ledger.windowMs).toBe(5_000);
    expect(ledger.find(hashId(0))).toHaveLength(65_518);
    ledger.advance(64_999);
    expect(ledger.windowMs).toBe(5_000);
    ledger.advance(75_000);
    expect([ledger.windowMs, ledger.find(hashId(0))]).toEqual([60_000, undefined]);
    expect(ledger.find(hashId(257))).toEqual(Uint8Array.of(1));
  });

  test("request ids loaded from a checkpoint are archived when the ledger drops them", () => {
    const ledger = setUp();
    const outcome = Uint8Array.of(COMMAND.purgeQueue, 1);
    ledger.record(hashId(1), outcome, AT);
    ledger.advance(60_000);
    const periods = [ledger, reloaded(ledger)].map((each) => {
      for (let i = 0; i < 3; i++) each.advance(120_000);
      expect(each.find(hashId(1))).toBeUndefined();
      expect(each.archive.find(hashId(1).subarray(1))).toEqual(outcome);
      return [...each.archive.periods()];
    });
    expect(periods[0]).toMatchObject([{ startedAt: 0, endedAt: 60_000 }, { endedAt: 120_000 }]);
    expect(periods[1]).toEqual(periods[0]);
  });

  test("the ledger rotates at exactly 16 MiB under the smaller size limit", () => {
    const ledger = setUp();
    for (let n = 0; n < 256; n++) ledger.record(hashId(n), new Uint8Array(65_518), AT);
    ledger.record(hashId(256), Uint8Array.of(1), { ...AT, now: 7_000 });
    expect(ledger.windowMs).toBe(7_000);
  });
});

describe("loading ledger units", () => {
  const ledger = setUp();
  ledger.record(hashId(1), Uint8Array.of(1, 2, 3), AT);
  const [requests] = unitsOf(ledger);

  function isAccepted(unit: CheckpointUnit | undefined, bytes: readonly number[]): boolean {
    const { key } = must(unit, "a unit");
    return loaded(headerOf(ledger), [{ key, bytes: Uint8Array.from(bytes) }]).isAccepted;
  }

  test("a request chunk that is truncated, oversized or of an unknown version is rejected", () => {
    const whole = [...must(requests, "a unit").bytes];
    // The version and the hash are followed by the record's length.
    const long: number[] = [...whole.slice(0, 17), 238, 239, ...new Uint8Array(61_422)];
    expect(isAccepted(requests, whole)).toBe(true);
    expect(isAccepted(requests, whole.slice(0, -1))).toBe(false);
    expect(isAccepted(requests, [...whole, 0])).toBe(false);
    expect(isAccepted(requests, whole.with(0, 2))).toBe(false);
    expect(long).toHaveLength(61_441);
    expect(isAccepted(requests, long)).toBe(true);
    expect(isAccepted(requests, [...long.with(17, 239), 0])).toBe(false);
  });

  test("a header with another value in its reserved field is rejected", () => {
    const reader = new ByteReader(headerOf(ledger).fill(0, 20));
    setUp().decodeHeader(reader);
    expect(reader.ok).toBe(false);
  });
});
