/** Tests the request archive: its capacity, its eviction, incremental archiving and restoring generations. */
import { ByteWriter, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { COMMAND } from "../commands/command.ts";
import { type Ended, LATE_BYTES_MAX, LateRequests } from "./late-requests.ts";
import { asKeyHash } from "./request-hash.ts";

const RATE = 25_000;
const GENERATION_MS = 60_000;
const RETRY_WINDOW_MS = 5 * 60_000;
const DAY_MS = 24 * 60 * 60_000;
const CHUNK_RECORDS = 1_800;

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

/** Builds a closed ledger generation with the request ids from `from` up to `end` (exclusive). */
function generation(
  ids: { from: number; end: number },
  startedAt: number,
  outcomeOf = sent,
): Ended {
  const chunks: { records: ByteWriter }[] = [];
  for (let n = ids.from; n < ids.end; n++) {
    if ((n - ids.from) % CHUNK_RECORDS === 0) chunks.push({ records: new ByteWriter(64 * 1024) });
    const { records } = must(chunks.at(-1), "a chunk");
    const outcome = outcomeOf(n);
    records.raw(hashOf(n));
    records.u16(outcome.length);
    records.raw(outcome);
  }
  return { startedAt, endedAt: startedAt + GENERATION_MS, chunks, find: () => undefined };
}

function takeOver(late: LateRequests, ended: Ended): void {
  late.follow(ended);
  for (let i = 0; i <= ended.chunks.length; i++) late.advance(ended.endedAt);
}

describe("late requests", () => {
  test("of five minutes at 25,000 sends a second have room", () => {
    const late = new LateRequests();
    const count = 100_000;
    takeOver(late, generation({ from: 0, end: count }, 0));
    for (const n of [0, 1, count - 1]) expect(late.find(hashOf(n))).toEqual(sent(n));
    expect(late.find(hashOf(count))).toBeUndefined();
    const bytesEach = late.bytes / count;
    expect(bytesEach * RATE * (RETRY_WINDOW_MS / 1_000)).toBeLessThan(LATE_BYTES_MAX);
  });

  test("beyond their room are forgotten, the oldest first", () => {
    const late = new LateRequests(500_000);
    for (let i = 0; i < 5; i++) {
      takeOver(late, generation({ from: i * 10_000, end: (i + 1) * 10_000 }, i * 1_000));
      expect(late.bytes).toBeLessThan(750_000);
    }
    expect(late.find(hashOf(0))).toBeUndefined();
    expect(late.find(hashOf(49_999))).toEqual(sent(49_999));
  });

  test("have room to the last byte", () => {
    const ended = generation({ from: 0, end: 1_000 }, 0);
    const late = new LateRequests();
    takeOver(late, ended);
    const isKept = [0, -1].map((more) => {
      const other = new LateRequests(late.bytes + more);
      takeOver(other, ended);
      return other.find(hashOf(0)) !== undefined;
    });
    expect(isKept).toEqual([true, false]);
  });

  test("without any room are known until all of them were taken over", () => {
    const late = new LateRequests(0);
    const ended = generation({ from: 0, end: 3 * CHUNK_RECORDS }, 0);
    late.follow({ ...ended, find: () => sent(1) });
    const isKnown = [1, 2, 3].map(() => {
      late.advance(GENERATION_MS);
      return late.find(hashOf(1)) !== undefined;
    });
    expect([isKnown, late.bytes]).toEqual([[true, true, false], 0]);
  });

  test("are forgotten when nobody tries again", () => {
    const late = new LateRequests();
    takeOver(late, generation({ from: 1, end: 2 }, 0));
    late.advance(GENERATION_MS + RETRY_WINDOW_MS);
    expect(late.find(hashOf(1))).toEqual(sent(1));
    late.advance(GENERATION_MS + RETRY_WINDOW_MS + 1);
    expect(late.find(hashOf(1))).toBeUndefined();
    expect(late.bytes).toBe(0);
  });

  test("leave out what may be done again", () => {
    const late = new LateRequests();
    const outcomes = [Uint8Array.of(COMMAND.receive, 1), Uint8Array.of(COMMAND.purgeQueue, 1)];
    const ended = generation({ from: 0, end: 2 }, 0, (n) => must(outcomes[n], "an outcome"));
    takeOver(late, ended);
    expect(late.find(hashOf(0))).toBeUndefined();
    expect(late.find(hashOf(1))).toEqual(outcomes[1]);
  });

  test("are known while they are taken over, and count as finished when that is done", () => {
    const late = new LateRequests();
    const outcomes = [Uint8Array.of(COMMAND.tombstone, 1), sent(1)];
    const outcomeOf = (n: number): Uint8Array => must(outcomes[n], "an outcome");
    const ended = generation({ from: 0, end: 2 }, 0, outcomeOf);
    const find = (hash: Uint8Array): Uint8Array | undefined =>
      outcomes.find((_, n) => hashOf(n).join() === hash.join());
    late.follow({ ...ended, chunks: [...ended.chunks, { records: new ByteWriter(0) }], find });
    expect([late.find(hashOf(0)), late.find(hashOf(1))]).toEqual([undefined, sent(1)]);
    // Each call archives one chunk.
    const finished = [1, 2].map(() => [...late.finished()]);
    expect(finished.map(({ length }) => length)).toEqual([0, 1]);
    expect(finished[1]).toMatchObject([{ of: "calls", startedAt: 0, endedAt: GENERATION_MS }]);
    expect(late.find(hashOf(1))).toEqual(sent(1));
  });

  test("with a key are known for a day, by their keys alone", () => {
    const late = new LateRequests();
    const keyed = asKeyHash(hashOf(1));
    const records = new ByteWriter(64);
    records.raw(keyed);
    records.u16(15);
    records.raw(sent(1));
    takeOver(late, { ...generation({ from: 0, end: 0 }, 0), chunks: [{ records }] });
    late.advance(GENERATION_MS + RETRY_WINDOW_MS + 1);
    expect([late.find(keyed), late.find(hashOf(1))]).toEqual([sent(1), undefined]);
    const ages = [...late.finished()];
    expect(ages).toMatchObject([{ of: "keys", startedAt: 0 }]);
    const other = new LateRequests();
    expect(ages.map((age) => other.recall(age))).toEqual([true]);
    expect(other.find(keyed)).toEqual(sent(1));
    late.advance(DAY_MS * 2);
    expect(late.find(keyed)).toBeUndefined();
  });

  test("with keys are taken over a little at each entry", () => {
    const late = new LateRequests();
    const ended = generation({ from: 0, end: 20 * CHUNK_RECORDS }, 0);
    for (const { records } of ended.chunks) {
      const bytes = records.view();
      for (let at = 0; at < bytes.length; at += 33) {
        bytes.set(asKeyHash(bytes.subarray(at, at + 16)), at);
      }
    }
    late.follow(ended);
    const grown = ended.chunks.map(() => {
      const before = late.bytes;
      late.advance(GENERATION_MS);
      return late.bytes - before;
    });
    expect(Math.max(...grown)).toBeLessThan(2 * 64 * 1024);
    for (const n of [0, 20 * CHUNK_RECORDS - 1]) {
      expect(late.find(asKeyHash(hashOf(n)))).toEqual(sent(n));
    }
  });

  test("with keys that others tell of meanwhile are there once", () => {
    const ended = generation({ from: 0, end: 2 * CHUNK_RECORDS }, 0);
    for (const { records } of ended.chunks) {
      const bytes = records.view();
      bytes.set(asKeyHash(bytes.subarray(0, 16)));
    }
    const other = new LateRequests();
    takeOver(other, ended);
    const late = new LateRequests();
    late.follow(ended);
    for (const age of other.finished()) expect(late.recall(age)).toBe(true);
    for (const _ of ended.chunks) late.advance(GENERATION_MS);
    expect([...late.finished()]).toEqual([...other.finished()]);
    expect(late.bytes).toBe(other.bytes);
  });

  test("come back from a disk once, each at its place in time", () => {
    const late = new LateRequests();
    const ages = [1, 2, 3].map((n) => {
      const other = new LateRequests();
      takeOver(other, generation({ from: n, end: n + 1 }, n * GENERATION_MS));
      return must([...other.finished()][0], "an age");
    });
    const startsOf = (): number[] => [...late.finished()].map(({ startedAt }) => startedAt);
    for (const age of ages.toReversed()) expect(late.recall(age)).toBe(true);
    const bad = { ...must(ages[0], "an age"), chunks: [Uint8Array.of(1)] };
    expect(late.recall({ ...bad, startedAt: 7 })).toBe(false);
    expect(late.recall(bad)).toBe(true);
    expect(startsOf()).toEqual([60_000, 120_000, 180_000]);
    expect([1, 2, 3].map((n) => late.find(hashOf(n)))).toEqual([1, 2, 3].map(sent));
    // The ledger still held two of these generations and closes them again, followed by a new one.
    for (const n of [2, 1, 4])
      takeOver(late, generation({ from: n, end: n + 1 }, n * GENERATION_MS));
    expect(startsOf()).toEqual([60_000, 120_000, 180_000, 240_000]);
    expect([1, 2, 3, 4].map((n) => late.find(hashOf(n)))).toEqual([1, 2, 3, 4].map(sent));
  });
});
