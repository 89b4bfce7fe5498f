/** Tests jobs that are unique until they end, and results that are selected by their slot. */
import { describe, expect, test } from "vitest";
import { POSITIVE, startJobCluster, textsIn } from "../../test/job-cluster.ts";

const SLOT = { slot: "s" };
const JOB = { body: "job", replace: false, ...SLOT };
const KEPT = { keepResultMs: 60_000, ...JOB };

test("a send is a duplicate while its slot's job waits, runs or retries, and is stored after that job", async () => {
  const { kq, queue } = await startJobCluster();
  const duplicate = { ...(await queue.send(JOB)), duplicate: true };
  expect(await queue.send(JOB)).toEqual(duplicate);
  const running = await queue.receive();
  expect(await queue.send(JOB)).toEqual(duplicate);
  await queue.release(running, { delayMs: 5_000 });
  expect(await queue.send(JOB)).toEqual(duplicate);
  expect(await queue.receive({ waitMs: 0 })).toEqual([]);
  await kq.advance("6s");
  const [retried] = await queue.receive();
  expect(retried?.attempt).toBe(2);
  await retried?.ack();
  expect(await queue.send(JOB)).not.toHaveProperty("duplicate");
});

test.each([1, 3])(
  "a batch to %i partitions keeps the first message of each slot",
  async (partitions) => {
    const { client } = await startJobCluster({ partitions });
    const queue = client.queue("q", { schema: POSITIVE });
    const jobs = [1, 2, 3, 4].map((data) => ({ data, slot: `s${data % 2}`, replace: false }));
    expect(await queue.sendBatch(jobs)).toMatchObject({ sent: 4, duplicates: 2 });
    expect((await textsIn(client, "q")).sort()).toEqual(["1", "2"]);
  },
);

test("a duplicate succeeds in an automatic batch that a full queue refuses", async () => {
  const { queue } = await startJobCluster({ maxMessages: 1 });
  await queue.send(JOB);
  const full = { reason: { code: "QUEUE_FULL" } };
  const outcomes = await Promise.allSettled(["a", "b", JOB].map((each) => queue.send(each)));
  expect(outcomes).toMatchObject([full, full, { value: { duplicate: true } }]);
});

test("concurrent calls share one run, and the slot then selects its result", async () => {
  const { kq, queue } = await startJobCluster({ partitions: 2 });
  const calls = Promise.all([queue, queue, kq.client().queue("q")].map((each) => each.call(JOB)));
  await kq.advance("1s");
  let runs = 0;
  queue.work(() => ++runs);
  const results = await calls;
  const result = await queue.result(SLOT);
  expect(result).toMatchObject({ status: "done", data: 1 });
  expect(results).toEqual([result, result, result]);
  expect(await queue.call(JOB)).toMatchObject({ data: 2 });
  expect(await queue.result(SLOT)).toMatchObject({ data: 2 });
});

test.each([
  ["the limit is 65536", "x".repeat(100_000)],
  ["JSON", 1n],
])(
  "a call that joins a job whose result cannot be stored names the cause: %s",
  async (cause, value) => {
    const { kq, queue } = await startJobCluster();
    await queue.send(JOB);
    const ends: ((result: unknown) => void)[] = [];
    const worker = queue.work(() => new Promise<unknown>((resolve) => ends.push(resolve)));
    await kq.until(() => ends.length === 1);
    const called = queue.call(JOB).catch((error: unknown) => error);
    await kq.advance(100);
    ends[0]?.(value);
    await kq.until(() => worker.stats().completed === 1);
    const named = expect.stringContaining(cause);
    expect(await called).toMatchObject({ code: "RESULT_EXPIRED", message: named });
    expect(await queue.result(SLOT)).toMatchObject({
      status: "done",
      body: new Uint8Array(),
      lastError: named,
    });
  },
);

test("a duplicate keeps the delay and the time to live of the first send", async () => {
  const { kq, queue } = await startJobCluster();
  await queue.send({ delayMs: 2_000, ttlMs: 3_000, ...JOB });
  const called = queue.call({ ttlMs: 60_000, ...JOB }).catch((error: unknown) => error);
  await kq.advance("1s");
  expect(await queue.receive({ waitMs: 0 })).toEqual([]);
  await kq.advance("6s");
  expect(await called).toMatchObject({
    code: "JOB_FAILED",
    message: expect.stringContaining("ttlMs"),
  });
});

test("a job can send its own successor, and a wait for its slot ends with the first job", async () => {
  const { kq, client, queue } = await startJobCluster();
  const { messageId } = await queue.send(KEPT);
  const result = queue.result(SLOT, { waitMs: 60_000 });
  await kq.advance("1s");
  const [running = ""] = await queue.receive();
  const send = ["next", "duplicate"].map((body) => ({ queue: "q", message: { ...KEPT, body } }));
  await queue.complete(running, { result: 7, send });
  expect(await result).toMatchObject({ messageId, data: 7 });
  expect(await textsIn(client, "q")).toEqual(["next"]);
});

