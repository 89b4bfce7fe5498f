/** Tests what the history says about jobs that were cancelled while they ran, postponed, interrupted or redriven. */
import { hostname } from "node:os";
import { expect, test } from "vitest";
import { type JobCluster, startJobCluster } from "../../test/job-cluster.ts";
import { QUEUE_KINDS, startKindOfQueue } from "../../test/queue-kinds.ts";
import { type MessageContext, Postpone } from "../index.ts";

const HISTORY = { historyMs: 3_600_000 };
const WORKER = `${hostname()}:${process.pid}`;
const QUIET = { onError: () => undefined };

/** A handler that runs until its signal is aborted. */
function untilAborted(_: unknown, { signal }: Pick<MessageContext, "signal">): Promise<never> {
  return new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
}

function untilGone({ kq, client, queue }: JobCluster, id: string): Promise<void> {
  return kq.until(async () => (await client.explainMessage(queue.name, id)).reason === "gone");
}

test.for(QUEUE_KINDS)(
  "a running job of a %s queue is recorded as cancelled during its attempt",
  async (kind) => {
    const cluster = await startKindOfQueue(kind, 1);
    const { kq, client, queue } = cluster;
    await client.setQueueAttributes(queue.name, HISTORY);
    const id = await cluster.send("job");
    const worker = queue.work(untilAborted, QUIET);
    await kq.advance(2_000);
    await queue.cancel(id, { running: true });
    await untilGone(cluster, id);
    await worker.stop();
    const { text, record } = await client.explainMessage(queue.name, id);
    expect(text).toMatch(/^finished: it was cancelled .* ago, during attempt 1$/);
    expect(record).toMatchObject({
      attempts: 1,
      finished: { outcome: "cancelled", wasRunning: true, worker: WORKER },
    });
    expect(record?.finished?.runMs).toBeGreaterThan(1_000);
    expect(record?.job?.attempts).toEqual([]);
    expect(await cluster.deadLetters()).toBe(0);
  },
);

test("a job that is purged while it runs shows as cancelled, before and after its handler ends", async () => {
  const cluster = await startJobCluster({ limit: { inFlight: 2 }, ...HISTORY });
  const { kq, client, queue } = cluster;
  const { messageId } = await queue.send("job");
  const worker = queue.work(untilAborted, QUIET);
  await kq.advance(1_000);
  expect((await client.explainMessage("q", messageId)).heldBy?.isCancelled).toBeUndefined();
  await client.purgeQueue("q");
  expect((await client.peekMessages("q", { state: "in_flight" })).messages).toMatchObject([
    { heldBy: { isCancelled: true, worker: WORKER } },
  ]);
  expect((await client.explainMessage("q", messageId)).text).toMatch(
    /^cancelled, but still running for /,
  );
  await untilGone(cluster, messageId);
  await worker.stop();
  expect((await client.explainMessage("q", messageId)).text).toMatch(
    /was cancelled .* during attempt 1$/,
  );
});

test("a job that was postponed four times and expired has its runs in its record", async () => {
  const cluster = await startJobCluster(HISTORY);
  const { client, queue } = cluster;
  const { messageId } = await queue.send({ body: "job", ttlMs: 35_000 });
  const worker = queue.work(() => {
    throw new Postpone({ delayMs: 10_000 });
  });
  await untilGone(cluster, messageId);
  await worker.stop();
  expect(await client.explainMessage("q", messageId)).toMatchObject({
    text: expect.stringMatching(
      /expired .* without using an attempt; .* postponed this message 4 times$/,
    ),
    postponements: 4,
    record: {
      attempts: 0,
      finished: { postponements: 4, worker: WORKER, runMs: expect.any(Number) },
    },
  });
});

test("a job that a shutdown interrupted and a newer one replaced has its run in its record", async () => {
  const { kq, client, queue } = await startJobCluster(HISTORY);
  const { messageId } = await queue.send({ body: "old", slot: "s" });
  const worker = queue.work(untilAborted, QUIET);
  await kq.advance(1_000);
  const stopped = worker.stop();
  await kq.advance(60_000);
  await stopped;
  await queue.send({ body: "new", slot: "s" });
  expect(await client.explainMessage("q", messageId)).toMatchObject({
    text: expect.stringMatching(/or replaced .* without using an attempt; .* interrupted it once$/),
    record: { finished: { interruptions: 1, worker: WORKER } },
  });
});

test("a job whose retention period ends while it runs has expired during its attempt", async () => {
  const { kq, client, queue } = await startJobCluster({ retentionMs: 60_000, ...HISTORY });
  const { messageId } = await queue.send("job");
  await queue.receive({ visibilityTimeoutMs: 600_000 });
  await kq.advance(63_000);
  expect((await client.explainMessage("q", messageId)).text).toMatch(
    /expired .* during attempt 1$/,
  );
});

test.for(QUEUE_KINDS)(
  "a redriven job of a %s queue keeps its earlier attempts apart, with their worker",
  async (kind) => {
    const cluster = await startKindOfQueue(kind, 3);
    const { kq, client, queue } = cluster;
    await client.setQueueAttributes(queue.name, HISTORY);
    const id = await cluster.send("job");
    const explain = () => client.explainMessage(queue.name, id);
    const failing = queue.work(() => Promise.reject(new Error("broken")), QUIET);
    await kq.until(async () => (await cluster.deadLetters()) === 1);
    await failing.stop();
    await kq.killLeader();
    const failures = [1, 2, 3].map((number) => ({ number, worker: WORKER }));
    expect((await explain()).job?.attempts).toMatchObject(failures);
    expect((await explain()).text).not.toContain("redriven");

    await queue.redrive(id);
    await kq.advance(1_000);
    const earlier = failures.map((failure) => ({ isBeforeRedrive: true, ...failure }));
    expect((await explain()).job?.attempts).toMatchObject(earlier);
    await queue.tombstone(await queue.receive({ waitMs: 1_000 }));
    const { text, job } = await explain();
    expect(text).toMatch(/was acknowledged .* after 1 attempt since it was redriven$/);
    expect(job?.attempts).toMatchObject(earlier);
    const { messages } = await client.peekMessages(queue.name, { state: "finished" });
    const dead = messages.find(({ finished }) => finished?.outcome === "dead");
    expect(dead?.job?.attempts.map(({ isBeforeRedrive }) => isBeforeRedrive)).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
  },
);

test("without a history, the explanation of a cancelled message includes that possibility", async () => {
  const { client, queue } = await startJobCluster();
  const { messageId } = await queue.send("job");
  await queue.cancel(messageId);
  expect((await client.explainMessage("q", messageId)).text).toMatch(/^gone: .*cancelled/);
});
