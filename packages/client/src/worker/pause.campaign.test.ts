/** Tests pausing and resuming a worker. */
import { describe, expect, test } from "vitest";
import { QUEUE_KINDS, startKindOfQueue } from "../../test/queue-kinds.ts";
import { Postpone } from "../index.ts";

describe.each(QUEUE_KINDS)("a %s queue", (kind) => {
  test("a paused worker returns its messages without using their only attempt, and gets them when it resumes", async () => {
    const { kq, queue, send, deadLetters } = await startKindOfQueue(kind, 1);
    for (const text of ["a", "b", "c"]) await send(text);
    const runs: string[] = [];
    const worker = queue.work(
      ({ text, attempt }) => {
        if (runs.push(`${text}${attempt}`) > 1) return;
        worker.pause?.();
        throw new Postpone({ delayMs: 0 });
      },
      { concurrency: 1, prefetch: 5 },
    );
    await kq.advance("3h");
    expect(runs).toHaveLength(1);
    expect(worker.stats()).toMatchObject({ running: 0, waiting: 0, failed: 0 });
    worker.resume?.();
    await kq.until(() => runs.length === 4);
    expect(runs.slice(1).sort()).toEqual(["a1", "b1", "c1"]);
    expect(await deadLetters()).toBe(0);
  });
});

test("a worker that is paused during a long poll leaves new messages to other consumers", async () => {
  const { kq, queue, send } = await startKindOfQueue("standard", 1);
  const worker = queue.work(() => undefined);
  await kq.advance(100);
  worker.pause?.();
  await send("a");
  await kq.advance(100);
  expect(await queue.receive()).toMatchObject([{ text: "a", attempt: 1 }]);
});
