/** Tests slow-disk detection and its warning. */
import { monotonic } from "@kqueuey/base";
import { expect, test } from "vitest";
import { SlowDiskLog, WriteMonitor } from "./write-monitor.ts";

test("a disk is reported as slow once per limit while no write completes", () => {
  const monitor = new WriteMonitor();
  const isSlow = (ms: number): boolean => monitor.isSlow(monotonic(ms), 100);
  expect([monitor.isIdle, isSlow(1_000)]).toEqual([true, false]);
  monitor.began(monotonic(0));
  monitor.began(monotonic(50));
  expect([monitor.isIdle, isSlow(100), isSlow(101), isSlow(102)]).toEqual([
    false,
    false,
    true,
    false,
  ]);
  expect([isSlow(201), isSlow(202)]).toEqual([false, true]);
  // The timer restarts for the remaining write.
  monitor.ended(monotonic(250));
  expect([monitor.isIdle, isSlow(350), isSlow(351)]).toEqual([false, false, true]);
  monitor.ended(monotonic(360));
  expect([monitor.isIdle, isSlow(9_000)]).toEqual([true, false]);
  monitor.began(monotonic(9_000));
  expect([isSlow(9_100), isSlow(9_101)]).toEqual([false, true]);
});

test("the slow-disk warning is logged at most once a minute", () => {
  const log = new SlowDiskLog();
  const lines: string[] = [];
  const events = { log: (level: string, event: string) => lines.push(`${level} ${event}`) };
  const counts = [0, 59_999, 60_000, 119_999].map((ms) => {
    log.warn(monotonic(ms), events);
    return lines.length;
  });
  expect(counts).toEqual([1, 1, 2, 2]);
  expect(lines[0]).toBe("warn disk.slow");
});
