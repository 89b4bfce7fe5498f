/** Tests that the client's renewal thread keeps leases alive while a CPU-bound handler blocks the event loop. */
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";

/** Blocks this thread, as a CPU-bound handler does. */
function compute(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

test.each([
  { leaseMs: 6_000, computeMs: 7_500 },
  // The worker shortens longer leases to 10 s, or to three times the job's age if its thread connects late.
  { leaseMs: 600_000, computeMs: 11_000 },
])("a handler that blocks the event loop keeps its lease of $leaseMs ms", async (times) => {
  const { leaseMs, computeMs } = times;
  const { endpoints } = await startCluster({ nodes: 1 });
  const client = createClient({ endpoints });
  const other = createClient({ endpoints });
  onTestFinished(async () => {
    await Promise.all([client.close(), other.close()]);
  });
  await client.createQueue("jobs", { attributes: { visibilityTimeoutMs: leaseMs } });
  const queue = client.queue("jobs");
  await queue.sendBatch(["a", "b"]);
  const counts: number[] = [];
  let stolen: Promise<unknown[]> | undefined;
  const worker = queue.work(
    async (message, context) => {
      counts.push(message.attempt);
      if (stolen !== undefined) return;
      // This receive waits on the node while the thread is blocked, and would get any message whose lease expired.
      stolen = other.queue("jobs").receive({ maxMessages: 2, waitMs: computeMs + 1_500 });
      await other.describeQueue("jobs");
      await until(() => message.remainingMs() <= 300_000, { what: "the lease to be shortened" });
      const endsMs = performance.now() + Math.max(computeMs, message.remainingMs() + 1_000);
      while (performance.now() < endsMs && !context.signal.aborted) compute(50);
    },
    { concurrency: 2 },
  );
  await until(() => worker.stats().completed === 2, { what: "both jobs to complete" });
  expect(await stolen).toEqual([]);
  expect(counts).toEqual([1, 1]);
  expect(worker.stats()).toMatchObject({ completed: 2, failed: 0, lost: 0 });
});
