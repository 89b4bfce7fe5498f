/** Tests that the repeat of a failed batch is a new delivery, which obeys all rules of its queue. */
import { describe, expect, test } from "vitest";
import { startJobCluster } from "../../../test/job-cluster.ts";
import { sleep } from "../../../test/queue-kinds.ts";
import {
  type BatchHandler,
  batchHandler,
  type NewQueueAttributes,
  RetryLater,
} from "../../index.ts";

const RATE = { count: 1, perMs: 3_600_000, burst: 6 };

function failIfSeveral({ length }: readonly unknown[]): void {
  if (length > 1) throw new Error("too many");
}

describe.each(["jobs", "jobs.fifo"])("the repeats of a failed batch on the queue %s", (name) => {
  /** Sends the jobs 0, 1 and so on. The queue allows one attempt, so a counted attempt is a dead letter. */
  async function start(count: number, attributes: NewQueueAttributes = {}, ttlMs?: number) {
    const { kq, client } = await startJobCluster();
    await client.createQueue(name, { attributes: { attempts: 1, ...attributes } });
    const queue = client.queue<{ n: number }>(name);
    const sent = await Promise.all(
      Array.from({ length: count }, (_, n) =>
        queue.send({ data: { n }, key: `${n}`, groupId: "g", ttlMs }),
      ),
    );
    const calls: string[] = [];
    const errors: unknown[] = [];
    const work = (handler: BatchHandler<{ n: number }>, maxWaitMs = 0) =>
      queue.work(
        batchHandler(
          (messages, batch) => {
            calls.push(messages.map(({ data }) => data.n).join(""));
            return handler(messages, batch);
          },
          { maxMessages: count, maxWaitMs },
        ),
        { concurrency: 1, onError: (error) => errors.push(error) },
      );
    return { kq, client, queue, sent, calls, errors, work };
  }

  test("get the messages as they were sent, after the failed call was aborted, and without maxWaitMs", async () => {
    const { kq, calls, work } = await start(3);
    const failed: AbortSignal[] = [];
    work((messages, { signal }) => {
      if (failed.some(({ aborted }) => !aborted)) calls.push("overlap");
      if (messages.length > 1) failed.push(signal);
      for (const { data } of messages) data.n += 100;
      failIfSeveral(messages);
    }, 60_000);
    await kq.advance(500);
    expect(calls).toEqual(["012", "01", "0", "1", "2"]);
  });

  test.each([{ limit: { rate: RATE } }, { groupLimit: { rate: RATE } }])(
    "take tokens under %j",
    async (attributes) => {
      const { kq, calls, work } = await start(4, attributes);
      work(failIfSeveral);
      await kq.advance(2_000);
      expect(calls).toEqual(["0123", "01"]);
    },
  );

  test("wait while the queue is paused, and omit a cancelled job", async () => {
    const { kq, client, queue, sent, calls, work } = await start(2);
    work(async (messages) => {
      await queue.cancel(sent[0]?.messageId ?? "", { running: true });
      await client.pauseQueue(name);
      failIfSeveral(messages);
    });
    await kq.advance(1_000);
    expect(calls).toEqual(["01"]);
    await client.resumeQueue(name);
    await kq.advance(1_000);
    expect(calls).toEqual(["01", "1"]);
  });

  test("do not start after the time to live", async () => {
    const { kq, calls, work } = await start(2, {}, 1_000);
    work((messages) => sleep(kq, 1_200).then(() => failIfSeveral(messages)));
    await kq.advance(2_000);
    expect(calls).toEqual(["01"]);
  });

  test("wait for the delay of RetryLater, whose attempt and hold apply only to a job that fails alone", async () => {
    const { kq, calls, work } = await start(2);
    const worker = work((messages) => {
      if (messages.some(({ data }) => data.n === 0))
        throw new RetryLater("busy", { delayMs: 1_000, holdGroupMs: 2_000 });
    });
    await kq.advance(900);
    expect(calls).toEqual(["01"]);
    await kq.advance(1_900);
    expect(calls).toEqual(["01", "0"]);
    await kq.advance(1_000);
    expect(worker.stats()).toMatchObject({ completed: 1, failed: 1 });
  });

  test("need fewer than two calls per job if each call is made by a new worker", async () => {
    const { kq, calls, errors, work } = await start(7);
    let completed = 0;
    while (completed < 7 && calls.length < 14) {
      const before = calls.length;
      const worker = work((messages) => {
        worker.pause();
        failIfSeveral(messages);
      });
      await kq.until(() => calls.length > before);
      await worker.stop();
      completed += worker.stats().completed;
    }
    expect([completed, calls.length, errors.length]).toEqual([7, 13, 6]);
  });

  test("omit a job that the handler has deleted by its receipt handle", async () => {
    const { kq, queue, calls, work } = await start(3);
    work(async (messages) => {
      if (messages.length < 3) return;
      await queue.tombstone([messages[0]?.receiptHandle ?? ""]);
      failIfSeveral(messages);
    });
    await kq.advance(500);
    expect(calls).toEqual(["012", "1", "2"]);
  });

  test("do not keep the error from being reported during a long delay", async () => {
    const { kq, errors, work } = await start(2);
    work(() => Promise.reject(new RetryLater("busy", { delayMs: 3_600_000 })));
    await kq.advance("11s");
    expect(errors).toMatchObject([{ message: "busy" }]);
  });
});
