/** Tests the set of paused queues. */
import { queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { PausedQueues } from "./paused-queues.ts";

test("a queue that is dropped from the paused set is reported as resumed once", () => {
  const paused = new PausedQueues();
  const [a, b, c] = [queueId(1), queueId(2), queueId(3)];
  paused.set([a, b]);
  expect([a, b, c].map((queue) => paused.has(queue))).toEqual([true, true, false]);
  expect(paused.takeResumed()).toEqual([]);
  paused.set([b, c]);
  expect([a, b, c].map((queue) => paused.has(queue))).toEqual([false, true, true]);
  expect(paused.takeResumed()).toEqual([a]);
  expect(paused.takeResumed()).toEqual([]);
});
