/** Tests the turns of jobs that have crashed twice. */
import { expect, onTestFinished, test, vi } from "vitest";
import { startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { sleep } from "../../test/queue-kinds.ts";
import { startProcess } from "../../test/worker-process.ts";
import type { Message } from "../api/types.ts";
import { noop } from "../async/noop.ts";
import type { QueueHandle } from "../index.ts";
import type { InProcessCluster } from "../testing/index.ts";
import { batchHandler } from "./batches/batch-handler.ts";
import { Releaser } from "./releaser.ts";

const RETRY = { initialMs: 1_000, maxMs: 1_000, jitterPercent: 0 };

/** Sends `count` jobs, and lets two workers in a row die while they run all of them. */
async function crashTwice(kq: InProcessCluster, queue: QueueHandle, count: number): Promise<void> {
  await queue.sendBatch(Array.from({ length: count }, () => "crashed"));
  for (let crash = 0; crash < 2; crash++) {
    const { client, kill } = startProcess(kq);
    const options = { concurrency: count, visibilityTimeoutMs: 5_000, onError: noop };
    const worker = client.queue(queue.name).work(() => new Promise(noop), options);
    await kq.until(() => worker.stats().running === count, "5m");
    void kill();
    await kq.advance("10s");
  }
}

test.each([
  { healthy: 3, culprit: 5, jobMs: 10_000, restartMs: 7_000, isBatch: false },
  { healthy: 3, culprit: 5, jobMs: 2_000, restartMs: 7_000, isBatch: true },
  { healthy: 3, culprit: undefined, jobMs: 10_000, restartMs: 1_000, isBatch: false },
  { healthy: 5, culprit: 3, jobMs: 10_000, restartMs: 7_000, isBatch: false },
])(
  "a crashing job with $culprit attempts makes no dead letters in a queue with $healthy (jobs of $jobMs ms, batches: $isBatch)",
  async ({ healthy, culprit, jobMs, restartMs, isBatch }) => {
    const { kq, client, queue } = await startJobCluster({ attempts: healthy, retry: RETRY });
    await client.createQueue("images", { attributes: { attempts: culprit, retry: RETRY } });
    await client.queue("images").send("corrupt");
    await queue.sendBatch(["a", "b", "c"]);
    const start = (): void => {
      const { client: own, kill } = startProcess(kq);
      const crash = async (): Promise<void> => {
        await sleep(kq, 1_500);
        void sleep(kq, restartMs).then(start);
        await kill();
      };
      const options = { visibilityTimeoutMs: 5_000, onError: noop };
      own.queue("images").work(isBatch ? batchHandler(crash) : crash, options);
      own.queue("q").work(() => sleep(kq, jobMs), options);
    };
    start();
    const hasEnded = async (name: string) => (await textsIn(client, name)).length === 0;
    const ending = culprit === undefined ? ["q"] : ["q", "images"];
    for (const name of ending) {
      for (let step = 0; step < 60 && !(await hasEnded(name)); step++) await kq.advance("5s");
      expect(await hasEnded(name)).toBe(true);
    }
    expect(await textsIn(client, "q.dead")).toEqual([]);
    if (culprit !== undefined) expect(await textsIn(client, "images.dead")).toEqual(["corrupt"]);
  },
);

test("jobs that have crashed twice run together if they have further attempts", async () => {
  const { kq, queue } = await startJobCluster({ retry: RETRY });
  await crashTwice(kq, queue, 10);
  const worker = queue.work(() => sleep(kq, 9_000));
  await kq.advance("10s");
  expect(worker.stats().completed).toBe(10);
});

test("a suspect waits for the running turns, and delays no job meanwhile", async () => {
  const { kq, client, queue } = await startJobCluster({ attempts: 3, retry: RETRY });
  const other = client.queue("other");
  await crashTwice(kq, queue, 1);
  await crashTwice(kq, other, 8);
  const starts: string[] = [];
  const run = async ({ queue: name, text }: Message): Promise<void> => {
    await sleep(kq, starts.push(`${name} ${text}`) * 1_000);
  };
  const worker = other.work(run, { concurrency: 3 });
  await kq.until(() => starts.length === 3);
  queue.work(run);
  await other.send("new");
  await kq.until(() => worker.stats().completed === 9, "10m");
  expect(starts).not.toContain("q crashed");
  await kq.until(() => starts.includes("q crashed"), "10m");
});

test("waiting suspects leave most of a rate limit to other jobs", async () => {
  const { kq, client, queue } = await startJobCluster({ attempts: 3, retry: RETRY });
  await crashTwice(kq, queue, 20);
  await client.setQueueAttributes("q", { limit: { rate: { count: 1, perMs: 1_000, burst: 1 } } });
  await queue.sendBatch(Array.from({ length: 120 }, () => "new"));
  let finished = 0;
  const run = async ({ text }: Message): Promise<void> => {
    if (text === "new") finished += 1;
    else await sleep(kq, 60_000);
  };
  queue.work(run, { stopTimeoutMs: 0 });
  await kq.advance("2m");
  expect(finished).toBeGreaterThan(60);
});

test("hundreds of waiting suspects are redelivered at about 50 per second, and so do not fill the polls", async () => {
  const { kq, client, queue } = await startJobCluster({ attempts: 3, retry: RETRY });
  await crashTwice(kq, queue, 300);
  const postpone = vi.spyOn(Releaser.prototype, "release");
  onTestFinished(() => postpone.mockRestore());
  queue.work(() => sleep(kq, 60_000), { stopTimeoutMs: 0 });
  await kq.until(async () => (await client.describeQueue("q")).delayed === 299);
  postpone.mockClear();
  await kq.advance("2s");
  expect(postpone.mock.calls.length).toBeLessThan(200);
});
