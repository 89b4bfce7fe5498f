/** Tests that the round-trip estimate follows a slow cluster, and ignores single delays and a blocked event loop. */
import { expect, test } from "vitest";
import { ManualTime } from "../testing/manual-time.ts";
import { noop } from "./noop.ts";
import { RoundTripMeter } from "./round-trip-meter.ts";

function setUp() {
  const time = new ManualTime();
  const meter = new RoundTripMeter(time);
  /** Measures a call that lasts as long as `wait`. */
  const call = async (wait: () => Promise<void>): Promise<void> => {
    let respond: () => void = noop;
    const response = meter.measure(
      new Promise<void>((resolve) => {
        respond = resolve;
      }),
    );
    await wait();
    respond();
    await response;
  };
  /** Makes one call after another, and returns the estimate after each. */
  const estimatesAfter = async (...durationsMs: number[]): Promise<number[]> => {
    const estimates: number[] = [];
    for (const ms of durationsMs) {
      await call(() => time.advance(ms));
      estimates.push(meter.ms);
    }
    return estimates;
  };
  return { time, meter, call, estimatesAfter };
}

test("the estimate is the shortest of the last four responses, once there are four", async () => {
  const { estimatesAfter } = setUp();
  expect(await estimatesAfter(40, 90, 80, 85, 3_000)).toEqual([0, 0, 0, 40, 80]);
});

test("one immediate response keeps the estimate at 0 for five seconds", async () => {
  const { time, estimatesAfter } = setUp();
  expect((await estimatesAfter(80, 80, 80, 80, 15)).slice(3)).toEqual([80, 0]);
  expect(await estimatesAfter(80, 80, 80, 80, 80)).toEqual([0, 0, 0, 0, 0]);
  await time.advance(4_600);
  expect(await estimatesAfter(80, 80, 80, 80)).toEqual([0, 0, 0, 80]);
});

test("responses that wait for a blocked event loop do not raise the estimate", async () => {
  const { time, meter, call } = setUp();
  for (let calls = 0; calls < 4; calls++) {
    await call(() => {
      time.jump(200);
      return time.advance(0);
    });
    await time.advance(5_000);
  }
  expect(meter.ms).toBe(0);
});
