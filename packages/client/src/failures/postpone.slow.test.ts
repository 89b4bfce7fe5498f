/** Tests the deliveries that do not count as attempts, and the notice of the last attempt. */
import { describe, expect, test } from "vitest";
import { QUEUE_KINDS, sleep, startKindOfQueue } from "../../test/queue-kinds.ts";
import { Postpone } from "../index.ts";

describe.each(QUEUE_KINDS)("a %s queue", (kind) => {
  test("a postponed message returns after its delay, and only failures use its attempts", async () => {
    const { kq, queue, send, deadLetters } = await startKindOfQueue(kind, 2);
    await send("a");
    const runs: string[] = [];
    const errors: unknown[] = [];
    const worker = queue.work(
      ({ attempt, isLastAttempt, lastError }) => {
        runs.push(`${attempt} ${isLastAttempt} ${lastError}`);
        throw runs.length % 2 === 1 ? new Postpone({ delayMs: 1_000 }) : new Error("no");
      },
      { retryDelayMs: () => 0, errorText: () => "no", onError: (error) => errors.push(error) },
    );
    await kq.advance(900);
    expect(runs).toHaveLength(1);
    await kq.advance(2_000);
    expect(runs).toEqual(["1 false undefined", "1 false undefined", "2 true no", "2 true no"]);
    expect([errors.length, worker.stats().failed, await deadLetters()]).toEqual([2, 2, 1]);
  });

  test("the explanation of a message counts its postponements", async () => {
    const { kq, client, queue, send } = await startKindOfQueue(kind, 1);
    await send("a");
    let messageId = "";
    queue.work(({ id }) => {
      messageId = id;
      throw new Postpone({ delayMs: 1_000 });
    });
    await kq.advance(1_800);
    const explanation = await client.explainMessage(queue.name, messageId);
    expect(explanation).toMatchObject({ reason: "delayed", attempts: 0, postponements: 2 });
    expect(explanation.text).toMatch(/postponed this message 2 times since it was sent \d s ago$/);
  });

  test("a postponement with a hold suspends the group, also on the only attempt", async () => {
    const { kq, queue, send } = await startKindOfQueue(kind, 1);
    const runs: string[] = [];
    queue.work(({ text }) => {
      if (runs.push(text) === 1) throw new Postpone({ holdGroupMs: 2_000 });
    });
    await send("a");
    await kq.advance(300);
    await send("b");
    await kq.advance(1_000);
    expect(runs).toEqual(["a"]);
    await kq.advance(1_500);
    expect(runs.toSorted()).toEqual(["a", "a", "b"]);
  });

  test.each([
    ["frees the job that has postponed itself with the hold", undefined, 2],
    ["leaves a longer delay in force", 7_200_000, 1],
  ])("a resume of the group %s", async (_, delayMs, expectedRuns) => {
    const { kq, client, queue, send } = await startKindOfQueue(kind, 1);
    let runs = 0;
    queue.work(() => {
      if (++runs === 1) throw new Postpone({ delayMs, holdGroupMs: 3_600_000 });
    });
    await send("a");
    await kq.advance(1_000);
    expect(runs).toBe(1);
    await client.resumeGroup(queue.name, "g");
    await kq.advance(1_000);
    expect(runs).toBe(expectedRuns);
  });
});

test.each([
  ["throws its own error after the abort", 920],
  ["ignores its signal", 60_000],
])("a shutdown does not dead-letter the message of a handler that %s", async (_what, ms) => {
  const { kq, queue, send, deadLetters } = await startKindOfQueue("standard", 1);
  await send("a");
  const worker = queue.work(
    async () => {
      void worker.stop();
      await sleep(kq, ms);
      throw new Error("the query was interrupted");
    },
    { stopTimeoutMs: 1_000, visibilityTimeoutMs: 2_000 },
  );
  await kq.advance(4_000);
  expect(await deadLetters()).toBe(0);
  expect(await queue.receive()).toMatchObject([{ attempt: 1, isLastAttempt: true }]);
});

test("a postponement needs a time, and cannot also be a failure", async () => {
  expect(() => new Postpone({})).toThrow(/delayMs/);
  const { queue, send } = await startKindOfQueue("standard", 1);
  await send("a");
  const outcomes = await queue.release(await queue.receive(), { postpone: true, error: "no" });
  expect(outcomes).toMatchObject([{ error: { code: "INVALID_ARGUMENT" } }]);
});

test("a new worker prefetches nothing beside a last attempt, which may crash its process", async () => {
  const { kq, queue, send } = await startKindOfQueue("standard", 2);
  await send("poison");
  await queue.release(await queue.receive());
  const worker = queue.work(() => sleep(kq, 500), { concurrency: 1, prefetch: 9 });
  await kq.advance(10);
  await send("neighbour");
  await kq.advance(10);
  // The poison message had the first two fencing tokens, so any delivery to the worker would have taken the third.
  const [neighbour] = await queue.receive();
  expect([worker.stats().running, Number(neighbour?.fencingToken)]).toEqual([1, 3]);
});

test("a last attempt that arrives while the handlers are busy is received only once", async () => {
  const { kq, queue, send } = await startKindOfQueue("standard", 2);
  await send("retried");
  await queue.release(await queue.receive(), { delayMs: 100 });
  await send("first");
  const tokens: number[] = [];
  const handler = (message: { readonly fencingToken: unknown }): Promise<void> => {
    tokens.push(Number(message.fencingToken));
    return sleep(kq, 300);
  };
  queue.work(handler, { concurrency: 1, prefetch: 9 });
  await kq.advance(1_000);
  expect(tokens).toEqual([2, 3]);
});
