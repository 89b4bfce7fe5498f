/** Tests gaps and clock changes in the statistics history. */
import { create } from "@bufbuild/protobuf";
import { QueueStatsSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { historyOf, isGap, recordSample } from "./history.ts";

/** Records samples at these times and returns the number of gaps in the history. */
function gapsOf(queue: string, ...moments: readonly number[]): number {
  for (const atMs of moments) recordSample(create(QueueStatsSchema, { queue }), atMs);
  const times = historyOf(queue).map(({ atMs }) => atMs);
  return times.filter((atMs, index) => isGap(times[index - 1] ?? atMs, atMs)).length;
}

test("an idle queue has a continuous history, and a queue that was not sampled for a minute has a gap", () => {
  // A node sends an unchanged update every ten seconds, and each arrives slightly late.
  expect(gapsOf("quiet", 0, 10_012, 20_031, 32_040)).toBe(0);
  expect(gapsOf("unseen", 0, 60_000)).toBe(1);
});

test("samples from the future are dropped after the clock is set back", () => {
  gapsOf("set-back", 7_200_000, 7_202_000, 3_600_000, 3_602_000);
  expect(historyOf("set-back").map(({ atMs }) => atMs)).toEqual([3_600_000, 3_602_000]);
});
