/** Tests that a job uses its attempts only for its own failures, and not for those of its neighbours or its worker. */
import { describe, expect, test } from "vitest";
import { startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { QUEUE_KINDS, sleep, startKindOfQueue } from "../../test/queue-kinds.ts";
import { startProcess } from "../../test/worker-process.ts";
import type { MessageContext } from "../api/queue-handle-types.ts";
import type { Message } from "../api/types.ts";
import { noop } from "../async/noop.ts";
import { createClient } from "../client.ts";
import { createTestCluster } from "../testing/index.ts";
import { batchHandler } from "./batches/batch-handler.ts";

function aborted({ signal }: MessageContext): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener("abort", resolve));
}

describe.each(QUEUE_KINDS)("in a %s queue", (kind) => {
  /** Runs 30 jobs under a supervisor, of which one kills its process, and returns the dead letters. */
  async function runWithPoison(attempts: number, concurrency: number, isBatch = false) {
    const { kq, client, queue } = await startKindOfQueue(kind, attempts);
    const bodies = Array.from({ length: 30 }, (_, at) => (at === 12 ? "poison" : `${at}`));
    await queue.sendBatch(bodies.map((body) => ({ body, key: body, groupId: body })));
    const start = (): void => {
      const { client: own, kill } = startProcess(kq);
      const run = async ({ text }: Message): Promise<void> => {
        await sleep(kq, text === "poison" ? 50 : 100);
        if (text !== "poison") return;
        start();
        await kill();
      };
      const inBatches = batchHandler((all) => Promise.all(all.map(run)), {
        maxMessages: 5,
        maxWaitMs: 0,
      });
      own
        .queue(queue.name)
        .work(isBatch ? inBatches : run, { concurrency, prefetch: 20, onError: noop });
    };
    start();
    await kq.advance("3m");
    expect(await textsIn(client, queue.name)).toEqual([]);
    return textsIn(client, queue.name.replace("jobs", "dead"));
  }

  test("a killed worker makes no dead letters of the only attempts that it had prefetched", async () => {
    expect(await runWithPoison(1, 1)).toEqual(["poison"]);
  });

  test.each([false, true])(
    "a job that kills its process makes no dead letters of the jobs beside it (batches: %s)",
    async (isBatch) => {
      expect(await runWithPoison(3, 30, isBatch)).toEqual(["poison"]);
    },
  );
});

test("a job that kills its process during its validation uses its last attempt", async () => {
  const { kq, client, queue, deadLetters } = await startKindOfQueue("standard", 3);
  await queue.sendBatch([{ data: "healthy" }, { data: "poison" }]);
  const handled: unknown[] = [];
  const start = (): void => {
    const { client: own, kill } = startProcess(kq);
    const validate = (value: unknown) => {
      if (value !== "poison") return { value: "validated" };
      start();
      return kill();
    };
    const schema = { "~standard": { version: 1, vendor: "test", validate } } as const;
    own
      .queue(queue.name, { schema })
      .work(({ data }) => void handled.push(data), { onError: noop });
  };
  start();
  await kq.advance("3m");
  expect(await textsIn(client, queue.name)).toEqual([]);
  expect([handled, await deadLetters()]).toEqual([["validated"], 1]);
});

test("a worker that is cut off from a healthy cluster uses the attempt of its running job", async () => {
  const { kq, queue } = await startJobCluster({ attempts: 5, visibilityTimeoutMs: 5_000 });
  const { client, state, cutOff } = startProcess(kq);
  const attempts: number[] = [];
  await queue.send("job");
  client.queue("q").work(
    async ({ attempt }, context) => {
      if (attempts.push(attempt) > 1) return;
      cutOff();
      await aborted(context);
      throw context.signal.reason;
    },
    { onError: noop },
  );
  await kq.advance("10s");
  state.isCutOff = false;
  await kq.advance("20s");
  expect(attempts).toEqual([1, 2]);
});

test("a handler that blocks beyond the lease of its last attempt is reported", async () => {
  const cluster = createTestCluster({ time: "manual" });
  const client = createClient(cluster);
  await client.createQueue("jobs", { attributes: { attempts: 1 } });
  await client.queue("jobs").send("job");
  const errors: unknown[] = [];
  client.queue("jobs").work(() => cluster.jump(60_000), { onError: (error) => errors.push(error) });
  await cluster.advance(1_000);
  expect(errors).toContainEqual(expect.objectContaining({ code: "RECEIPT_STALE" }));
  await client.close();
});

describe.each(["stop", "handlerTimeoutMs"] as const)("a handler that %s has aborted", (cause) => {
  test.each<[string, string[], (message: Message, context: MessageContext) => unknown]>([
    ["is repeated if it has read its signal and returns", ["job"], (_, context) => context.signal],
    ["is done if it returns without having read its signal", [], noop],
    ["is done if it calls ack", [], (message, { signal }) => signal.aborted && message.ack()],
  ])("%s", async (_, left, finish) => {
    const { kq, client, queue } = await startJobCluster({ attempts: 5 });
    await queue.send("job");
    const worker = queue.work(
      async (message, context) => {
        await sleep(kq, 9_300);
        await finish(message, context);
      },
      { onError: noop, ...(cause === "stop" ? { stopTimeoutMs: 10_000 } : { [cause]: 9_000 }) },
    );
    await kq.until(() => worker.stats().running === 1);
    void worker.stop();
    await kq.advance("11s");
    expect(await textsIn(client, "q")).toEqual(left);
  });
});
