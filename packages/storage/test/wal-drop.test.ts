/** Tests dropping a Raft group from the WAL, including recovery after the drop's own segment was reclaimed. */
import { groupId, incarnation, logIndex, must, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { entries, GROUP, lastIndexes, openedFixture, type WalFixture } from "./wal-fixture.ts";

const OTHER = groupId(4);
const HARD_STATE = {
  term: term(7),
  vote: 0,
  incarnation: incarnation(2),
  commit: logIndex(0),
} as const;

/** Appends entries of the other group until the WAL has started a new segment. */
function sealSegment(fixture: WalFixture, other: { last: number }): void {
  const active = fixture.wal.segments().at(-1)?.id;
  while (fixture.wal.segments().at(-1)?.id === active) {
    other.last += 1;
    fixture.append({ entries: entries(other.last, 1, 8_000) }, OTHER);
  }
}

function reclaim(fixture: WalFixture, position: number): void {
  fixture.wal.reclaim(must(fixture.wal.segments()[position], "a segment").id);
  fixture.disk.run();
}

/** Returns a WAL with the group's records in the first segment, and its drop in the second, which is active. */
function withDroppedGroup(): { fixture: WalFixture; other: { last: number } } {
  const fixture = openedFixture();
  const other = { last: 0 };
  const snapshotMarker = { index: logIndex(40), term: term(1), directory: "old" };
  fixture.append({ hardState: HARD_STATE, snapshotMarker, entries: entries(41, 3) });
  sealSegment(fixture, other);
  fixture.append({ drop: true });
  return { fixture, other };
}

describe("dropping a group from the WAL", () => {
  test("a dropped group holds no segment and is not recovered", () => {
    const { fixture, other } = withDroppedGroup();
    expect(lastIndexes(fixture.wal)).toEqual([undefined, undefined]);
    const { groups } = fixture.reopened().recovered;
    expect([...groups.keys()]).toEqual([OTHER]);
    expect(groups.get(OTHER)?.last.index).toBe(other.last);
    expect(lastIndexes(fixture.wal)).toEqual([undefined, undefined]);
  });

  test("a dropped group stays dropped when the drop's segment is reclaimed before an older one", () => {
    const { fixture, other } = withDroppedGroup();
    for (let round = 0; round < 3; round++) {
      sealSegment(fixture, other);
      reclaim(fixture, 1);
      expect([...fixture.reopened().recovered.groups.keys()]).toEqual([OTHER]);
    }
  });

  test("a group that is added again recovers only its new records", () => {
    const { fixture, other } = withDroppedGroup();
    sealSegment(fixture, other);
    fixture.append({ entries: entries(1, 2) });
    sealSegment(fixture, other);
    for (const isDropReclaimed of [false, true]) {
      if (isDropReclaimed) reclaim(fixture, 1);
      const group = fixture.reopened().recovered.groups.get(GROUP);
      expect(group).toMatchObject({ hardState: undefined, snapshotMarker: undefined });
      expect([group?.compacted.index, group?.last.index]).toEqual([0, 2]);
      expect(group?.placements.map(({ from }) => from)).toEqual([1]);
    }
  });

  test("a second drop in the same segment discards the records between the two", () => {
    const { fixture } = withDroppedGroup();
    fixture.append({ hardState: HARD_STATE, entries: entries(1, 2) });
    fixture.append({ drop: true });
    expect(fixture.reopened().recovered.groups.has(GROUP)).toBe(false);
  });

  test("a checkpoint of the dropped group does not cover the entries of its successor", () => {
    const fixture = openedFixture();
    fixture.append({ entries: entries(1, 2) });
    fixture.cover(100);
    fixture.append({ drop: true });
    fixture.fill(1, 10);
    expect(fixture.wal.coveredSegments()).toEqual([]);
  });
});
