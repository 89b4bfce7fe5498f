/**
 * Tests the request ledger, the replicated table of recent request ids: its rotation every minute, its size limits,
 * sessions, and loading it from a checkpoint.
 */
import { ByteReader, ByteWriter, must, Prng, toHex } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { COMMAND, REQUEST_HASH, REQUEST_SESSION } from "../../format/commands/command.ts";
import { sessionId } from "../../format/ids.ts";
import { SESSIONS_MAX } from "../../format/limits.ts";
import { type CheckpointUnit, UNIT_KIND, UnitTracker } from "../units/units.ts";
import { RequestLedger } from "./request-ledger.ts";

const AT = { index: 1, now: 0, hasNarrowWindow: true };

function setUp(): RequestLedger {
  let next = 1;
  return new RequestLedger(new UnitTracker(), () => next++);
}

/** Returns the n-th request id. Every third one has the same first word, so that they collide in the table. */
function hashId(n: number): Uint8Array {
  const words = Uint32Array.of(n % 3 === 0 ? 255 : Math.imul(n, 0x9e37_79b1), 1, 2, n);
  return Uint8Array.of(REQUEST_HASH, ...new Uint8Array(words.buffer));
}

function sessionRequestId(session: number, count: number): Uint8Array {
  const writer = new ByteWriter(17);
  writer.u8(REQUEST_SESSION);
  writer.u53(session);
  writer.u53(count);
  return writer.take();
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
  const isAccepted = units.every(({ key, bytes }) => {
    const number = Math.floor(key / 8);
    if (key % 8 === UNIT_KIND.requests) return ledger.loadChunk(number, bytes);
    return ledger.loadSession(sessionId(number), bytes);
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
        const text = found === undefined || found === "expired" ? found : found.join();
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
    // The two tables start with 256 slots each.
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

describe("sessions", () => {
  test("a session keeps the outcomes of its last 64 sequence numbers", () => {
    let ledger = setUp();
    const session = ledger.openSession(1);
    const record = (count: number): void =>
      ledger.record(sessionRequestId(session, count), Uint8Array.of(count), AT);
    const known = (): number[] => {
      const counts: number[] = [];
      for (let count = 0; count < 300; count++) {
        const found = ledger.find(sessionRequestId(session, count));
        if (found === "expired") continue;
        counts.push(count);
        expect(found?.join()).toBe(found === undefined ? undefined : String(count));
      }
      return counts;
    };
    for (let count = 1; count <= 100; count++) if (count !== 50) record(count);
    expect([known().length, known()[0]]).toEqual([263, 37]);
    expect(ledger.find(sessionRequestId(session, 50))).toBeUndefined();
    record(50);
    ledger = reloaded(ledger);
    expect(ledger.find(sessionRequestId(session, 50))).toEqual(Uint8Array.of(50));
    record(110);
    record(90);
    const unit = must(unitsOf(ledger)[0], "the session's unit").bytes;
    // The outcome count follows the version, the highest number and the last use. It covers 47 to 100, and 110.
    expect([unit[1], unit[17]]).toEqual([110, 55]);
    record(250);
    expect(must(unitsOf(ledger)[0], "the session's unit").bytes[17]).toBe(1);
  });

  test("opening a session at the limit evicts the least recently used one", () => {
    const ledger = setUp();
    for (let n = 1; n <= SESSIONS_MAX; n++) expect(ledger.openSession(n < 4 ? 5 : 6)).toBe(n);
    ledger.record(sessionRequestId(1, 1), Uint8Array.of(7), { ...AT, index: 7 });
    const known = (): boolean[] =>
      [1, 2, 3, 4].map((n) => ledger.find(sessionRequestId(n, 1)) !== "expired");
    expect([ledger.sessions, known()]).toEqual([SESSIONS_MAX, [true, true, true, true]]);
    ledger.openSession(8);
    expect([ledger.sessions, known()]).toEqual([SESSIONS_MAX, [true, false, true, true]]);
    const copy = reloaded(ledger);
    copy.openSession(8);
    copy.record(sessionRequestId(3, 1), Uint8Array.of(7), AT);
    expect(copy.find(sessionRequestId(3, 1))).toBe("expired");
    expect(copy.find(sessionRequestId(4, 1))).toBeUndefined();
  });

  test("among equally old sessions the lowest id is evicted, regardless of load order", () => {
    const ledger = setUp();
    for (let n = 1; n <= SESSIONS_MAX; n++) ledger.openSession(5);
    const copy = loaded(headerOf(ledger), unitsOf(ledger).reverse()).ledger;
    copy.openSession(6);
    expect([1, 2].map((n) => copy.find(sessionRequestId(n, 1)))).toEqual(["expired", undefined]);
  });
});

describe("loading ledger units", () => {
  const ledger = setUp();
  const session = ledger.openSession(1);
  ledger.record(hashId(1), Uint8Array.of(1, 2, 3), AT);
  ledger.record(sessionRequestId(session, 70), Uint8Array.of(9), AT);
  const [requests, counts] = unitsOf(ledger);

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

  test("a session unit that is malformed or has a sequence number outside its window is rejected", () => {
    const whole = [...must(counts, "a unit").bytes];
    // The layout is: version, highest number, last use, outcome count, sequence number, outcome.
    expect(isAccepted(counts, whole)).toBe(true);
    expect(isAccepted(counts, whole.with(19, 7))).toBe(true);
    for (const bad of [6, 71]) expect(isAccepted(counts, whole.with(19, bad))).toBe(false);
    expect(isAccepted(counts, whole.with(0, 2))).toBe(false);
    expect(isAccepted(counts, whole.slice(0, -1))).toBe(false);
    expect(isAccepted(counts, [...whole, 0])).toBe(false);
  });

  test("session units with unassigned ids or beyond the session limit are rejected", () => {
    const bytes = must(counts, "a unit").bytes;
    const unitOf = (n: number): CheckpointUnit => ({ key: n * 8 + UNIT_KIND.session, bytes });
    expect(loaded(headerOf(ledger), [unitOf(2)]).isAccepted).toBe(false);
    const many = setUp();
    for (let n = 0; n <= SESSIONS_MAX; n++) many.openSession(1);
    const units = Array.from({ length: SESSIONS_MAX + 1 }, (_, i) => unitOf(i + 1));
    expect(loaded(headerOf(many), units.slice(1)).isAccepted).toBe(true);
    expect(loaded(headerOf(many), units).isAccepted).toBe(false);
    const reader = new ByteReader(headerOf(many).fill(0, 20));
    many.decodeHeader(reader);
    expect(reader.ok).toBe(false);
  });
});
