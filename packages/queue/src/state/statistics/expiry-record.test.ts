/** Tests the bounded record of expired messages. */
import { expect, test } from "vitest";
import { EXPIRED_RANGES_MAX, ExpiryRecord } from "./expiry-record.ts";
import { includesId } from "./id-ranges.ts";

test("consecutive messages share a range, and only the oldest range is dropped at the limit", () => {
  const record = new ExpiryRecord();
  const has = (queue: number, sequence: number): boolean =>
    includesId(record.ranges, (origin) => (origin === queue ? sequence : undefined));
  for (let sequence = 1; sequence <= 1_000; sequence++) record.add(1, sequence, 5);
  for (let range = 1; range < EXPIRED_RANGES_MAX; range++) record.add(2, 2_000 * range, 6);
  expect([has(1, 1), has(1, 1_001), has(2, 3)]).toEqual([true, false, false]);
  expect(record.isComplete).toBe(true);
  record.add(3, 1, 7);
  expect([has(1, 1), has(2, 2_000), has(3, 1)]).toEqual([false, true, true]);
  expect(record).toMatchObject({
    count: 1_000 + EXPIRED_RANGES_MAX,
    lastAtMs: 7,
    isComplete: false,
  });
});

test("evenly spaced messages share a range, which excludes the numbers between them", () => {
  const record = new ExpiryRecord();
  for (const sequence of [2, 5, 8, 9]) record.add(1, sequence, 5);
  expect(record.ranges).toHaveLength(2);
  expect([2, 3, 5, 7, 8, 9, 11].filter((each) => includesId(record.ranges, () => each))).toEqual([
    2, 5, 8, 9,
  ]);
});
