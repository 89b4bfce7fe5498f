/** Tests how a burst of jobs is divided among the consumers that wait for it. */
import { expect, test } from "vitest";
import { type JobCluster, startJobCluster } from "../../test/job-cluster.ts";
import { noop } from "../async/noop.ts";
import { createClient } from "../index.ts";
import { batchHandler } from "./batches/batch-handler.ts";

const WORKERS = 30;

function jobs(count: number): string[] {
  return Array.from({ length: count }, () => "long");
}

/** Returns the receive counts of the long jobs that each worker has started. Those jobs never end. */
async function startWorkers({ kq, queue }: JobCluster, warmUpJobs = 0): Promise<number[][]> {
  const started = Array.from({ length: WORKERS }, (): number[] => []);
  const workers = [];
  for (const own of started) {
    const worker = kq
      .client()
      .queue("q")
      .work(
        ({ text, attempt }) =>
          text === "long" ? new Promise<void>(() => own.push(attempt)) : undefined,
        { concurrency: 10, stopTimeoutMs: 0, onError: noop },
      );
    workers.push(worker);
    // A worker opens several polls once its jobs arrive one at a time.
    for (let job = 0; job < warmUpJobs; job++) {
      await kq.advance(5);
      await queue.send("short");
      await kq.advance(5);
    }
    if (warmUpJobs > 0) worker.pause();
  }
  for (const worker of workers) worker.resume();
  await kq.advance("2s");
  return started;
}

test.each([
  { partitions: 1, polls: 1 },
  { partitions: 1, polls: 3 },
  { partitions: 4, polls: 1 },
  { partitions: 4, polls: 3 },
])(
  "a burst reaches nine in ten idle workers (partitions: $partitions, polls per worker: $polls)",
  async ({ partitions, polls }) => {
    const cluster = await startJobCluster({ partitions }, { nodes: 3 });
    const started = await startWorkers(cluster, polls - 1);
    const { queues } = await cluster.client.listQueueStats();
    expect(queues.find(({ name }) => name === "q")?.receivesWaiting).toBe(polls * WORKERS);
    await cluster.queue.sendBatch(jobs(WORKERS));
    await cluster.kq.until(() => started.flat().length === WORKERS, "1s");
    expect(started.filter(({ length }) => length > 0).length).toBeGreaterThanOrEqual(0.9 * WORKERS);
    await cluster.queue.sendBatch(jobs(9 * WORKERS));
    await cluster.kq.until(() => started.flat().length === 10 * WORKERS, "5s");
  },
);

test.each([1, 4])(
  "a worker gets its share again if the response is lost (partitions: %i)",
  async (partitions) => {
    const faults = { seed: 1, lostResponses: 4, lateFrames: 0, deadLeaders: 0 };
    const cluster = await startJobCluster({ partitions }, { faults });
    const started = await startWorkers(cluster);
    await cluster.queue.sendBatch(jobs(WORKERS));
    await cluster.kq.until(() => started.flat().length === WORKERS);
    expect(new Set(started.flat())).toEqual(new Set([1]));
  },
);

test.each([1, 4])(
  "plain receives and batch handlers get full batches while workers wait (partitions: %i)",
  async (partitions) => {
    const cluster = await startJobCluster({ partitions });
    const sizes: number[] = [];
    const received = cluster.queue.receive({ maxMessages: 10, waitMs: 20_000 });
    cluster.queue.work(
      batchHandler((messages) => void sizes.push(messages.length), { maxMessages: 10 }),
      { concurrency: 1 },
    );
    await cluster.kq.advance("1s");
    await startWorkers(cluster);
    await cluster.queue.sendBatch(jobs(20));
    await cluster.kq.until(() => sizes.length > 0);
    expect([(await received).length, ...sizes]).toEqual([10, 10]);
  },
);

test.each([1, 4])(
  "workers that have just had a job get full batches (partitions: %i)",
  async (partitions) => {
    const cluster = await startJobCluster({ partitions });
    const started = await startWorkers(cluster);
    await cluster.queue.sendBatch(jobs(WORKERS));
    await cluster.kq.advance(100);
    await cluster.queue.sendBatch(jobs(WORKERS));
    await cluster.kq.until(() => started.flat().length === 2 * WORKERS);
    expect(started.filter(({ length }) => length > 1).length).toBeLessThan(WORKERS / 2);
  },
);

test("the only worker at a node leaves a share of a partitioned queue for those at other nodes", async () => {
  const { kq, queue } = await startJobCluster({ partitions: 3 }, { nodes: 3 });
  const workers = kq.endpoints.map((endpoint) => {
    const client = createClient({
      endpoints: [endpoint],
      discover: false,
      transport: kq.transport,
    });
    const options = { concurrency: 10, stopTimeoutMs: 0, onError: noop };
    return client.queue("q").work(() => new Promise<void>(noop), options);
  });
  const running = () => workers.map((worker) => worker.stats().running);
  await kq.advance("2s");
  await queue.sendBatch(jobs(9));
  await kq.until(() => running().reduce((sum, count) => sum + count) === 9, "1s");
  expect(running()).not.toContain(0);
});
