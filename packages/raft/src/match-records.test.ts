/**
 * Tests the detection of nodes that restarted from an old disk copy or lost acknowledged entries ("amnesiac" nodes). It
 * relies on match vectors: log entries that record the index that each member has acknowledged.
 */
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

describe("MatchRecords", () => {
  const records = new MatchRecords([record(2, 100, 50)]);

  test.each<[string, Identity, string]>([
    ["a node that reports its recorded boot number is trusted", identity(2, 100, 10), "trusted"],
    [
      "a node that restarted with all its acknowledged entries is trusted",
      identity(2, 101, 50),
      "trusted",
    ],
    [
      "a node that restarted with fewer entries than it acknowledged is classified as amnesiac",
      identity(2, 101, 49),
      "amnesiac",
    ],
    [
      "a node that reports an earlier boot number than recorded is classified as stale",
      identity(2, 99, 80),
      "stale",
    ],
    [
      "a node that reports an earlier incarnation than recorded is classified as stale",
      identity(1, 200, 80),
      "stale",
    ],
    [
      "a node that reports a newer incarnation than recorded is trusted",
      identity(3, 1, 0),
      "trusted",
    ],
  ])("%s", (_, sender, verdict) => {
    expect(records.checkIdentity(nodeId(3), sender)).toBe(verdict);
  });

  test("a node without a record is trusted", () => {
    expect(records.checkIdentity(nodeId(4), identity(1, 1, 0))).toBe("trusted");
  });

  test("records are listed in order of node id", () => {
    const several = [5, 2, 9].map((id) => ({ ...record(1, 1, id), node: nodeId(id) }));
    expect(new MatchRecords(several).all().map(({ node }) => node)).toEqual([2, 5, 9]);
  });

  test("a match index only increases within an incarnation and resets with the next one", () => {
    const grown = new MatchRecords([record(1, 5, 10)]);
    grown.merge([record(1, 7, 9)]);
    expect(grown.all()).toEqual([record(1, 7, 10)]);
    grown.merge([record(2, 1, 3)]);
    grown.merge([record(1, 9, 90)]);
    expect(grown.all()).toEqual([record(2, 1, 3)]);
  });
});

describe("provenMatches", () => {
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
    const isFromVectorTerm = (index: number): boolean => index >= termFrom;
    const known = { voters: sets, isFromVectorTerm, committed };
    return provenMatches(vector, known).map(({ match }) => match);
  };

  test("the indexes of an uncommitted match vector are capped at the index that a quorum had", () => {
    expect(proven([88, 88, 3], 1)).toEqual([88, 88, 3]);
    expect(proven([100, 60, 3], 60)).toEqual([60, 60, 3]);
  });

  test("an uncommitted match vector is ignored if its quorum index is from an earlier term or its incarnations are not the members'", () => {
    expect(proven([100, 60, 3], 61)).toEqual([]);
    expect(proven([88, 88, 88], 1, { admission: 2 })).toEqual([]);
  });

  test("the indexes of an uncommitted match vector count up to the known commit index", () => {
    expect(proven([60, 60, 90], 60, { committed: 80 })).toEqual([60, 60, 80]);
    expect(proven([100, 60, 3], 61, { committed: 70 })).toEqual([70, 60, 3]);
  });
});
