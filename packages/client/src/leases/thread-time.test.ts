/** Tests the conversion between the client's clock and the shared clock across suspensions. */
import { expect, test } from "vitest";
import { ThreadTime } from "./thread-time.ts";

test("a deadline that was computed before a suspension is converted with the clock offset from before that suspension", () => {
  let sharedMs = 50_000;
  let suspendedMs = 0;
  const time = new ThreadTime({ nowMs: () => sharedMs - 49_000 + suspendedMs }, () => sharedMs);
  expect(time.toShared(11_000)).toBe(60_000);
  expect(time.toClient(60_000, 50_000)).toBe(11_000);
  for (const ms of [3_000, 5_000]) {
    sharedMs += 100;
    suspendedMs += ms;
    time.toShared(0);
  }
  sharedMs += 100;
  const computedAt = [50_000, 50_150, 50_250];
  expect(computedAt.map((ms) => time.toClient(60_000, ms))).toEqual([11_000, 14_000, 19_000]);
  expect(time.toShared(19_000)).toBe(60_000);
});
