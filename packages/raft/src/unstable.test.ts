/** Tests how `Unstable` tracks durability when writes overlap with truncations and snapshots. */
import { incarnation, logIndex, nodeId, term } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { HardState } from "./types.ts";
import { Unstable } from "./unstable.ts";

function hardState(inTerm: number, vote = 0): HardState {
  return {
    term: term(inTerm),
    vote: vote === 0 ? 0 : nodeId(vote),
    incarnation: incarnation(1),
    commit: logIndex(0),
  };
}

describe("Unstable", () => {
  test("completed writes advance the durable index and hard state in order", () => {
    const unstable = new Unstable(5, hardState(1));
    expect(unstable.writeMs(100)).toBe(0);
    const first = unstable.submit(7, hardState(1), 100);
    const second = unstable.submit(9, hardState(2, 3), 120);
    expect([unstable.durableTo, unstable.waitingSinceMs]).toEqual([5, 100]);
    unstable.persisted(first, 130);
    expect([unstable.durableTo, unstable.waitingSinceMs]).toEqual([7, 120]);
    expect(unstable.writeMs(10_130)).toBe(30);
    expect(unstable.writeMs(10_131), "an old latency sample is ignored").toBe(0);
    expect(unstable.durableHardState.term).toBe(1);
    unstable.persisted(second, 130);
    expect([unstable.durableTo, unstable.waitingSinceMs]).toEqual([9, undefined]);
    expect(unstable.durableHardState).toEqual(hardState(2, 3));
    unstable.persisted(first, 130);
    expect(unstable.durableTo).toBe(9);
  });

  test("a write does not cover entries that were truncated while it was in flight", () => {
    const unstable = new Unstable(5, hardState(1));
    const first = unstable.submit(8, hardState(1), 0);
    unstable.truncatedFrom(7);
    const second = unstable.submit(7, hardState(2), 0);
    unstable.persisted(first, 130);
    expect(unstable.durableTo).toBe(6);
    unstable.persisted(second, 130);
    expect(unstable.durableTo).toBe(7);
  });

  test("an entry that was replaced and appended again is durable only after its last write", () => {
    // 1/6 is written, replaced by 2/6, and appended again by a later leader. After the first write completes, the
    // second may still put 2/6 on disk, so a crash would lose an entry that was acknowledged too early.
    const unstable = new Unstable(5, hardState(1));
    const first = unstable.submit(6, hardState(1), 0);
    unstable.truncatedFrom(6);
    const second = unstable.submit(6, hardState(2), 0);
    unstable.truncatedFrom(6);
    const third = unstable.submit(6, hardState(3), 0);
    unstable.persisted(first, 130);
    expect(unstable.durableTo).toBe(5);
    unstable.persisted(second, 130);
    expect(unstable.durableTo).toBe(5);
    unstable.persisted(third, 130);
    expect(unstable.durableTo).toBe(6);
  });

  test("a write submitted before a snapshot does not advance the durable index after it", () => {
    const unstable = new Unstable(5, hardState(1));
    const before = unstable.submit(50, hardState(1), 0);
    unstable.resetTo(20);
    unstable.persisted(before, 130);
    expect(unstable.durableTo).toBe(20);
  });
});
