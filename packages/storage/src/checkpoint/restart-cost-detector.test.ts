/** Tests when `RestartCostDetector` asks for a checkpoint. */
import { groupId, logIndex } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { SegmentId, SegmentInfo } from "../wal/types.ts";
import { RestartCostDetector } from "./restart-cost-detector.ts";

const GROUP = groupId(3);
const MIB = 1024 * 1024;

/** Returns a check on a WAL whose segments end at these indexes. The last segment is the active one. */
function checkOf(...lasts: readonly number[]) {
  const segments = lasts.map(
    (last, at): SegmentInfo => ({
      id: (at + 1) as SegmentId,
      state: at === lasts.length - 1 ? "active" : "sealed",
      bytes: 64 * MIB,
      dataBytes: MIB,
      pins: 0,
      lastGroup: 1,
      isDetached: false,
      isRetired: false,
      isCorrupt: false,
      lastIndexes: new Map([[GROUP, logIndex(last)]]),
    }),
  );
  const detector = new RestartCostDetector({ segments: () => segments }, GROUP);
  return (nowMs: number, replayBytes = 0, covered = 10): boolean =>
    detector.isCheckpointWorthwhile({ covered, applied: 20, replayBytes, nowMs });
}

test("three uncovered sealed segments need a checkpoint at once, however little data they hold", () => {
  expect(checkOf(11, 12, 20, 21)(0)).toBe(true);
  expect(checkOf(11, 12, 20)(0)).toBe(false);
  expect(checkOf(10, 11, 12, 21, 22)(0)).toBe(false);
});

test("one uncovered sealed segment needs a checkpoint after a quiet second", () => {
  const check = checkOf(11, 20);
  expect([check(0), check(999), check(1_000)]).toEqual([false, false, true]);
});

test("a quiet group needs a checkpoint when a restart would replay 16 MiB", () => {
  const check = checkOf(20);
  check(0, 16 * MIB - 1);
  expect([check(1_000, 16 * MIB - 1), check(1_000, 16 * MIB)]).toEqual([false, true]);
});

test("writes and finished checkpoints restart the quiet second", () => {
  const check = checkOf(20);
  check(0, 20 * MIB);
  expect(check(1_000, 21 * MIB)).toBe(false);
  expect([check(2_000, 21 * MIB, 15), check(3_000, 21 * MIB, 15)]).toEqual([false, true]);
});

test("entries that are not applied need no checkpoint", () => {
  const check = checkOf(30);
  expect([check(0, 20 * MIB, 20), check(5_000, 20 * MIB, 20)]).toEqual([false, false]);
});
