/** Tests slow-disk detection and its warning. */
import { monotonic } from "@kqueuey/base";
import { expect, test } from "vitest";
import { SlowDiskLog, WriteWatch } from "./write-watch.ts";

test("a disk is slow when nothing was written for longer than it may take, said once in such a time", () => {
  const watch = new WriteWatch();
  const isSlow = (ms: number): boolean => watch.isSlow(monotonic(ms), 100);
  expect([watch.isIdle, isSlow(1_000)]).toEqual([true, false]);
  watch.began(monotonic(0));
  watch.began(monotonic(50));
  expect([watch.isIdle, isSlow(100), isSlow(101), isSlow(102)]).toEqual([
    false,
    false,
    true,
    false,
  ]);
  expect([isSlow(201), isSlow(202)]).toEqual([false, true]);
  // The timer restarts for the remaining write.
  watch.ended(monotonic(250));
  expect([watch.isIdle, isSlow(350), isSlow(351)]).toEqual([false, false, true]);
  watch.ended(monotonic(360));
  expect([watch.isIdle, isSlow(9_000)]).toEqual([true, false]);
  watch.began(monotonic(9_000));
  expect([isSlow(9_100), isSlow(9_101)]).toEqual([false, true]);
});

test("the log has a line a minute about it", () => {
  const log = new SlowDiskLog();
  const lines: string[] = [];
  const events = { log: (level: string, event: string) => lines.push(`${level} ${event}`) };
  const told = [0, 59_999, 60_000, 119_999].map((ms) => {
    log.tell(monotonic(ms), events);
    return lines.length;
  });
  expect(told).toEqual([1, 1, 2, 2]);
  expect(lines[0]).toBe("warn disk.slow");
});
