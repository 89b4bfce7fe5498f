/**
 * Tests the backward search of the Raft log for the newest match vector (the record of each member's acknowledged
 * index).
 */
import { clusterTime, incarnation, logIndex, nodeId, term, wallTime } from "@kqueuey/base";
import { EntryBuilder } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import { expect, test } from "vitest";
import { findNewestVector, type NewestVector } from "./newest-match-vector.ts";

/** Builds an entry whose vector records `match` for node 1, or an entry without a vector. */
function entryAt(index: number, match: number | undefined): Entry {
  const matchVector =
    match === undefined
      ? undefined
      : [{ node: nodeId(1), incarnation: incarnation(1), boot: 1, match: logIndex(match) }];
  const times = { clusterTimeMs: clusterTime(1), wallTimeMs: wallTime(1) };
  const data = new EntryBuilder().finish({ ...times, matchVector });
  return { index: logIndex(index), term: term(1), kind: "commands", data };
}

/** Searches a log of `last` entries that returns 20 per read. Returns the result and the number of entries read. */
function find(
  last: number,
  vectors: ReadonlyMap<number, number>,
  after = 0,
): { readonly found: NewestVector | undefined; readonly read: number } {
  let read = 0;
  let found: NewestVector | undefined;
  const log: Parameters<typeof findNewestVector>[0] = {
    readEntries: ({ from, upTo }, done) => {
      const count = Math.min(20, upTo - from + 1);
      read += count;
      const indexes = Array.from({ length: count }, (_, at) => from + at);
      done({ ok: true, value: indexes.map((index) => entryAt(index, vectors.get(index))) });
    },
  };
  findNewestVector(log, { after, last }, (vector) => {
    found = vector;
  });
  return { found, read };
}

test("the newest of several match vectors is found by reading only the last 64 entries", () => {
  const { found, read } = find(
    10_000,
    new Map([
      [9_000, 1],
      [9_950, 2],
      [9_990, 3],
    ]),
  );
  expect(found).toMatchObject({ index: 9_990, vector: [{ node: 1, match: 3 }] });
  expect(read).toBe(64);
});

test("a match vector far back in the log is found, unless it is at or before the applied index", () => {
  const vectors = new Map([[100, 5]]);
  expect(find(1_000, vectors).found).toMatchObject({ index: 100, vector: [{ match: 5 }] });
  expect(find(1_000, vectors, 99).found?.index).toBe(100);
  expect(find(1_000, vectors, 100)).toEqual({ found: undefined, read: 900 });
  expect(find(0, vectors)).toEqual({ found: undefined, read: 0 });
});

test("an unreadable log yields no match vector", () => {
  let found: NewestVector | "none" = "none";
  findNewestVector(
    { readEntries: (_, done) => done({ ok: false, failure: { code: "io", message: "no" } }) },
    { after: 0, last: 100 },
    (vector) => {
      found = vector ?? "none";
    },
  );
  expect(found).toBe("none");
});