test("the result of an unused slot is unknown, and an invalid slot is refused", async () => {
  const { queue } = await startJobCluster();
  expect(await queue.result(SLOT, { waitMs: 60_000 })).toMatchObject({
    messageId: "",
    status: "unknown",
  });
  await expect(queue.result({ slot: "" })).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
});

test("a schedule keeps the option, and sends nothing to an occupied slot", async () => {
  const { kq, client, queue } = await startJobCluster();
  await queue.send({ body: "first", ...SLOT });
  await queue.putSchedule("often", { everyMs: 60_000, message: JOB });
  expect(await queue.getSchedule("often")).toMatchObject({ message: JOB });
  await expect(queue.runSchedule("often")).rejects.toThrow("occupied");
  await kq.advance("61s");
  expect(await textsIn(client, "q")).toEqual(["first"]);
  await queue.cancel(SLOT);
  await kq.advance("61s");
  expect(await textsIn(client, "q")).toEqual(["job"]);
});

test("topics and FIFO queues refuse a unique job", async () => {
  const { client } = await startJobCluster();
  await client.topic("t").subscribe("q");
  await expect(client.topic("t").publish(JOB)).rejects.toThrow(/slot/i);
  await expect(client.queue("q.fifo").send({ groupId: "g", ...JOB })).rejects.toThrow("slot");
});

describe.each([1, 3])("with %i partitions", (partitions) => {
  test("a batch key repeats the ids of unique jobs and their duplicates after the jobs have ended", async () => {
    const { kq, client, queue } = await startJobCluster({ partitions });
    const { messageId } = await queue.send(JOB);
    const jobs = ["s", "t", "t"].map((slot) => ({ ...JOB, slot }));
    const options = { batchKey: { id: "batch", createdAt: new Date() }, ids: true } as const;
    const sendBatch = async () =>
      (await queue.sendBatch(jobs, options)).ids?.map((each) => each?.messageId);
    const ids = await sendBatch();
    expect(ids).toEqual([messageId, expect.any(String), ids?.[1]]);
    const worker = queue.work(() => {});
    await kq.until(() => worker.stats().completed === 2);
    await worker.stop();
    expect(await sendBatch()).toEqual(ids);
    expect(await textsIn(client, "q")).toEqual([]);
  });

  test("a purge fails every call that shares a job", async () => {
    const { kq, client, queue } = await startJobCluster({ partitions });
    const calls = Promise.allSettled([queue.call(JOB), queue.call(JOB)]);
    await kq.advance("1s");
    await client.purgeQueue("q");
    await kq.advance("1s");
    const failed = { reason: { code: "JOB_FAILED" } };
    expect(await calls).toMatchObject([failed, failed]);
  });

  test("a call that joins a running job without a result does not report it as failed", async () => {
    const { kq, queue } = await startJobCluster({ partitions });
    await queue.send({ body: "ordinary", ...SLOT });
    const [running] = await queue.receive();
    const calls = Promise.allSettled([queue.call(JOB, { timeoutMs: 60_000 })]);
    await kq.advance("1s");
    await running?.ack();
    await kq.advance("21s");
    expect(await calls).toMatchObject([{ reason: { code: "RESULT_EXPIRED" } }]);
  });

  test("a wait for a slot follows a replacement, and ends with its cancellation", async () => {
    const { kq, queue } = await startJobCluster({ partitions });
    await queue.send(KEPT);
    const result = queue.result(SLOT, { waitMs: 60_000 });
    await kq.advance("1s");
    const { messageId } = await queue.send({ ...KEPT, replace: true });
    await kq.advance("1s");
    await queue.cancel(SLOT);
    expect(await result).toMatchObject({ messageId, status: "cancelled" });
  });

  test.each(["expires", "is not kept", "is purged"])(
    "a slot does not return to an older result if the newer one %s",
    async (fate) => {
      const { kq, client, queue } = await startJobCluster({ partitions });
      const { messageId } = await queue.send(KEPT);
      for (const each of await queue.receive()) await each.ack();
      await queue.send(fate === "expires" ? { keepResultMs: 1_000, ...JOB } : JOB);
      if (fate === "is purged") await client.purgeQueue("q");
      else for (const each of await queue.receive()) await each.ack();
      await kq.advance("3s");
      expect(await queue.result(SLOT)).toMatchObject({ status: "unknown" });
      expect(await queue.result(messageId)).toMatchObject({ status: "done" });
    },
  );
});
