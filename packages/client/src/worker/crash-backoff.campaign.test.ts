/** Tests how often a job can get its worker killed, and what the crash backoff costs the healthy jobs. */
import { expect, test } from "vitest";
import { type JobCluster, startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { sleep } from "../../test/queue-kinds.ts";
import { startProcess } from "../../test/worker-process.ts";
import type { Message } from "../api/types.ts";
import { noop } from "../async/noop.ts";

interface SupervisedWorker {
  restarts: number;
  /** The attempt in which each job has finished. */
  readonly finished: Map<string, number>;
}

/** Runs a worker that is killed soon after it starts a fatal job, and that is restarted a second later. */
function supervise(
  { kq }: JobCluster,
  visibilityTimeoutMs: number,
  isFatal: (message: Message) => boolean,
): SupervisedWorker {
  const worker: SupervisedWorker = { restarts: 0, finished: new Map() };
  const start = (): void => {
    const { client, state, kill } = startProcess(kq);
    const run = async (message: Message): Promise<void> => {
      const kills = isFatal(message);
      await sleep(kq, kills ? 100 : 5_000);
      if (state.isDead) return new Promise(noop);
      if (kills) {
        worker.restarts += 1;
        void sleep(kq, 1_000).then(start);
        await kill();
      }
      worker.finished.set(message.text, message.attempt ?? 0);
    };
    client.queue("q").work(run, { visibilityTimeoutMs, onError: noop });
  };
  start();
  return worker;
}

test.each([1_000, 10_000])(
  "a job with leases of %i ms kills its worker at most ten times in five minutes, and keeps all its attempts",
  async (leaseMs) => {
    const cluster = await startJobCluster();
    const { kq, client, queue } = cluster;
    await queue.sendBatch(["a", "b", "poison", "c", "d"]);
    const worker = supervise(cluster, leaseMs, ({ text }) => text === "poison");
    await kq.advance("5m");
    expect(worker.restarts).toBeLessThanOrEqual(10);
    expect(worker.finished.size).toBe(4);
    expect(Math.max(...worker.finished.values())).toBeLessThan(10);
    await kq.advance("25m");
    expect(worker.restarts).toBe(25);
    expect(await textsIn(client, "q.dead")).toEqual(["poison"]);
  },
);

test("a job that kills its workers becomes a dead letter before a short retention period deletes it", async () => {
  const cluster = await startJobCluster({ retentionMs: 900_000 });
  await cluster.queue.send("poison");
  supervise(cluster, 30_000, () => true);
  await cluster.kq.advance("16m");
  expect(await textsIn(cluster.client, "q.dead")).toEqual(["poison"]);
});

test("after a crash loop has been fixed, its jobs wait for at most a minute", async () => {
  const cluster = await startJobCluster();
  const { kq, queue } = cluster;
  await queue.sendBatch(Array.from({ length: 10 }, (_, at) => `job ${at}`));
  let isFixed = false;
  const worker = supervise(cluster, 10_000, () => !isFixed);
  await kq.advance("8m");
  isFixed = true;
  // The lease of the last crash, the longest delay, and the job itself.
  await kq.advance(10_000 + 60_000 + 6_000);
  expect(worker.finished.size).toBe(10);
});
