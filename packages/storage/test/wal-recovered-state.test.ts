/** Tests the replay of WAL records by `RecoveredState`, including when segments in between were reclaimed. */
import { type GroupId, incarnation, logIndex, term } from "@kqueuey/base";
import type { HardState } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import type { WalRecord } from "../src/wal/records.ts";
import { RecoveredState } from "../src/wal/recovered-state.ts";
import type { ScannedGroup } from "../src/wal/scan.ts";
import type { LogPoint, SegmentId } from "../src/wal/types.ts";
import { GROUP } from "./wal-fixture.ts";

const group: GroupId = GROUP;

function point(index: number, at: number): LogPoint {
  return { index: logIndex(index), term: term(at) };
}

function entry(index: number, at: number, dataBytes = 10): WalRecord {
  const fields = { ...point(index, at), dataBytes, dataCrc: index };
  return { kind: "entry", group, entryKind: "commands", ...fields };
}

function extent(compacted: LogPoint, last: LogPoint): WalRecord {
  return { kind: "logExtent", group, compacted, last };
}

function truncate(from: number): WalRecord {
  return { kind: "truncate", group, from: logIndex(from) };
}

function marker(at: LogPoint, directory: string, repeated: boolean): WalRecord {
  return { kind: "snapshotMarker", group, marker: { ...at, directory }, repeated };
}

/** Applies each list of records as its own segment. Returns the state and the first inconsistency, if any. */
function stateOf(...segments: readonly (readonly WalRecord[])[]): {
  readonly state: RecoveredState;
  readonly problem: string | undefined;
} {
  const state = new RecoveredState();
  for (const [at, records] of segments.entries()) {
    const id = (at + 1) as SegmentId;
    const problem = state.apply(state.addSegment(id, 65_536), groupOf(id, records));
    if (problem !== undefined) return { state, problem };
  }
  return { state, problem: undefined };
}

function groupOf(
  id: SegmentId,
  records: readonly WalRecord[],
  corruptEntries: ReadonlySet<number> = new Set(),
): ScannedGroup {
  const header = {
    segment: id,
    segmentBytes: 65_536,
    head: true,
    number: id * 10,
    durableUpTo: id * 10 - 1,
    salt: { a: 1, b: 2 },
    directoryBytes: 100,
    records: records.length,
    dataBytes: 0,
    directoryCrc: 0,
  };
  return { header, position: 0, bytes: 4096, records, dataPosition: 164, corruptEntries };
}

/** Summarises the log: its start and end, its term runs, and the index ranges that have placements. */
function logOf(state: RecoveredState): unknown {
  const found = state.recovered().get(group);
  if (found === undefined) return undefined;
  const short = ({ index, term: at }: LogPoint): string => `${index}:${at}`;
  return {
    log: `${short(found.compacted)} ${short(found.last)}`,
    terms: found.termRuns.map((run) => `${run.from}:${run.term}`).join(" "),
    placed: found.placements
      .map(({ from, placements }) => `${from}-${from + placements.count - 1}`)
      .join(" "),
  };
}

