/** Tests a worker's `retry` option. */
import { expect, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import type { RetryDelays } from "../api/types.ts";
import { retryDelaysOf } from "./retry-delays.ts";

test("a worker reads the queue's retry policy with the queue's defaults", async () => {
  const { queue } = await startJobCluster();
  await queue.send("a");
  await queue.release(await queue.receive());
  const messages = await queue.receive();
  const secondDelay = (retry: RetryDelays) => messages.map(retryDelaysOf({ retry }, () => 0.5));
  expect(secondDelay({ initialMs: 600_000 })).toEqual([1_080_000]);
  expect(secondDelay({ initialMs: 100, factor: 9, maxMs: 400, jitterPercent: 50 })).toEqual([300]);
  expect(secondDelay({})).toEqual([2_000]);
});
