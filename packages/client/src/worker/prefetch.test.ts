/** Tests the automatic tuning of a worker's prefetch count. */
import { expect, test } from "vitest";
import type { JobQueue } from "../api/deprecated-types.ts";
import type { WorkOptions } from "../api/types.ts";
import { type LocalCluster, startTestCluster } from "../testing/index.ts";

const MESSAGES = 3_000;

/** Starts a worker. `pass` advances time and finishes all running handlers after each millisecond. */
async function start(kq: LocalCluster, options: WorkOptions) {
  const client = kq.client();
  await client.createQueue("jobs");
  const jobs: JobQueue = client.queue("jobs");
  await jobs.sendBatch(Array.from({ length: MESSAGES }, (_, at) => `${at}`));
  const ends: (() => void)[] = [];
  const worker = jobs.work(() => new Promise((resolve) => ends.push(resolve)), options);
  const pass = async (ms: number): Promise<number> => {
    let mostWaiting = 0;
    for (let passed = 0; passed < ms; passed++) {
      await kq.advance("1ms");
      for (const end of ends.splice(0)) end();
      mostWaiting = Math.max(mostWaiting, worker.stats().waiting);
    }
    return mostWaiting;
  };
  return { client, jobs, worker, pass, ends };
}

test("fast handlers raise the prefetch count, and the surplus is released when they become slow", async () => {
  const kq = await startTestCluster();
  const { client, jobs, worker, pass, ends } = await start(kq, { concurrency: 10 });
  const mostWaiting = await pass(100);
  expect(mostWaiting).toBeGreaterThan(200);
  expect(mostWaiting).toBeLessThanOrEqual(500);

  await kq.advance("2s");
  expect(worker.stats()).toMatchObject({ running: 10, waiting: 0 });
  const { available } = await client.describeQueue("jobs");
  expect(available).toBe(MESSAGES - worker.stats().completed - 10);
  const [other] = await jobs.receive({ maxMessages: 1 });
  expect(other?.receiveCount).toBe(1);
  const stopped = worker.stop();
  for (const end of ends) end();
  await kq.advance("1s");
  await stopped;
  await kq.stop();
});

test("a configured prefetch count applies until the handlers become slow", async () => {
  const kq = await startTestCluster();
  const { worker, pass, ends } = await start(kq, { concurrency: 10, prefetch: 30 });
  expect(await pass(100)).toBe(30);
  const { waiting } = worker.stats();
  expect(waiting).toBeGreaterThan(10);
  await kq.advance("2s");
  expect(worker.stats()).toMatchObject({ running: 10, waiting: 0 });
  const stopped = worker.stop();
  for (const end of ends) end();
  await kq.advance("1s");
  await stopped;
  await kq.stop();
});
