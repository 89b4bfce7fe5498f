/** Tests the expiry, the size limit and the hourly indexes of the deduplication key archive. */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { COMMAND } from "../../format/commands/command.ts";
import { type ArchivedPeriod, RecordChunker } from "./archived-period.ts";
import { createKeyArchive, KEY_BYTES_MAX } from "./dedup-key-archive.ts";
import { CHUNKS_MAX } from "./record-index.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;

/** Returns a well-distributed hash for the n-th key. */
function hashOf(n: number): Uint8Array {
  const words = Uint32Array.of(Math.imul(n + 1, 0x9e37_79b1), Math.imul(n + 7, 0x85eb_ca6b), n, 0);
  return new Uint8Array(words.buffer);
}

/** Builds a one-minute period with the keys from `from` up to `end` (exclusive). */
function minute(
  startedAt: number,
  from: number,
  end: number,
  queueOf = (_: number): number => 0,
): ArchivedPeriod {
  const chunks: Uint8Array[] = [];
  const chunker = new RecordChunker((chunk) => chunks.push(chunk));
  const outcome = new Uint8Array(15);
  outcome[0] = COMMAND.send;
  for (let n = from; n < end; n++) {
    outcome[1] = queueOf(n);
    chunker.add(hashOf(n), outcome);
  }
  chunker.end();
  return { of: "keys", startedAt, endedAt: startedAt + MINUTE_MS, chunks };
}

test("a deduplication key is kept for a day and evicted within two more hours", () => {
  const keys = createKeyArchive();
  for (let at = 0; at < 30; at++) keys.add(minute(at * MINUTE_MS, at, at + 1));
  keys.evict(30 * MINUTE_MS + DAY_MS);
  expect(keys.find(hashOf(29))).toBeDefined();
  keys.evict(120 * MINUTE_MS + DAY_MS);
  expect([keys.find(hashOf(29)), keys.bytes, [...keys.periods()]]).toEqual([undefined, 0, []]);
});

test("a period that is added twice is stored once", () => {
  const keys = createKeyArchive();
  const period = minute(0, 0, 100);
  expect([keys.add(period), keys.add({ ...period })]).toEqual([true, true]);
  expect([...keys.periods()]).toEqual([period]);
});

test("a malformed period is rejected", () => {
  const keys = createKeyArchive();
  const chunks = [Uint8Array.of(1, 2, 3)];
  expect(keys.add({ of: "keys", startedAt: 0, endedAt: 1, chunks })).toBe(false);
  expect([...keys.periods()]).toEqual([]);
});

test("eight million keys fit within the size limit, and the oldest keys are evicted first", () => {
  const keys = createKeyArchive(2_000_000);
  const count = 50_000;
  keys.add(minute(0, 0, count));
  expect((keys.bytes / count) * 8_000_000).toBeLessThan(KEY_BYTES_MAX);
  keys.add(minute(60 * MINUTE_MS, count, 2 * count));
  while (keys.evict(61 * MINUTE_MS)) {}
  expect([keys.find(hashOf(0)), keys.find(hashOf(count)) !== undefined]).toEqual([undefined, true]);
});

test("the oldest key is kept at exactly the size limit and evicted one byte above it", () => {
  const periods = [minute(0, 0, 10), minute(60 * MINUTE_MS, 10, 20)];
  const all = createKeyArchive();
  for (const period of periods) all.add(period);
  const isKept = [0, -1].map((more) => {
    const keys = createKeyArchive(all.bytes + more);
    for (const period of periods) keys.add(period);
    while (keys.evict(61 * MINUTE_MS)) {}
    return keys.find(hashOf(0)) !== undefined;
  });
  expect(isKept).toEqual([true, false]);
});

test("an hour expires a day after its last key, and hours are kept in time order", () => {
  const keys = createKeyArchive();
  // The last period that starts in the hour contains keys that were sent after the hour ended.
  keys.add(minute(120 * MINUTE_MS - 1, 0, 1));
  keys.evict(121 * MINUTE_MS + DAY_MS);
  expect(keys.find(hashOf(0))).toBeDefined();
  keys.evict(121 * MINUTE_MS + DAY_MS + 1);
  expect(keys.find(hashOf(0))).toBeUndefined();
  keys.evict(0);
  for (const at of [120, 0, 60]) keys.add(minute(at * MINUTE_MS, at, at + 1));
  expect([...keys.periods()].map(({ startedAt }) => startedAt / MINUTE_MS)).toEqual([0, 60, 120]);
  keys.evict(120 * MINUTE_MS + DAY_MS);
  expect([0, 60, 120].map((n) => keys.find(hashOf(n)) !== undefined)).toEqual([false, true, true]);
});

