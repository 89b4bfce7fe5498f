/** Tests that the deprecated public names keep working and mean the same as their replacements. */
import { expect, expectTypeOf, onTestFinished, test } from "vitest";
import type {
  ListQueueFiguresOptions,
  ListQueueStatsOptions,
  PeekState,
  QueueFigureSort,
  QueueFigures,
  QueueFiguresPage,
  QueueStats,
  QueueStatsPage,
  QueueStatsSort,
} from "./index.ts";
import { startTestCluster, type TestFaults } from "./testing/index.ts";

async function start(faults?: TestFaults) {
  const kq = await startTestCluster({ now: new Date("2026-01-01"), ...(faults && { faults }) });
  onTestFinished(() => kq.stop());
  const client = kq.client();
  await client.createQueue("jobs");
  return { kq, client, jobs: client.queue("jobs") };
}

test("listQueueFigures returns the same page as listQueueStats", async () => {
  const { client, jobs } = await start();
  await jobs.sendBatch(["a", "b"]);
  const page = await client.listQueueStats({ search: "job" });
  expect(page.queues).toMatchObject([{ name: "jobs", available: 2 }, { name: "jobs.dead" }]);
  expect(await client.listQueueFigures({ search: "job" })).toEqual(page);
});

test("the Figures types equal the Stats types", () => {
  expectTypeOf<ListQueueFiguresOptions>().toEqualTypeOf<ListQueueStatsOptions>();
  expectTypeOf<QueueFigures>().toEqualTypeOf<QueueStats>();
  expectTypeOf<QueueFiguresPage>().toEqualTypeOf<QueueStatsPage>();
  expectTypeOf<QueueFigureSort>().toEqualTypeOf<QueueStatsSort>();
});

test("a peeked message has its last error as both lastError and lastFailure", async () => {
  const { kq, client, jobs } = await start();
  await jobs.send("x");
  const worker = jobs.work(() => Promise.reject(new Error("no stock")), { onError: () => {} });
  await kq.until(() => worker.stats().failed === 1);
  await worker.stop();
  const { messages } = await client.peekMessages("jobs", { state: "all" });
  expect(messages).toMatchObject([
    { lastError: "Error: no stock", lastFailure: "Error: no stock" },
  ]);
});

test("the deprecated lostAnswers injects the same faults as lostResponses, and is ignored if both are set", async () => {
  const historyWith = async (rates: Omit<TestFaults, "seed">): Promise<readonly string[]> => {
    const { kq, jobs } = await start({ seed: 1, lateFrames: 0, deadLeaders: 0, ...rates });
    for (let i = 0; i < 30; i++) await jobs.send(`${i}`);
    return [...kq.history];
  };
  const history = await historyWith({ lostResponses: 4 });
  expect(history.length).toBeGreaterThan(5);
  expect(await historyWith({ lostAnswers: 4 })).toEqual(history);
  expect(await historyWith({ lostAnswers: 4, lostResponses: 0 })).toEqual([]);
});

test("the deprecated names for attempts, states and a redrive give the same results", async () => {
  const { kq, client, jobs } = await start();
  await client.setQueueAttributes("jobs", { attempts: 2 });
  const { messageId } = await jobs.send("x");
  const peek = async (state: PeekState) => (await client.peekMessages("jobs", { state })).messages;
  expect(await peek("available")).toMatchObject([{ id: messageId }]);
  expect(await peek("ready")).toEqual(await peek("available"));
  const seen: unknown[] = [];
  const worker = jobs.work(
    ({ attempt, receiveCount }, context) => {
      seen.push(context.attempt, attempt, receiveCount);
      throw new Error("no stock");
    },
    { onError: () => {} },
  );
  await kq.until(async () => (await peek("dead")).length === 1);
  await worker.stop();
  expect(seen).toEqual([1, 1, 1, 2, 2, 2]);
  expect(await peek("dead_letters")).toMatchObject([{ attempts: 2, receiveCount: 2 }]);
  expect(await jobs.retry(messageId)).toBe("retried");
});
