/** Tests gaps, clock changes and the merging of stored samples of queue statistics. */
import { create } from "@bufbuild/protobuf";
import { QueueSampleSchema, QueueStatsSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { isGap, mergeSamples, recordSample, samplesOf, storedPointsOf } from "./samples.ts";

/** Records samples at these times and returns the number of gaps between them. */
function gapsOf(queue: string, ...moments: readonly number[]): number {
  for (const atMs of moments) recordSample(create(QueueStatsSchema, { queue }), atMs);
  const times = samplesOf(queue).map(({ atMs }) => atMs);
  return times.filter((atMs, index) => isGap(times[index - 1] ?? atMs, atMs)).length;
}

test("an idle queue has continuous samples, and a queue that was not sampled for a minute has a gap", () => {
  // A node sends an unchanged update every ten seconds, and each arrives slightly late.
  expect(gapsOf("quiet", 0, 10_012, 20_031, 32_040)).toBe(0);
  expect(gapsOf("unseen", 0, 60_000)).toBe(1);
});

test("samples from the future are dropped after the clock is set back", () => {
  gapsOf("set-back", 7_200_000, 7_202_000, 3_600_000, 3_602_000);
  expect(samplesOf("set-back").map(({ atMs }) => atMs)).toEqual([3_600_000, 3_602_000]);
});

function samplesAt(...seconds: readonly number[]) {
  return seconds.map((second) => create(QueueSampleSchema, { atMs: BigInt(second * 1_000) }));
}

test("the node's samples fill the times before, between and after live samples, but never mix with them", () => {
  gapsOf("merged", 58_000, 62_000, 64_000, 150_000, 152_000);
  const live = samplesOf("merged");
  const stored = storedPointsOf(samplesAt(0, 30, 61, 90, 120, 151, 155, 180), 200_000);
  const added = mergeSamples(stored, live).filter((point) => !live.includes(point));
  expect(added.map(({ atMs }) => atMs / 1_000)).toEqual([0, 30, 90, 120, 180]);
  const times = mergeSamples(stored, live).map(({ atMs }) => atMs);
  expect(times).toEqual(times.toSorted((a, b) => a - b));
  expect(mergeSamples(stored, [])).toEqual(stored);
});

test("the samples of a node whose clock is ahead of the browser's do not lie in the future", () => {
  const points = storedPointsOf(samplesAt(1_000, 1_060), 100_000);
  expect(points.map(({ atMs }) => atMs)).toEqual([40_000, 100_000]);
});
