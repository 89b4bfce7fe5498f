/** Tests calls and the results of messages on the test cluster's virtual clock. */

import { expect, test } from "vitest";
import { startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { DeadLetter } from "../index.ts";

const DEAD_LETTER = { deadLetter: { queue: "other", maximumReceives: 5 } };
const ignore = (): void => {};

test("call rejects with JOB_FAILED and the reason if the message is dead-lettered", async () => {
  const { queue } = await startJobCluster(DEAD_LETTER);
  queue.work(() => Promise.reject(new DeadLetter("no such image")), { onError: ignore });
  await expect(queue.call("a")).rejects.toMatchObject({
    code: "JOB_FAILED",
    details: { status: "dead", lastError: "no such image" },
  });
});

test("call without a worker ends at the default timeout and names the message, which stays", async () => {
  const { kq, queue } = await startJobCluster();
  let failure: unknown;
  void queue.call("a").catch((error: unknown) => (failure = error));
  await kq.advance("29s");
  expect(failure).toBeUndefined();
  await kq.advance("2s");
  const [message] = await queue.receive();
  expect(failure).toMatchObject({
    code: "DEADLINE_EXCEEDED",
    message: expect.stringContaining("ttlMs"),
    details: { messageId: message?.id },
  });
});

test("a wait for a result outlasts several long polls and a failover", async () => {
  const { kq, queue } = await startJobCluster({}, { nodes: 3 });
  queue.work(() => new Uint8Array([255, 0]));
  const called = queue.call({ body: "a", delayMs: 45_000 }, { timeoutMs: 120_000 });
  await kq.advance("5s");
  await kq.killLeader();
  await kq.advance("50s");
  const { status, data, text, body } = await called;
  expect([status, data, text, [...body]]).toEqual(["done", undefined, undefined, [255, 0]]);
});

test("more calls than long-poll permits do not starve the worker of the same client", async () => {
  const { kq, queue } = await startJobCluster();
  let total = 0;
  const calls = Array.from({ length: 600 }, async () => {
    const { data = 0 } = await queue.call<number>("a", { timeoutMs: 15_000 });
    total += data;
  });
  await kq.advance(100);
  queue.work(() => 1, { concurrency: 100 });
  await Promise.all([...calls, kq.until(() => total === 600, "15s")]);
});

test("complete stores a result and follow-up messages only for a current lease", async () => {
  const { kq, client, queue } = await startJobCluster();
  const { messageId } = await queue.send({ body: "a", keepResultMs: 60_000 });
  const [stale] = await queue.receive({ visibilityTimeoutMs: 1_000 });
  await kq.advance("2s");
  const [current] = await queue.receive();
  await current?.extend(30_000, { progress: "half" });
  expect(await queue.result(messageId)).toMatchObject({ status: "running", progress: "half" });
  const completion = (text: string) => ({ result: text, send: [{ queue: "q", message: text }] });
  expect(await queue.complete(stale ?? "", completion("stale"))).toBe(false);
  expect(await queue.complete(current ?? "", completion("current"))).toBe(true);
  expect(await queue.result(messageId)).toMatchObject({ status: "done", data: "current" });
  expect(await textsIn(client, "q")).toEqual(["current"]);
});

test("a call that repeats a key after its result has lapsed rejects with RESULT_EXPIRED", async () => {
  const { kq, queue } = await startJobCluster();
  const message = { body: "a", key: "order-7", keepResultMs: 2_000 };
  const { messageId } = await queue.send(message);
  for (const each of await queue.receive()) await queue.complete(each, { result: "charged" });
  expect(await queue.call(message)).toMatchObject({ data: "charged" });
  await kq.advance("3s");
  await expect(queue.call(message)).rejects.toMatchObject({
    code: "RESULT_EXPIRED",
    details: { messageId },
  });
});
