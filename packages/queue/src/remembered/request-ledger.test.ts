/** Tests the request ledger: generation rotation, size limits, sessions and the loading of its units. */
import { ByteReader, ByteWriter, must, Prng, toHex } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { COMMAND, REQUEST_HASH, REQUEST_SESSION } from "../commands/command.ts";
import { sessionId } from "../ids.ts";
import { SESSIONS_MAX } from "../limits.ts";
import { RequestLedger } from "./request-ledger.ts";
import { type CheckpointUnit, UNIT_KIND, UnitLedger } from "./units.ts";

const AT = { index: 1, now: 0, isNarrow: true };

function setUp(): RequestLedger {
  let next = 1;
  return new RequestLedger(new UnitLedger(), () => next++);
}

/** Returns the n-th request id. Every third one has the same first word, so that they collide in the table. */
function hashId(n: number): Uint8Array {
  const words = Uint32Array.of(n % 3 === 0 ? 255 : Math.imul(n, 0x9e37_79b1), 1, 2, n);
  return Uint8Array.of(REQUEST_HASH, ...new Uint8Array(words.buffer));
}

function countId(session: number, count: number): Uint8Array {
  const writer = new ByteWriter(17);
  writer.u8(REQUEST_SESSION);
  writer.u53(session);
  writer.u53(count);
  return writer.take();
}

function unitsOf(ledger: RequestLedger): CheckpointUnit[] {
  const units = new UnitLedger();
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
): { readonly ledger: RequestLedger; readonly isTaken: boolean } {
  const ledger = new RequestLedger(new UnitLedger(), () => 1_000);
  ledger.decodeHeader(new ByteReader(header));
  const isTaken = units.every(({ key, bytes }) => {
    const number = Math.floor(key / 8);
    if (key % 8 === UNIT_KIND.requests) return ledger.loadChunk(number, bytes);
    return ledger.loadSession(sessionId(number), bytes);
  });
  return { ledger, isTaken };
}

function reloaded(ledger: RequestLedger): RequestLedger {
  const again = loaded(headerOf(ledger), unitsOf(ledger));
  expect(again.isTaken).toBe(true);
  expect(textsOf(again.ledger)).toEqual(textsOf(ledger));
  expect(headerOf(again.ledger)).toEqual(headerOf(ledger));
  // Loaded units must be marked as saved, or the next checkpoint would not record their removal.
  expect([...again.ledger.allUnits()].filter(({ saved }) => !saved)).toEqual([]);
  return again.ledger;
}

test("many request ids in one entry make no line of what is to be kept for longer", () => {
  const ledger = setUp();
  const outcome = Uint8Array.of(COMMAND.send, ...new Uint8Array(81));
  let next = 0;
  for (let minute = 0; minute < 5; minute++) {
    ledger.advance(minute * 60_000);
    for (let i = 0; i < 6_000; i++) {
      ledger.record(hashId(next++), outcome, { ...AT, now: minute * 60_000 });
    }
  }
  // Of the five generations, one is current and one may still be being archived.
  expect([...ledger.late.finished()].length).toBeGreaterThanOrEqual(3);
});

