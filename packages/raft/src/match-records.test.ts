/** Tests how match records detect stale and amnesiac nodes, and what an uncommitted match vector proves. */
import { incarnation, logIndex, nodeId } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { MatchRecords, provenMatches } from "./match-records.ts";
import type { Identity, RecordedMatch } from "./types.ts";

function record(admission: number, boot: number, match: number): RecordedMatch {
  return { node: nodeId(3), incarnation: incarnation(admission), boot, match: logIndex(match) };
}

function identity(admission: number, boot: number, bootLastIndex: number): Identity {
  return { incarnation: incarnation(admission), boot, bootLastIndex: logIndex(bootLastIndex) };
}

describe("what the log remembers of a member", () => {
  const records = new MatchRecords([record(2, 100, 50)]);

  test.each<[string, Identity, string]>([
    ["the same start", identity(2, 100, 10), "trusted"],
    ["a later start that has everything", identity(2, 101, 50), "trusted"],
    ["a later start that has less: yesterday's disk", identity(2, 101, 49), "amnesiac"],
    ["an earlier start: a late message, or yesterday's disk", identity(2, 99, 80), "stale"],
    ["an admission that ended", identity(1, 200, 80), "stale"],
    ["an admission that the record does not know yet", identity(3, 1, 0), "trusted"],
  ])("%s", (_, speaker, verdict) => {
    expect(records.judge(nodeId(3), speaker)).toBe(verdict);
  });

  test("a node of which nothing is known is trusted", () => {
    expect(records.judge(nodeId(4), identity(1, 1, 0))).toBe("trusted");
  });

  test("all of it is told in the order of the nodes", () => {
    const several = [5, 2, 9].map((id) => ({ ...record(1, 1, id), node: nodeId(id) }));
    expect(new MatchRecords(several).all().map(({ node }) => node)).toEqual([2, 5, 9]);
  });

  test("matches only grow within an admission and start again with the next", () => {
    const grown = new MatchRecords([record(1, 5, 10)]);
    grown.merge([record(1, 7, 9)]);
    expect(grown.all()).toEqual([record(1, 7, 10)]);
    grown.merge([record(2, 1, 3)]);
    grown.merge([record(1, 9, 90)]);
    expect(grown.all()).toEqual([record(2, 1, 3)]);
  });
});

describe("a vector whose entry may not be committed", () => {
  const voters = [1, 2, 3].map((id) => {
    return { id: nodeId(id), incarnation: incarnation(1), role: "voter" as const };
  });
  const proven = (
    matches: readonly number[],
    termFrom: number,
    { admission = 1, committed = 0 } = {},
  ): number[] => {
    const vector = matches.map((match, at) => ({
      ...record(admission, 7, match),
      node: nodeId(at + 1),
    }));
    const sets = { incoming: voters, outgoing: [] };
    const isOfItsTerm = (index: number): boolean => index >= termFrom;
    const known = { voters: sets, isOfItsTerm, committed };
    return provenMatches(vector, known).map(({ match }) => match);
  };

  test("proves what a majority had, and no more of anybody", () => {
    expect(proven([88, 88, 3], 1)).toEqual([88, 88, 3]);
    expect(proven([100, 60, 3], 60)).toEqual([60, 60, 3]);
  });

  test("proves nothing of earlier terms, or by other admissions", () => {
    expect(proven([100, 60, 3], 61)).toEqual([]);
    expect(proven([88, 88, 88], 1, { admission: 2 })).toEqual([]);
  });

  test("proves who had what is known to be committed", () => {
    expect(proven([60, 60, 90], 60, { committed: 80 })).toEqual([60, 60, 80]);
    expect(proven([100, 60, 3], 61, { committed: 70 })).toEqual([70, 60, 3]);
  });
});
