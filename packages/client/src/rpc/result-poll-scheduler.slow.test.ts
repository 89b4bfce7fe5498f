/** Tests that calls which wait for results delay neither workers nor each other. */
import { expect, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { noop } from "../async/noop.ts";

test("600 calls that wait for slow jobs delay neither a worker nor a call of a fast job", async () => {
  const { kq, client, queue } = await startJobCluster();
  const slow = Array.from({ length: 600 }, () => client.queue("other").call("slow"));
  await kq.advance(10);
  await queue.sendBatch(Array.from({ length: 100 }, String));
  const worker = queue.work(() => "fast", { concurrency: 1, prefetch: 0 });
  let result: unknown;
  void queue.call("x").then(({ data }) => {
    result = data;
  });
  await kq.until(() => worker.stats().completed === 101 && result === "fast", 200);

  client.queue("other").work(noop, { concurrency: 100 });
  expect(await Promise.all(slow)).toHaveLength(600);
});

test("aborted waits for results do not use up the calls of a connection", async () => {
  const { kq, queue } = await startJobCluster();
  const { messageId } = await queue.send({ body: "x", keepResultMs: 60_000 });
  const startedMs = kq.now().getTime();
  for (let round = 0; round < 4; round++) {
    const stop = new AbortController();
    const options = { waitMs: 20_000, signal: stop.signal };
    const waits = Array.from({ length: 260 }, () => queue.result(messageId, options).catch(noop));
    await kq.advance(1);
    stop.abort();
    await Promise.all(waits);
  }
  expect(await queue.receive()).toHaveLength(1);
  expect(kq.now().getTime() - startedMs).toBeLessThan(1_000);
});

test("waits without a permit end at their deadline, and when the client closes", async () => {
  const { kq, client, queue } = await startJobCluster();
  const { messageId } = await queue.send({ body: "x", keepResultMs: 60_000 });
  const long = Promise.allSettled(
    Array.from({ length: 300 }, () => queue.result(messageId, { waitMs: 20_000 })),
  );
  const short = Promise.allSettled([
    queue.result(messageId, { waitMs: 100 }),
    queue.result(messageId, { waitMs: 20_000, timeoutMs: 100 }),
  ]);
  await kq.advance(110);
  expect(await short).toMatchObject([
    { value: { status: "waiting" } },
    { reason: { code: "DEADLINE_EXCEEDED" } },
  ]);
  await client.close();
  expect((await long).at(-1)).toMatchObject({ reason: { code: "CANCELLED" } });
});
