/** Tests when `SparseLogDetector` asks for a checkpoint. */
import { groupId, logIndex } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { SegmentId, SegmentInfo } from "../wal/types.ts";
import { SparseLogDetector } from "./sparse-log-detector.ts";

const GROUP = groupId(3);

describe("SparseLogDetector", () => {
  const segment = {
    id: 1 as SegmentId,
    state: "sealed" as const,
    bytes: 1_000,
    dataBytes: 900,
    pins: 0,
    lastGroup: 1,
    isDetached: false,
    isRetired: false,
    isCorrupt: false,
    lastIndexes: new Map([[GROUP, logIndex(20)]]),
  };
  const state = { covered: 19, applied: 20 };
  const few = { live: 499, isFull: false, covered: 19 };

  /** Returns the detector's result at each time, for a WAL with one segment that has `live` live bytes. */
  function resultsAt(
    changes: Partial<SegmentInfo>,
    times: readonly number[],
    { live, isFull, covered } = few,
  ) {
    const detector = new SparseLogDetector({ segments: () => [{ ...segment, ...changes }] }, GROUP);
    return times.map((nowMs) =>
      detector.isCheckpointWorthwhile(
        { liveBytes: () => live },
        { covered, applied: 20, nowMs },
        isFull,
      ),
    );
  }

  test("a sparse segment triggers a checkpoint after five seconds, or at once on a full disk", () => {
    expect(resultsAt({}, [1_000, 5_999, 6_000])).toEqual([false, false, true]);
    expect(resultsAt({}, [1_000], { ...few, isFull: true })).toEqual([true]);
  });

  test("no checkpoint is triggered by a segment that is active, already checkpointed, not fully applied or at least half live", () => {
    const times = [0, 10_000];
    const none = [false, false];
    expect(resultsAt({ state: "active" }, times)).toEqual(none);
    for (const last of [19, 21])
      expect(resultsAt({ lastIndexes: new Map([[GROUP, logIndex(last)]]) }, times)).toEqual(none);
    expect(resultsAt({ lastIndexes: new Map() }, times, { ...few, covered: 0 })).toEqual(none);
    expect(resultsAt({}, times, { ...few, live: 500 })).toEqual(none);
  });

  test("the five-second delay restarts when the segment stops being sparse", () => {
    let live = 0;
    const detector = new SparseLogDetector({ segments: () => [segment] }, GROUP);
    const check = (nowMs: number): boolean =>
      detector.isCheckpointWorthwhile({ liveBytes: () => live }, { ...state, nowMs });
    const before = check(0);
    live = 900;
    const between = check(4_000);
    live = 0;
    expect([before, between, check(5_000), check(10_000)]).toEqual([false, false, false, true]);
  });
});
