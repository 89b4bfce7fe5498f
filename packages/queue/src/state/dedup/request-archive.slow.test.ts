/**
 * Tests the request archive, which keeps older request ids in periods of one minute: its capacity, eviction,
 * incremental archiving, and restoring periods from disk or from peers.
 */
import { ByteWriter, must } from "@kqueuey/base";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { COMMAND } from "../../format/commands/command.ts";
import { asKeyHash } from "../../format/dedup/request-hash.ts";
import { RecordIndex } from "./record-index.ts";
import { ARCHIVE_BYTES_MAX, type ClosedPeriod, RequestArchive } from "./request-archive.ts";

const RATE = 25_000;
const PERIOD_MS = 60_000;
const RETRY_WINDOW_MS = 5 * 60_000;
const DAY_MS = 24 * 60 * 60_000;
const ARCHIVING_MS = 10_000;
const CHUNK_RECORDS = 1_800;
/** The number of records of sends that one step archives. */
const STEP_RECORDS = 249;

/** Returns a well-distributed hash for the n-th request id. */
function hashOf(n: number): Uint8Array {
  const words = new Uint32Array(4);
  for (let i = 0; i < 4; i++) {
    let word = Math.imul(n + i * 0x1_0000 + 1, 0x9e37_79b1);
    word = Math.imul(word ^ (word >>> 15), 0x85eb_ca6b);
    words[i] = word ^ (word >>> 13);
  }
  return new Uint8Array(words.buffer);
}

function sent(n: number): Uint8Array {
  const writer = new ByteWriter(16);
  writer.u8(COMMAND.send);
  writer.u48(5);
  writer.u48(n);
  writer.u16(1);
  return writer.take();
}

/** Builds a closed ledger period with the request ids from `from` up to `end` (exclusive). */
function period(
  ids: { from: number; end: number },
  startedAt: number,
  outcomeOf = sent,
): ClosedPeriod {
  const chunks: { records: ByteWriter }[] = [];
  for (let n = ids.from; n < ids.end; n++) {
    if ((n - ids.from) % CHUNK_RECORDS === 0) chunks.push({ records: new ByteWriter(64 * 1024) });
    const { records } = must(chunks.at(-1), "a chunk");
    const outcome = outcomeOf(n);
    records.raw(hashOf(n));
    records.u16(outcome.length);
    records.raw(outcome);
  }
  return { startedAt, endedAt: startedAt + PERIOD_MS, chunks, keyDigest: 0, find: () => undefined };
}

function archiveAll(archive: RequestArchive, closed: ClosedPeriod): void {
  archive.beginArchiving(closed);
  while (archive.archiveStep()) {}
  for (let entry = 0; entry < 200; entry++) archive.advance(closed.endedAt);
}

