/** Tests how a node derives its load from the intervals between its runs. */
import { expect, test } from "vitest";
import { StallDetector } from "./stall-detector.ts";

function start() {
  const detector = new StallDetector(600);
  let nowMs = 50_000;
  detector.recordRun(nowMs);
  const runAfter = (gapMs: number): void => {
    nowMs += gapMs;
    detector.recordRun(nowMs);
  };
  const secondsUntilSteady = (): number => {
    const fromMs = nowMs;
    while (detector.load !== "steady") runAfter(100);
    return (nowMs - fromMs) / 1_000;
  };
  return { detector, runAfter, secondsUntilSteady };
}

test("a new process is steady only after it has run for 15 s", () => {
  const { detector, secondsUntilSteady } = start();
  expect([detector.load, secondsUntilSteady()]).toEqual(["delayed", 15]);
});

test.each([
  [[200, 200, 200], "steady", 0],
  [[300, 300, 300], "delayed", 15],
  [[5_000, 5_000], "delayed", 15],
  [[301, 301, 301], "overloaded", 15],
])("after intervals of %j ms, a node is %s, and steady %i s later", (gaps, load, seconds) => {
  const { detector, runAfter, secondsUntilSteady } = start();
  secondsUntilSteady();
  for (const gapMs of gaps) runAfter(gapMs);
  expect([detector.load, secondsUntilSteady()]).toEqual([load, seconds]);
});

test("the backoff doubles up to 16 minutes, and starts again after as long without one", () => {
  const { detector, runAfter, secondsUntilSteady } = start();
  const giveUpTwoGroups = (): number => {
    detector.backOff();
    detector.backOff();
    return secondsUntilSteady();
  };
  expect(Array.from({ length: 7 }, giveUpTwoGroups)).toEqual([30, 60, 120, 240, 480, 960, 960]);
  runAfter(960_000);
  expect(giveUpTwoGroups()).toBe(30);
});

test("the long sleep of a quiescent node does not turn a short delay into a stall", () => {
  const detector = new StallDetector(600);
  detector.recordRun(0);
  expect(detector.recordRun(350, 200)).toBe(0);
  expect(detector.recordRun(800, 200)).toBe(450);
});