describe("request ids", () => {
  test("are known for a minute at least, and are forgotten together", () => {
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

  test("are in units of 60 KiB, and their table is three quarters full at most", () => {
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
    const again = reloaded(ledger);
    expect(again.bytes - again.late.bytes).toBe(ledger.bytes);
  });

  test("are known for a shorter time when there are too many, as older programs do it", () => {
    const ledger = setUp();
    // Each record has 64 KiB.
    const outcome = new Uint8Array(65_518);
    for (let n = 0; n < 256; n++) ledger.record(hashId(n), outcome, AT);
    ledger.record(hashId(256), outcome, { ...AT, isNarrow: false, now: 4_000 });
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

  test("that were loaded are known late as well, when they are forgotten here", () => {
    const ledger = setUp();
    const outcome = Uint8Array.of(COMMAND.purgeQueue, 1);
    ledger.record(hashId(1), outcome, AT);
    ledger.advance(60_000);
    const ages = [ledger, reloaded(ledger)].map((each) => {
      for (let i = 0; i < 3; i++) each.advance(120_000);
      expect(each.find(hashId(1))).toBeUndefined();
      expect(each.late.find(hashId(1).subarray(1))).toEqual(outcome);
      return [...each.late.finished()];
    });
    expect(ages[0]).toMatchObject([{ startedAt: 0, endedAt: 60_000 }, { endedAt: 120_000 }]);
    expect(ages[1]).toEqual(ages[0]);
  });

  test("of 16 MiB in all are the most for older programs", () => {
    const ledger = setUp();
    for (let n = 0; n < 256; n++) ledger.record(hashId(n), new Uint8Array(65_518), AT);
    ledger.record(hashId(256), Uint8Array.of(1), { ...AT, now: 7_000 });
    expect(ledger.windowMs).toBe(7_000);
  });
});

describe("a session", () => {
  test("knows the last 64 counts", () => {
    let ledger = setUp();
    const session = ledger.openSession(1);
    const record = (count: number): void =>
      ledger.record(countId(session, count), Uint8Array.of(count), AT);
    const known = (): number[] => {
      const counts: number[] = [];
      for (let count = 0; count < 300; count++) {
        const found = ledger.find(countId(session, count));
        if (found === "expired") continue;
        counts.push(count);
        expect(found?.join()).toBe(found === undefined ? undefined : String(count));
      }
      return counts;
    };
    for (let count = 1; count <= 100; count++) if (count !== 50) record(count);
    expect([known().length, known()[0]]).toEqual([263, 37]);
    expect(ledger.find(countId(session, 50))).toBeUndefined();
    record(50);
    ledger = reloaded(ledger);
    expect(ledger.find(countId(session, 50))).toEqual(Uint8Array.of(50));
    record(110);
    record(90);
    const unit = must(unitsOf(ledger)[0], "the session's unit").bytes;
    // The outcome count follows the version, the highest number and the last use. It covers 47 to 100, and 110.
    expect([unit[1], unit[17]]).toEqual([110, 55]);
    record(250);
    expect(must(unitsOf(ledger)[0], "the session's unit").bytes[17]).toBe(1);
  });

  test("is forgotten for a new one when it was unused for longest", () => {
    const ledger = setUp();
    for (let n = 1; n <= SESSIONS_MAX; n++) expect(ledger.openSession(n < 4 ? 5 : 6)).toBe(n);
    ledger.record(countId(1, 1), Uint8Array.of(7), { ...AT, index: 7 });
    const known = (): boolean[] =>
      [1, 2, 3, 4].map((n) => ledger.find(countId(n, 1)) !== "expired");
    expect([ledger.sessions, known()]).toEqual([SESSIONS_MAX, [true, true, true, true]]);
    ledger.openSession(8);
    expect([ledger.sessions, known()]).toEqual([SESSIONS_MAX, [true, false, true, true]]);
    const again = reloaded(ledger);
    again.openSession(8);
    again.record(countId(3, 1), Uint8Array.of(7), AT);
    expect(again.find(countId(3, 1))).toBe("expired");
    expect(again.find(countId(4, 1))).toBeUndefined();
  });

  test("is forgotten before those that were opened later, in whatever order they were loaded", () => {
    const ledger = setUp();
    for (let n = 1; n <= SESSIONS_MAX; n++) ledger.openSession(5);
    const again = loaded(headerOf(ledger), unitsOf(ledger).reverse()).ledger;
    again.openSession(6);
    expect([1, 2].map((n) => again.find(countId(n, 1)))).toEqual(["expired", undefined]);
  });
});

describe("a unit of request ids is refused", () => {
  const ledger = setUp();
  const session = ledger.openSession(1);
  ledger.record(hashId(1), Uint8Array.of(1, 2, 3), AT);
  ledger.record(countId(session, 70), Uint8Array.of(9), AT);
  const [requests, counts] = unitsOf(ledger);

  function isTaken(unit: CheckpointUnit | undefined, bytes: readonly number[]): boolean {
    const { key } = must(unit, "a unit");
    return loaded(headerOf(ledger), [{ key, bytes: Uint8Array.from(bytes) }]).isTaken;
  }

  test("when it is cut, too long, or of another version", () => {
    const whole = [...must(requests, "a unit").bytes];
    // The version and the hash are followed by the record's length.
    const long: number[] = [...whole.slice(0, 17), 238, 239, ...new Uint8Array(61_422)];
    expect(isTaken(requests, whole)).toBe(true);
    expect(isTaken(requests, whole.slice(0, -1))).toBe(false);
    expect(isTaken(requests, [...whole, 0])).toBe(false);
    expect(isTaken(requests, whole.with(0, 2))).toBe(false);
    expect(long).toHaveLength(61_441);
    expect(isTaken(requests, long)).toBe(true);
    expect(isTaken(requests, [...long.with(17, 239), 0])).toBe(false);
  });

  test("when a session knows counts that it can't know", () => {
    const whole = [...must(counts, "a unit").bytes];
    // The layout is: version, highest number, last use, outcome count, sequence number, outcome.
    expect(isTaken(counts, whole)).toBe(true);
    expect(isTaken(counts, whole.with(19, 7))).toBe(true);
    for (const bad of [6, 71]) expect(isTaken(counts, whole.with(19, bad))).toBe(false);
    expect(isTaken(counts, whole.with(0, 2))).toBe(false);
    expect(isTaken(counts, whole.slice(0, -1))).toBe(false);
    expect(isTaken(counts, [...whole, 0])).toBe(false);
  });

  test("when there are sessions that were not opened, or too many", () => {
    const bytes = must(counts, "a unit").bytes;
    const unitOf = (n: number): CheckpointUnit => ({ key: n * 8 + UNIT_KIND.session, bytes });
    expect(loaded(headerOf(ledger), [unitOf(2)]).isTaken).toBe(false);
    const many = setUp();
    for (let n = 0; n <= SESSIONS_MAX; n++) many.openSession(1);
    const units = Array.from({ length: SESSIONS_MAX + 1 }, (_, i) => unitOf(i + 1));
    expect(loaded(headerOf(many), units.slice(1)).isTaken).toBe(true);
    expect(loaded(headerOf(many), units).isTaken).toBe(false);
    const reader = new ByteReader(headerOf(many).fill(0, 20));
    many.decodeHeader(reader);
    expect(reader.ok).toBe(false);
  });
});
