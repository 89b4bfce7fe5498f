/** Tests the conversion between cluster time and the time in service, and its stored form. */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import { expect, test } from "vitest";
import { OUTAGE_MS_MIN, OUTAGES_MAX, RetentionClock } from "./retention-clock.ts";

/** Returns a clock with outages from second 100 to 1,000 and from 1,050 to 2,000. */
function afterTwoOutages(): RetentionClock {
  const clock = new RetentionClock();
  clock.skip(100_000, 1_000_000);
  clock.skip(1_050_000, 2_000_000);
  return clock;
}

function bytesOf(clock: RetentionClock): Uint8Array {
  const writer = new ByteWriter();
  clock.encode(writer);
  return writer.take();
}

test.each([
  [90, 10, 100],
  [90, 11, 1_001],
  [90, 70, 2_010],
  [500, 10, 1_010],
  [2_010, -70, 90],
  [2_010, -10, 1_050],
  [-50, 60, 10],
])("second %i plus %i seconds of service is second %i", (second, seconds, expected) => {
  expect(afterTwoOutages().add(second, seconds)).toBe(expected);
});

test("the skipped time since a second includes only the later parts of outages", () => {
  const clock = afterTwoOutages();
  const skipped = [0, 500, 1_020, 2_000].map((second) => clock.skippedSince(second));
  expect(skipped).toEqual([1_850, 1_450, 950, 0]);
});

test("a gap of less than five minutes is not an outage", () => {
  const clock = new RetentionClock();
  clock.skip(0, OUTAGE_MS_MIN - 1);
  expect(clock.skippedSince(0)).toBe(0);
  clock.skip(OUTAGE_MS_MIN, 2 * OUTAGE_MS_MIN);
  expect(clock.skippedSince(0)).toBe(300);
});

test("outages beyond the limit take no more space and are still skipped", () => {
  const clock = new RetentionClock();
  for (let i = 0; i < 2 * OUTAGES_MAX; i++) clock.skip(i * 1e6 + 1_000, (i + 1) * 1e6);
  expect(bytesOf(clock)).toHaveLength(2 + 8 * OUTAGES_MAX);
  expect(clock.skippedSince(0)).toBe(2 * OUTAGES_MAX * 999);
});

test("the stored form is pinned, and outages that are out of order are rejected", () => {
  const first = [100, 0, 0, 0, 132, 3, 0, 0];
  const second = [150, 0, 0, 0, 58, 7, 0, 0];
  expect([...bytesOf(afterTwoOutages())]).toEqual([2, 0, ...first, ...second]);
  const reader = new ByteReader(Uint8Array.of(2, 0, ...second, ...first));
  new RetentionClock().decode(reader);
  expect(reader.ok).toBe(false);
});
