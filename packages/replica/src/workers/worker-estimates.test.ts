/** Tests the estimate of each queue's workers. */
import { queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { WorkerEstimates } from "./worker-estimates.ts";

const [A, B] = [queueId(1), queueId(2)];
const noLeases = () => new Set<undefined>();

test("a peak is reported for its own queue until the end of the next period", () => {
  const workers = new WorkerEstimates(noLeases);
  workers.onWatch(A, 5, 100_000);
  workers.onWatch(A, 2, 101_000);
  expect([workers.of(A, 101_000), workers.of(B, 101_000)]).toEqual([5, 0]);
  workers.onWatch(A, 3, 131_000);
  expect([159_999, 160_000, 190_000].map((nowMs) => workers.of(A, nowMs))).toEqual([5, 3, 0]);
});

test("a peak is forgotten after a minute in which nothing was recorded or read", () => {
  const workers = new WorkerEstimates(noLeases);
  workers.onWatch(A, 5, 100_000);
  expect(workers.of(A, 160_000)).toBe(0);
});

test("a queue whose workers use up the names does not hide that another queue has a worker", () => {
  const workers = new WorkerEstimates(noLeases);
  for (let name = 0; name <= 20_000; name++) workers.onReceive(A, `${name}`, true, 0);
  workers.onReceive(B, "ada", true, 0);
  expect([workers.of(A, 0), workers.of(B, 0)]).toEqual([20_000, 1]);
  expect(workers.isFull).toBe(true);
  for (const name of ["bob", "eve"]) workers.onReceive(B, name, true, 60_000);
  expect([workers.of(A, 60_000), workers.of(B, 60_000)]).toEqual([0, 2]);
  expect(workers.isFull).toBe(false);
});
