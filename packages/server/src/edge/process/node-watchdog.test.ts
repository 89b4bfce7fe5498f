/** Tests how an edge finds out whether its node responds. */
import { expect, test, vi } from "vitest";
import { NodeWatchdog } from "./node-watchdog.ts";

function setUp() {
  const clock = { nowMs: 0 };
  const probe = vi.fn(() => new Promise<void>(() => undefined));
  return { clock, probe, watchdog: new NodeWatchdog({ monotonicMs: () => clock.nowMs, probe }) };
}

test("pings to a frozen node share one probe, and get one pong when the node resumes", () => {
  const { probe, watchdog } = setUp();
  const pong = vi.fn();
  for (let ping = 0; ping < 3; ping++) watchdog.whenResponsive(pong);
  expect(probe).toHaveBeenCalledOnce();
  expect(pong).not.toHaveBeenCalled();
  watchdog.onMessage();
  expect(pong).toHaveBeenCalledOnce();
});

test("a response of the node answers further pings for 100 ms", () => {
  const { clock, watchdog } = setUp();
  watchdog.whenResponsive(() => undefined);
  watchdog.onMessage();
  const pong = vi.fn();
  clock.nowMs = 99;
  watchdog.whenResponsive(pong);
  clock.nowMs = 100;
  watchdog.whenResponsive(pong);
  expect(pong).toHaveBeenCalledOnce();
});

test("a pause of the edge counts as one check, and any message ends the silence", () => {
  const { clock, watchdog } = setUp();
  expect(watchdog.check()).toBe(0);
  clock.nowMs = 60_000;
  expect(watchdog.check()).toBe(500);
  watchdog.onMessage();
  expect(watchdog.check()).toBe(0);
});
