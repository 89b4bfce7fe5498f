/** Tests the cancellation of a message that a worker holds. */
import { expect, test } from "vitest";
import { startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { QUEUE_KINDS, sleep, startKindOfQueue } from "../../test/queue-kinds.ts";
import { DeadLetter, type MessageContext, Postpone } from "../index.ts";

const RUNNING = { running: true };

function aborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener("abort", resolve));
}

test.each(QUEUE_KINDS)(
  "in a %s queue, the next job of a group waits until the cancelled handler has ended",
  async (kind) => {
    const { kq, client, queue, send, deadLetters } = await startKindOfQueue(kind, 1);
    if (kind !== "FIFO")
      await client.setQueueAttributes(queue.name, { groupLimit: { inFlight: 1 } });
    const id = await send("first");
    await send("second");
    const events: unknown[] = [];
    queue.work(
      async ({ text }, { signal }) => {
        if (events.push(text) > 1) return;
        await aborted(signal);
        await sleep(kq, 2_500);
        events.push("ended");
        throw signal.reason;
      },
      { visibilityTimeoutMs: 2_000, onError: (error) => events.push(error) },
    );
    await kq.until(() => events.length === 1);
    expect([await queue.cancel(id), await queue.cancel(id, RUNNING)]).toEqual([
      "in_flight",
      "cancelled",
    ]);
    await kq.advance(6_500);
    expect(events).toEqual(["first", "ended", "second"]);
    expect([(await queue.result(id)).status, await deadLetters()]).toEqual(["cancelled", 0]);
  },
);

test.each<[string, (context: MessageContext) => unknown]>([
  ["returns", () => undefined],
  ["sends a follow-up message", ({ send }) => send("other", "next")],
  ["postpones the job", () => Promise.reject(new Postpone({ delayMs: 1 }))],
  ["rejects the job", () => Promise.reject(new DeadLetter("no"))],
])(
  "a job with a long lease ends as cancelled within seconds if its handler then %s",
  async (_what, end) => {
    const { kq, client, queue, send, deadLetters } = await startKindOfQueue("standard", 3);
    const id = await send("a");
    const worker = queue.work((_, context) => aborted(context.signal).then(() => end(context)), {
      visibilityTimeoutMs: 43_200_000,
    });
    await kq.until(() => worker.stats().running === 1);
    await queue.cancel(id, RUNNING);
    await kq.advance(6_500);
    expect((await queue.result(id)).status).toBe("cancelled");
    expect([await textsIn(client, "other"), await deadLetters()]).toEqual([[], 0]);
  },
);

test("cancelling a slot ends both of its messages, and a dead worker holds the slot until its lease expires", async () => {
  const { kq, client, queue } = await startJobCluster();
  await queue.send({ body: "running", slot: "s" });
  const held = await queue.receive();
  await queue.send({ body: "waiting", slot: "s" });
  expect(await queue.cancel({ slot: "s" }, RUNNING)).toBe("cancelled");
  expect(await textsIn(client, "q")).toEqual(["running"]);
  expect(await queue.extend(held, 1_000)).toEqual([{ outcome: "effective", isCancelled: true }]);
  await queue.send({ body: "later", slot: "s" });
  expect(await queue.receive()).toEqual([]);
  await kq.advance(1_100);
  expect(await queue.receive({ maxMessages: 3 })).toMatchObject([{ text: "later" }]);
});