describe("RecoveredState", () => {
  test("replay records each entry's disk location and which entries are corrupt", () => {
    const state = new RecoveredState();
    const segment = state.addSegment(7 as SegmentId, 65_536);
    const records = [entry(1, 1, 10), truncate(9), entry(2, 1, 0), entry(3, 2, 30), entry(4, 2, 5)];
    expect(state.apply(segment, groupOf(segment.id, records, new Set([3, 1])))).toBeUndefined();
    const found = state.recovered().get(group);
    const placements = found?.placements[0]?.placements;
    expect([0, 1, 2, 3].map((at) => placements?.position(at))).toEqual([164, 174, 174, 204]);
    expect([0, 1, 2, 3].map((at) => placements?.crc(at))).toEqual([1, 2, 3, 4]);
    expect(found?.corruptEntries).toEqual([2, 4]);
    expect(segment.info()).toMatchObject({ state: "sealed", dataBytes: 45 });
    expect(segment.info().lastIndexes.get(group)).toBe(4);
    expect(segment.lastGroup).toBe(70);
    state.apply(segment, groupOf(segment.id, [truncate(4)]));
    expect(
      state.recovered().get(group)?.corruptEntries,
      "a truncated entry is no longer listed as corrupt",
    ).toEqual([2]);
  });

  test.each<[string, readonly (readonly WalRecord[])[], string]>([
    ["a gap", [[entry(1, 1), entry(3, 1)]], "entry 3 of Raft group 3 follows entry 1"],
    ["a duplicate entry", [[entry(1, 1), entry(1, 1)]], "entry 1 of Raft group 3 follows entry 1"],
    ["a decreasing term", [[entry(1, 2), entry(2, 1)]], "entry 2 of Raft group 3 follows entry 1"],
    [
      "a truncation below the start of the log",
      [[extent(point(4, 1), point(4, 1)), truncate(4)]],
      "Raft group 3 is truncated below the start of its log",
    ],
  ])("replay reports an inconsistency for %s", (_, segments, problem) => {
    expect(stateOf(...segments).problem).toBe(problem);
  });

  test.each<[string, readonly (readonly WalRecord[])[], unknown]>([
    [
      "a compacted log and keeps the locations of older entries for their bodies",
      [
        [entry(1, 1), entry(2, 1), entry(3, 2)],
        [extent(point(2, 1), point(3, 2)), entry(4, 2)],
      ],
      { log: "2:1 4:2", terms: "3:2", placed: "1-4" },
    ],
    [
      "a reclaimed segment whose entries were compacted",
      [
        [entry(1, 1), entry(2, 1)],
        [extent(point(0, 0), point(8, 3)), entry(9, 3), extent(point(8, 3), point(9, 3))],
      ],
      { log: "8:3 9:3", terms: "9:3", placed: "1-2 9-9" },
    ],
    [
      "a truncation that was recorded in a reclaimed segment",
      [
        [entry(1, 1), entry(2, 1), entry(3, 1)],
        [extent(point(0, 0), point(2, 1)), entry(3, 4)],
      ],
      { log: "0:0 3:4", terms: "1:1 3:4", placed: "1-3" },
    ],
    [
      "entries of a new term after a truncation in a reclaimed segment",
      [
        [entry(1, 1), entry(2, 1), entry(3, 1)],
        [extent(point(3, 4), point(3, 4)), entry(4, 4)],
      ],
      { log: "3:4 4:4", terms: "4:4", placed: "1-4" },
    ],
    [
      "a truncation right after the compacted point, with the entries between reclaimed",
      [[extent(point(5, 2), point(8, 3)), truncate(6), entry(6, 4)]],
      { log: "5:2 6:4", terms: "6:4", placed: "6-6" },
    ],
    [
      "a truncation among reclaimed entries, with the term taken from a later segment",
      [
        [extent(point(5, 2), point(8, 3)), truncate(7)],
        [extent(point(6, 2), point(6, 2)), entry(7, 4)],
      ],
      { log: "6:2 7:4", terms: "7:4", placed: "7-7" },
    ],
    [
      "a snapshot and discards the locations of older entries",
      [[entry(1, 1), marker(point(9, 5), "gen-2", false), entry(10, 5)]],
      { log: "9:5 10:5", terms: "10:5", placed: "10-10" },
    ],
    [
      "a snapshot marker that is repeated at the start of the next segment",
      [
        [marker(point(9, 5), "gen-2", false), entry(10, 5)],
        [marker(point(9, 5), "gen-2", true), extent(point(9, 5), point(10, 5)), entry(11, 5)],
      ],
      { log: "9:5 11:5", terms: "10:5", placed: "10-11" },
    ],
    [
      "a snapshot marker that survives only as a repetition at the start of a segment",
      [
        [marker(point(9, 5), "gen-2", false), entry(10, 5)],
        [marker(point(9, 5), "gen-3", true), extent(point(9, 5), point(9, 5))],
      ],
      { log: "9:5 9:5", terms: "", placed: "" },
    ],
  ])("replay recovers %s", (_, segments, log) => {
    const { state, problem } = stateOf(...segments);
    expect(problem).toBeUndefined();
    expect(logOf(state)).toEqual(log);
    expect(state.findHole()).toBeUndefined();
  });

  test("findHole reports missing entries that were never compacted", () => {
    const { state } = stateOf(
      [entry(1, 1), entry(2, 1)],
      [extent(point(1, 1), point(8, 3)), entry(9, 3)],
    );
    expect(state.findHole()).toBe("entries 2 to 8 of Raft group 3 are missing");
  });

  test("a hard state record alone leaves the log empty", () => {
    const at = { term: term(3), incarnation: incarnation(0), commit: logIndex(0) };
    const hardState: HardState = { ...at, vote: 0 };
    const { state } = stateOf([{ kind: "hardState", group, hardState }]);
    expect(state.recovered().get(group)).toMatchObject({
      hardState: { term: 3 },
      corruptEntries: [],
    });
    expect(logOf(state)).toEqual({ log: "0:0 0:0", terms: "", placed: "" });
  });
});