describe("RequestArchive", () => {
  test("five minutes of 25,000 sends per second fit within the size limit", () => {
    const archive = new RequestArchive();
    const count = 100_000;
    archiveAll(archive, period({ from: 0, end: count }, 0));
    for (const n of [0, 1, count - 1]) expect(archive.find(hashOf(n))).toEqual(sent(n));
    expect(archive.find(hashOf(count))).toBeUndefined();
    const bytesEach = archive.bytes / count;
    expect(bytesEach * RATE * (RETRY_WINDOW_MS / 1_000)).toBeLessThan(ARCHIVE_BYTES_MAX);
  });

  test("the oldest periods are evicted when the size limit is exceeded", () => {
    const archive = new RequestArchive(500_000);
    for (let i = 0; i < 5; i++) {
      archiveAll(archive, period({ from: i * 10_000, end: (i + 1) * 10_000 }, i * 1_000));
      expect(archive.bytes).toBeLessThan(750_000);
    }
    expect(archive.find(hashOf(0))).toBeUndefined();
    expect(archive.find(hashOf(49_999))).toEqual(sent(49_999));
  });

  test("a flood of sends evicts no request id of another queue, and every eviction is counted", () => {
    const archive = new RequestArchive(100_000);
    const other = Uint8Array.of(COMMAND.purgeQueue, 6, 0, 0, 0, 0, 0, 1);
    const outcomeOf = (n: number): Uint8Array => (n % 100 === 0 ? other : sent(n));
    for (let i = 0; i < 4; i++)
      archiveAll(archive, period({ from: i * 3_000, end: (i + 1) * 3_000 }, i, outcomeOf));
    const ids = Array.from({ length: 12_000 }, (_, n) => n);
    const lost = ids.filter((n) => archive.find(hashOf(n)) === undefined);
    expect(lost).toEqual(ids.filter((n) => n % 100 !== 0).slice(0, archive.evicted.calls));
    expect(archive.bytes).toBeLessThanOrEqual(100_000);
  });

  test("the oldest request id is kept at exactly the size limit and evicted one byte above it", () => {
    const closed = period({ from: 0, end: 1_000 }, 0);
    const archive = new RequestArchive();
    archiveAll(archive, closed);
    const isKept = [0, -1].map((more) => {
      const other = new RequestArchive(archive.bytes + more);
      archiveAll(other, closed);
      return other.find(hashOf(0)) !== undefined;
    });
    expect(isKept).toEqual([true, false]);
  });

  test("with a size limit of 0, a period is still found until it is completely archived", () => {
    const archive = new RequestArchive(0);
    const closed = period({ from: 0, end: STEP_RECORDS + 1 }, 0);
    archive.beginArchiving({ ...closed, find: () => sent(1) });
    const isKnown = [1, 20].map((entries) => {
      for (let entry = 0; entry < entries; entry++) archive.advance(PERIOD_MS + ARCHIVING_MS);
      return archive.find(hashOf(1)) !== undefined;
    });
    expect([isKnown, archive.bytes]).toEqual([[true, false], 0]);
  });

  test("a period is evicted after the retry window", () => {
    const archive = new RequestArchive();
    archiveAll(archive, period({ from: 1, end: 2 }, 0));
    archive.advance(PERIOD_MS + RETRY_WINDOW_MS);
    expect(archive.find(hashOf(1))).toEqual(sent(1));
    archive.advance(PERIOD_MS + RETRY_WINDOW_MS + 1);
    expect(archive.find(hashOf(1))).toBeUndefined();
    expect(archive.bytes).toBe(0);
  });

  test("commands that are safe to repeat are not archived", () => {
    const archive = new RequestArchive();
    const outcomes = [Uint8Array.of(COMMAND.receive, 1), Uint8Array.of(COMMAND.purgeQueue, 1)];
    const closed = period({ from: 0, end: 2 }, 0, (n) => must(outcomes[n], "an outcome"));
    archiveAll(archive, closed);
    expect(archive.find(hashOf(0))).toBeUndefined();
    expect(archive.find(hashOf(1))).toEqual(outcomes[1]);
  });

  test("records that only the ledger has count as evicted if the next period ends early", () => {
    const counts = [0, 1].map((earlyMs) => {
      const archive = new RequestArchive();
      archiveAll(
        archive,
        period({ from: 0, end: 3 }, 0, () => Uint8Array.of(COMMAND.receive)),
      );
      const next = period({ from: 3, end: 4 }, PERIOD_MS);
      archiveAll(archive, { ...next, endedAt: next.endedAt - earlyMs });
      return archive.evicted.calls;
    });
    expect(counts).toEqual([0, 3]);
  });

  test("a period is searchable while being archived, and is listed only when complete", () => {
    const archive = new RequestArchive();
    const outcomes = [Uint8Array.of(COMMAND.tombstone, 1), sent(1)];
    const outcomeOf = (n: number): Uint8Array => must(outcomes[n], "an outcome");
    const closed = period({ from: 0, end: 2 }, 0, outcomeOf);
    const find = (hash: Uint8Array): Uint8Array | undefined =>
      outcomes.find((_, n) => hashOf(n).join() === hash.join());
    archive.beginArchiving({
      ...closed,
      chunks: [...closed.chunks, { records: new ByteWriter(0) }],
      find,
    });
    expect([archive.find(hashOf(0)), archive.find(hashOf(1))]).toEqual([undefined, sent(1)]);
    // Each call archives at most one chunk.
    const finished = [1, 2].map(() => [...archive.periods()]);
    expect(finished.map(({ length }) => length)).toEqual([0, 1]);
    expect(finished[1]).toMatchObject([{ of: "calls", startedAt: 0, endedAt: PERIOD_MS }]);
    expect(archive.find(hashOf(1))).toEqual(sent(1));
  });

  test("deduplication keys outlive the retry window, can be restored, and expire after a day", () => {
    const archive = new RequestArchive();
    const keyed = asKeyHash(hashOf(1));
    const records = new ByteWriter(64);
    records.raw(keyed);
    records.u16(15);
    records.raw(sent(1));
    archiveAll(archive, { ...period({ from: 0, end: 0 }, 0), chunks: [{ records }] });
    archive.advance(PERIOD_MS + RETRY_WINDOW_MS + 1);
    expect([archive.find(keyed), archive.find(hashOf(1))]).toEqual([sent(1), undefined]);
    const periods = [...archive.periods()];
    expect(periods).toMatchObject([{ of: "keys", startedAt: 0 }]);
    const other = new RequestArchive();
    expect(periods.map((archived) => other.restore(archived))).toEqual([true]);
    expect(other.find(keyed)).toEqual(sent(1));
    archive.advance(DAY_MS * 2);
    expect(archive.find(keyed)).toBeUndefined();
  });

  test.each([
    ["request ids", (hash: Uint8Array) => hash],
    ["deduplication keys", asKeyHash],
  ])("%s are indexed a few at a time, spread over ten seconds", (_, mark) => {
    const archive = new RequestArchive();
    const count = 20 * CHUNK_RECORDS;
    const closed = period({ from: 0, end: count }, 0);
    for (const { records } of closed.chunks) {
      const bytes = records.view();
      for (let at = 0; at < bytes.length; at += 33) bytes.set(mark(bytes.slice(at, at + 16)), at);
    }
    const index = vi.spyOn(RecordIndex.prototype, "add");
    onTestFinished(() => index.mockRestore());
    archive.beginArchiving(closed);
    // One entry is applied every millisecond.
    const indexed = Array.from({ length: ARCHIVING_MS + 20 }, (_, ms) => {
      index.mockClear();
      archive.advance(PERIOD_MS + ms);
      return index.mock.calls.length;
    });
    const fractionAfter = (ms: number): number =>
      indexed.slice(0, ms).reduce((sum, each) => sum + each) / count;
    expect(Math.max(...indexed)).toBeLessThanOrEqual(512);
    expect(fractionAfter(ARCHIVING_MS / 2)).toBeGreaterThan(0.3);
    expect(fractionAfter(ARCHIVING_MS / 2)).toBeLessThan(0.6);
    expect(fractionAfter(indexed.length)).toBe(1);
    for (let n = 0; n < count; n += 97) expect(archive.find(mark(hashOf(n)))).toEqual(sent(n));
  });

  test("an unfinished period is archived without pauses once the next one has closed", () => {
    const archive = new RequestArchive();
    const count = 5 * CHUNK_RECORDS;
    archive.beginArchiving(period({ from: 0, end: count }, 0));
    while (archive.archiveIfDue(PERIOD_MS)) {}
    expect(archive.find(hashOf(count - 1))).toBeUndefined();
    archive.beginArchiving(period({ from: count, end: count + 1 }, 1));
    while (archive.archiveIfDue(PERIOD_MS)) {}
    expect(archive.find(hashOf(count - 1))).toEqual(sent(count - 1));
  });

  test("deduplication keys that a peer supplies during archiving are not stored twice", () => {
    const closed = period({ from: 0, end: 2 * CHUNK_RECORDS }, 0);
    for (const { records } of closed.chunks) {
      const bytes = records.view();
      bytes.set(asKeyHash(bytes.subarray(0, 16)));
    }
    const other = new RequestArchive();
    archiveAll(other, closed);
    const archive = new RequestArchive();
    archive.beginArchiving(closed);
    for (const archived of other.periods()) expect(archive.restore(archived)).toBe(true);
    while (archive.archiveStep()) {}
    expect([...archive.periods()]).toEqual([...other.periods()]);
    expect(archive.bytes).toBe(other.bytes);
  });

  test("restored periods are stored once and in time order", () => {
    const archive = new RequestArchive();
    const periods = [1, 2, 3].map((n) => {
      const other = new RequestArchive();
      archiveAll(other, period({ from: n, end: n + 1 }, n * PERIOD_MS));
      return must([...other.periods()][0], "a period");
    });
    const startsOf = (): number[] => [...archive.periods()].map(({ startedAt }) => startedAt);
    for (const archived of periods.toReversed()) expect(archive.restore(archived)).toBe(true);
    const bad = { ...must(periods[0], "a period"), chunks: [Uint8Array.of(1)] };
    expect(archive.restore({ ...bad, startedAt: 7 })).toBe(false);
    expect(archive.restore(bad)).toBe(true);
    expect(startsOf()).toEqual([60_000, 120_000, 180_000]);
    expect([1, 2, 3].map((n) => archive.find(hashOf(n)))).toEqual([1, 2, 3].map(sent));
    // The ledger still held two of these periods and closes them again, followed by a new one.
    for (const n of [2, 1, 4]) archiveAll(archive, period({ from: n, end: n + 1 }, n * PERIOD_MS));
    expect(startsOf()).toEqual([60_000, 120_000, 180_000, 240_000]);
    expect([1, 2, 3, 4].map((n) => archive.find(hashOf(n)))).toEqual([1, 2, 3, 4].map(sent));
  });
});
