/** Tests the retry delays and the group holds that follow a failed handler. */

import { expect, test, vi } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { sleep } from "../../test/queue-kinds.ts";
import { RetryLater, type WorkOptions } from "../index.ts";

const ignore = (): void => {};

const HOUR_MS = 3_600_000;
test.for<[string, WorkOptions, Error, number]>([
  ["the queue's policy by default", {}, new Error("x"), 2],
  [
    "the worker's retry option",
    { retry: { initialMs: 3 * HOUR_MS, jitterPercent: 0 } },
    new Error("x"),
    3,
  ],
  ["the worker's retryDelayMs", { retryDelayMs: () => 24 * HOUR_MS }, new Error("x"), 24],
  ["the delay of a RetryLater", {}, new RetryLater("x", { delayMs: 5 * HOUR_MS }), 5],
])("a failed message waits for %s", async ([, options, error, hours]) => {
  const { kq, client, queue } = await startJobCluster({
    retry: { initialMs: 2 * HOUR_MS, jitterPercent: 0 },
  });
  const { messageId } = await queue.send("a");
  const errors: unknown[] = [];
  queue.work(() => Promise.reject(error), {
    ...options,
    onError: (each) => void errors.push(each),
  });
  await kq.advance("1s");
  const { remainingMs = 0 } = await client.explainMessage("q", messageId);
  expect(Math.round(remainingMs / 60_000)).toBe(hours * 60);
  expect(errors).toEqual([error]);
});

test("a hold stops its group, including prefetched messages, and no other group", async () => {
  const { kq, queue } = await startJobCluster();
  const started: string[] = [];
  const worker = queue.work(
    async ({ text, attempt }) => {
      started.push(text);
      await sleep(kq, 100);
      if (text === "a1" && attempt === 1) throw new RetryLater("429", { holdGroupMs: 60_000 });
    },
    { concurrency: 1, prefetch: 5, onError: ignore },
  );
  await queue.sendBatch(
    ["a1", "a2", "b1", "a3"].map((body) => ({ body, groupId: body.charAt(0) })),
  );
  await kq.advance("59s");
  expect(started).toEqual(["a1", "b1"]);
  await kq.advance("3s");
  expect(worker.stats()).toMatchObject({ completed: 4, failed: 1 });
});

test("a stack trace is formatted only for a history, even one that is turned on during the job", async () => {
  const { kq, client, queue } = await startJobCluster({ attempts: 1 });
  const get = vi.fn(() => "    at charge");
  queue.work(
    async ({ text }) => {
      if (text === "slow") await sleep(kq, 5_000);
      throw Object.defineProperty(new Error("x"), "stack", { get });
    },
    { onError: ignore },
  );
  await queue.sendBatch(["fast", "slow"]);
  await kq.advance("1s");
  expect(get).not.toHaveBeenCalled();
  await client.setQueueAttributes("q", { historyMs: HOUR_MS });
  await kq.advance("10s");
  expect(get).toHaveBeenCalledTimes(1);
});
