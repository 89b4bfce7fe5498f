/** Tests the job control methods of queue handles on the test cluster's virtual clock. */
import { describe, expect, test } from "vitest";
import { POSITIVE, startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { js } from "../../test/untyped.ts";
import { DeadLetter } from "../index.ts";

const DEAD_LETTER = { deadLetter: { queue: "other", maximumReceives: 5 } };
const ignore = (): void => {};

describe("single messages", () => {
  test("a message is rescheduled and cancelled by its slot, but not while it is in flight", async () => {
    const { kq, queue } = await startJobCluster();
    const { messageId } = await queue.send({ body: "a", slot: "s", delayMs: 3_600_000 });
    expect(await queue.reschedule({ slot: "s" }, { delayMs: 5_000 })).toBe("rescheduled");
    expect(await queue.receive()).toEqual([]);
    await kq.advance("6s");
    const [message] = await queue.receive();
    expect(await queue.cancel(messageId)).toBe("in_flight");
    await message?.release({ delayMs: 86_400_000, error: "not today" });
    expect(await queue.cancel({ slot: "s" })).toBe("cancelled");
    expect(await queue.cancel(messageId)).toBe("gone");
  });

  test("an expired message is dead-lettered on the virtual clock and can be retried", async () => {
    const { kq, client, queue } = await startJobCluster({
      ...DEAD_LETTER,
      deadLetterExpired: true,
    });
    const { messageId } = await queue.send({ body: "a", ttlMs: 60_000 });
    await kq.advance("59s");
    expect(await textsIn(client, "q")).toEqual(["a"]);
    await kq.advance("5s");
    expect((await client.peekMessages("other")).messages).toMatchObject([{ lastError: "expired" }]);
    expect(await queue.retry(messageId)).toBe("retried");
    await kq.until(async () => (await textsIn(client, "q")).length === 1, "1m");
  });

  test("inspections show a message's job details and the queue's job counts", async () => {
    const { client, queue } = await startJobCluster();
    const { messageId } = await queue.send({
      body: "a",
      priority: "high",
      slot: "s",
      ttlMs: 9_000,
      keepResultMs: 1,
    });
    await (await queue.receive())[0]?.release({ error: "no luck" });
    const job = {
      priority: "high",
      slot: "s",
      keepsResult: true,
      expiresInMs: expect.any(Number),
      attempts: [{ number: 1, error: "no luck" }],
    };
    expect((await client.peekMessages("q")).messages).toMatchObject([{ job }]);
    expect(await client.explainMessage("q", messageId)).toMatchObject({ job });
    expect((await client.describeQueue("q")).jobs).toMatchObject({ availableHigh: 1, slots: 1 });
  });

  test("statistics show the limit that holds messages back, and the history records the backlog", async () => {
    const { kq, client, queue } = await startJobCluster({ limit: { inFlight: 1 } });
    await queue.sendBatch(["a", "b", "c"]);
    await queue.receive({ visibilityTimeoutMs: 600_000 });
    await kq.advance("65s");
    const { queues } = await client.listQueueStats({ queues: ["q"] });
    expect(queues).toMatchObject([{ limitedBy: "in_flight" }]);
    expect((await client.queueHistory({ queue: "q" })).at(-1)).toMatchObject({
      available: 2,
      inFlight: 1,
    });
  });

  test("invalid arguments are rejected with an error that names them", async () => {
    const { client, queue } = await startJobCluster();
    const cases: [() => Promise<unknown>, string][] = [
      [() => queue.send({ body: "a", ttlMs: -1 }), "ttlMs"],
      [() => client.queue("f.fifo").send({ body: "a", groupId: "g", slot: "s" }), "FIFO"],
      [() => queue.cancel(js({ id: "x" })), "the target"],
      [() => queue.reschedule("x", js(5)), "the new time"],
      [() => queue.result(js(7)), "messageId"],
      [() => queue.putSchedule("a\nb", { everyMs: 1_000, message: "a" }), "name of a schedule"],
      [() => queue.putSchedule("a", { message: "a" }), "either cron or everyMs"],
      [() => queue.complete("x", js({ send: ["a"] })), "send is"],
    ];
    for (const [call, text] of cases) {
      await expect(call()).rejects.toMatchObject({
        code: "INVALID_ARGUMENT",
        message: expect.stringContaining(text),
      });
    }
  });
});

describe("results", () => {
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
});

describe("schedules", () => {
  test("a schedule runs on the virtual clock, except while it is paused", async () => {
    const { kq, client, queue } = await startJobCluster();
    const count = async () => (await client.describeQueue("q")).available;
    await queue.putSchedule("s", { everyMs: 60_000, message: "tick" });
    await kq.advance("185s");
    expect(await count()).toBe(3);
    expect(await queue.pauseSchedule("s")).toEqual({ changed: true });
    await kq.advance("3m");
    await queue.runSchedule("s");
    expect(await count()).toBe(4);
    expect(await queue.resumeSchedule("s")).toEqual({ changed: true });
    await kq.advance("61s");
    expect(await count()).toBe(5);
    await queue.deleteSchedule("s");
    expect(await queue.getSchedule("s")).toBeUndefined();
    await expect(queue.deleteSchedule("s")).rejects.toMatchObject({ code: "SCHEDULE_NOT_FOUND" });
  });

  test("one long advance sends every run, even if missed runs are skipped", async () => {
    const { kq, client, queue } = await startJobCluster(
      {},
      { now: new Date("2030-06-01T12:00:00Z") },
    );
    await queue.putSchedule("s", { cron: "*/5 * * * *", missed: "skip", message: "tick" });
    await kq.advance("16m");
    expect((await client.describeQueue("q")).available).toBe(3);
  });

  test("a schedule is returned as it was put, and putting it again changes nothing", async () => {
    const { queue } = await startJobCluster({}, { now: new Date("2030-06-01T12:00:00Z") });
    const attributes = { kind: "x", size: { type: "Number", value: "7" } };
    const message = { body: "tick", attributes, groupId: "g", priority: "low", ttlMs: 5 } as const;
    const definition = {
      cron: "0 3 * * *",
      timeZone: "Asia/Tokyo",
      overlap: "skip",
      message,
    } as const;
    const { outcome, schedule } = await queue.putSchedule("b", definition);
    expect(outcome).toBe("created");
    expect(schedule).toMatchObject({ ...definition, name: "b", missed: "once", isPaused: false });
    expect(schedule?.nextRunsMs[0]).toBe(Date.parse("2030-06-02T03:00:00+09:00"));
    expect(await queue.putSchedule("b", { ...schedule, message })).toMatchObject({
      outcome: "unchanged",
    });
    const other = { everyMs: 3_600_000, message: "x" };
    expect(await queue.putSchedule("b", other, { onlyIfMissing: true })).toMatchObject({
      outcome: "unchanged",
    });
    await queue.putSchedule("a", other);
    expect(await queue.listSchedules({ limit: 1 })).toMatchObject({
      schedules: [{ name: "a" }],
      nextAfter: "a",
    });
    expect(await queue.listSchedules({ after: "a" })).toMatchObject({ schedules: [{ name: "b" }] });
  });

  test("a handle with a schema validates the messages of schedules and calls", async () => {
    const { client } = await startJobCluster();
    const typed = client.queue("q", { schema: POSITIVE });
    const message = js({ data: "seven" });
    const invalid = { code: "INVALID_MESSAGE" };
    await expect(typed.putSchedule("s", { everyMs: 1_000, message })).rejects.toMatchObject(
      invalid,
    );
    await expect(typed.call(message)).rejects.toMatchObject(invalid);
    typed.work(({ data }) => data + 1);
    expect(await typed.call({ data: 7 })).toMatchObject({ data: 8 });
  });
});
