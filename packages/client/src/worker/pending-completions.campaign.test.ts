/** Tests what a worker does while the cluster has not confirmed the outputs of its finished jobs. */

import { expect, onTestFinished, test } from "vitest";
import { textsIn } from "../../test/job-cluster.ts";
import { createClient, KQueueyError, type WorkOptions } from "../index.ts";
import { createTestCluster } from "../testing/index.ts";

const BODIES = Array.from({ length: 20 }, (_, at) => `m${at}`);

/** Starts a worker whose completions fail with `code` until `recover` is called. */
async function startWorker(
  code: "UNAVAILABLE" | "LIMIT_REACHED",
  { name = "q", padding = 0, ...options }: WorkOptions & { name?: string; padding?: number },
) {
  let isFailing = true;
  const cluster = createTestCluster({
    time: "manual",
    intercept: ({ method }) =>
      isFailing && method === "complete" ? new KQueueyError(code, "not now") : "answer",
  });
  const client = createClient(cluster);
  await client.createQueue(name, { attributes: { visibilityTimeoutMs: 2_000 } });
  await client.createQueue("other");
  await client.queue(name).sendBatch(BODIES.map((body) => ({ body, groupId: "g" })));
  const started: string[] = [];
  const worker = client.queue(name).work(
    ({ text }, { send }) => {
      started.push(text);
      send("other", text.padEnd(padding));
    },
    { concurrency: 2, prefetch: 3, onError: () => {}, ...options },
  );
  const recover = (): Promise<void> => {
    isFailing = false;
    return cluster.advance(3_000);
  };
  onTestFinished(async () => void (await Promise.all([client.close(), recover()])));
  await cluster.advance(5_000);
  return { cluster, client, worker, started, recover };
}

test.for([0, 3])(
  "with a prefetch of %i, that many finished jobs free their slots",
  async (prefetch) => {
    const { client, worker, started, recover } = await startWorker("UNAVAILABLE", { prefetch });
    expect(started).toHaveLength(2 + prefetch);
    await recover();
    expect(started.toSorted()).toEqual(BODIES.toSorted());
    expect((await textsIn(client, "other")).toSorted()).toEqual(BODIES.toSorted());
    expect(worker.stats()).toMatchObject({ running: 0, completed: 20, lost: 0 });
  },
);

test("a finished job with large follow-up messages keeps its slot", async () => {
  const { started } = await startWorker("UNAVAILABLE", { padding: 70_000 });
  expect(started).toHaveLength(2);
});

test("a worker starts no more jobs while its finished jobs wait for room", async () => {
  const { cluster, client, started, recover } = await startWorker("LIMIT_REACHED", {
    prefetch: 100,
  });
  await client.queue("q").send("late");
  await cluster.advance(2_000);
  expect(started).not.toContain("late");
  await recover();
  expect(started.toSorted()).toEqual(["late", ...BODIES].toSorted());
});

test("the next message of a FIFO group waits for the completion of the previous one", async () => {
  const { started, recover } = await startWorker("UNAVAILABLE", { name: "q.fifo" });
  expect(started).toEqual(["m0"]);
  await recover();
  expect(started).toEqual(BODIES);
});

test("stop waits for the completions of jobs that have freed their slots", async () => {
  const { cluster, client, worker, recover } = await startWorker("UNAVAILABLE", {});
  const stored = worker.stop().then(() => textsIn(client, "other"));
  await cluster.advance(1_000);
  await recover();
  expect(await stored).toHaveLength(5);
});