test("an hour whose index is full gets a second index", () => {
  const keys = createKeyArchive();
  const { chunks } = minute(0, 0, 1);
  const many = Array.from({ length: CHUNKS_MAX }, () => must(chunks[0], "a chunk"));
  keys.add({ ...minute(0, 0, 1), chunks: many });
  keys.add(minute(MINUTE_MS, 1, 2));
  keys.add(minute(2 * MINUTE_MS, 2, 3));
  expect([0, 1, 2].map((n) => keys.find(hashOf(n)) !== undefined)).toEqual([true, true, true]);
  // A duplicate period is recognised in either of the hour's two indexes.
  keys.add({ ...minute(0, 0, 1), chunks: many });
  expect([...keys.periods()]).toHaveLength(3);
});

test("all keys are found when a period spans two indexes", () => {
  const keys = createKeyArchive();
  const [first, ...rest] = [0, 1, 2].map((n) => must(minute(0, n, n + 1).chunks[0], "a chunk"));
  const many = Array.from({ length: CHUNKS_MAX - 1 }, () => must(first, "a chunk"));
  keys.add({ ...minute(0, 0, 1), chunks: [...many, ...rest] });
  expect([0, 1, 2].map((n) => keys.find(hashOf(n)) !== undefined)).toEqual([true, true, true]);
});

test.each([
  ["one hour", MINUTE_MS],
  ["several hours", 15 * MINUTE_MS],
])(
  "two floods during %s are cut to equal shares, and a third queue keeps every key",
  (_, gapMs) => {
    const keys = createKeyArchive(300_000);
    const queueOf = (n: number): number => (n % 20 === 0 ? 3 : 1 + Number(n % 3 === 0));
    for (let at = 0; at < 20; at++) {
      keys.add(minute(at * gapMs, at * 2_000, (at + 1) * 2_000, queueOf));
      // The next period arrives while the eviction is running.
      for (let step = 0; step < 20; step++) keys.evict(at * gapMs);
      expect(keys.find(hashOf(0))).toBeDefined();
    }
    while (keys.evict(20 * gapMs) || keys.bytes > 300_000) {}
    const copy = createKeyArchive();
    for (const period of keys.periods()) copy.add(period);
    const all = Array.from({ length: 40_000 }, (__, n) => n);
    for (const store of [keys, copy]) {
      const [first = 0, second = 0, third = 0] = [1, 2, 3].map((queue) => {
        const own = all.filter((n) => queueOf(n) === queue);
        const kept = own.filter((n) => store.find(hashOf(n)) !== undefined);
        expect(kept).toEqual(own.slice(-kept.length));
        return kept.length;
      });
      expect(third).toBe(2_000);
      expect(Math.min(first, second)).toBeGreaterThan(3_500);
      expect(keys.evicted).toBe(all.length - first - second - third);
    }
  },
);

test("an eviction ends without a loss if an expired hour makes enough room", () => {
  const keys = createKeyArchive(100_000);
  keys.add(minute(0, 0, 3_000));
  keys.add(minute(DAY_MS, 3_000, 6_000));
  for (let step = 0; step < 4; step++) expect(keys.evict(DAY_MS)).toBe(true);
  expect(keys.evict(2 * DAY_MS)).toBe(false);
  expect([keys.evicted, [...keys.periods()].length]).toEqual([0, 1]);
});

test("an eviction counts as a loss only for its queue, and an expiry for all queues", () => {
  const keys = createKeyArchive();
  keys.add(minute(0, 0, 1_000, (n) => (n === 0 ? 2 : 1)));
  keys.add({ ...minute(MINUTE_MS, 1_000, 2_000, () => 1), endedAt: DAY_MS });
  keys.beginEviction(100);
  while (keys.continueEviction());
  expect([keys.lostUntil(1), keys.lostUntil(2)]).toEqual([MINUTE_MS, Number.NEGATIVE_INFINITY]);
  // A period that has ended late is stored for a day after its end.
  keys.evict(2 * DAY_MS);
  expect(keys.lostUntil(2)).toBe(Number.NEGATIVE_INFINITY);
  keys.evict(2 * DAY_MS + 1);
  expect([keys.lostUntil(1), keys.lostUntil(2)]).toEqual([2 * MINUTE_MS, 2 * MINUTE_MS]);
});
