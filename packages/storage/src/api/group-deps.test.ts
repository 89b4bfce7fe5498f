/** Checks that the default limits of a Raft group's store do not change unnoticed. */
import { expect, test } from "vitest";
import { DEFAULT_LIMITS } from "./group-deps.ts";

test("the default limits of a group's store match their documentation", () => {
  expect(DEFAULT_LIMITS).toEqual({
    cacheBytesMax: 67_108_864,
    retainedBytesMax: 268_435_456,
    backgroundBytesPerSecond: 67_108_864,
    snapshotIdleMs: 60_000,
    bodySegmentBytes: 67_108_864,
    reserveBytes: 16_777_216,
    sparseObservationMs: 2_000,
    scrubDelayMs: 10_000,
    scrubIntervalMs: 86_400_000,
    erasureIntervalMs: 259_200_000,
  });
});
