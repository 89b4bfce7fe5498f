/** Tests how callers share the calls that catch up with the leader. */
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { shareCatchUps } from "./catch-up-gate.ts";

test("callers that arrive during a catch-up share the next one", async () => {
  const running: (() => void)[] = [];
  const catchUp = shareCatchUps(() => new Promise((resolve) => running.push(resolve)));
  const ended: string[] = [];
  const call = (name: string): void => void catchUp().then(() => ended.push(name));
  call("first");
  await setImmediate();
  call("second");
  call("third");
  await setImmediate();
  expect([running.length, ended]).toEqual([1, []]);
  running[0]?.();
  await setImmediate();
  expect([running.length, ended]).toEqual([2, ["first"]]);
  running[1]?.();
  await setImmediate();
  expect([running.length, ended]).toEqual([2, ["first", "second", "third"]]);
});
