/** Tests when a starting node has caught up, and how callers share the calls that catch up with the leader. */
import { setImmediate } from "node:timers/promises";
import { monotonic } from "@kqueuey/base";
import { expect, test } from "vitest";
import { createCatchUpCheck, shareCatchUps } from "./catch-up-gate.ts";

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

test.each([
  ["has applied the log that it recovered", { applied: 9, lastIndex: 9 }],
  ["has applied what a new leader left of that log", { applied: 7, lastIndex: 7 }],
])("a follower whose leader reports a lower index has caught up once it %s", (_, later) => {
  let status = { id: 1, leader: 2, applied: 5, lastIndex: 9 };
  const engine = {
    layout: undefined,
    isMetadataCurrent: false,
    peerReports: () => [{ id: 2, healthy: true, applied: 5 }],
    replica: () => ({
      machine: { secret: new Uint8Array(32) },
      role: { leader: 2 },
      recoveredIndex: 9,
      raft: { status: () => status },
    }),
  };
  const isCaughtUp = createCatchUpCheck(engine, () => monotonic(0));
  expect(isCaughtUp()).toBe(false);
  status = { ...status, ...later };
  expect(isCaughtUp()).toBe(true);
});
