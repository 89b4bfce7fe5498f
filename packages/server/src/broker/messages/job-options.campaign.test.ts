/** Tests how job options and job attributes affect sends, deliveries and explanations. */
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { bodiesOf, context, FIFO, message, numbered } from "../../../test/partition-bench.ts";
import type { QueueAttributeChanges } from "../broker.ts";
import type { JobOptions, Pacing } from "../job-types.ts";

async function started(attributes: QueueAttributeChanges = {}): Promise<JobBench> {
  const bench = new JobBench();
  await bench.create("q", attributes);
  return bench;
}

async function pacingOf(bench: JobBench): Promise<Pacing | undefined> {
  const delivery = await bench.run((broker) =>
    broker.receive(context(), "q", { maxMessages: 1, waitMs: 0 }),
  );
  delivery.written();
  return delivery.pacing;
}

describe.each([{ partitions: 1 }, { partitions: 3 }])(
  "a queue with $partitions partitions",
  (attributes) => {
    test("it delivers the messages of one partition by priority, and counts them", async () => {
      const bench = await started(attributes);
      await bench.send(
        "q",
        ["low", "normal", "high"].map((priority) => message(priority, { job: { priority } })),
      );
      expect(await bench.describe("q")).toMatchObject({
        available: 3,
        jobs: { availableHigh: 1, availableLow: 1 },
      });
      expect(await pacingOf(bench)).toBe("prioritized");
      expect(await bench.texts("q")).toEqual(["normal", "low"]);
    });

    test("its retry policy delays a failed attempt and an expired lease, and both are recorded", async () => {
      const retry = { initialMs: 4_000, jitterPercent: 0 };
      const bench = await started({ jobs: { retry }, ...attributes });
      const id = await bench.sendOne("q", "job");
      const startMs = bench.cluster.nowMs();
      await bench.release("q", await bench.receiveOne("q"), {
        failure: "HTTP 500",
        useRetryPolicy: true,
      });
      bench.cluster.advance(3_000);
      expect(await bench.explain("q", id)).toMatchObject({
        reason: "delayed",
        text: expect.stringContaining("HTTP 500"),
      });
      bench.cluster.advance(1_000);
      await bench.receiveOne("q", 1_000);
      bench.cluster.advance(8_000);
      expect(await bench.texts("q")).toEqual([]);
      const [peeked] = await bench.peek("q");
      const attempts = [
        { number: 1, failure: "HTTP 500" },
        { number: 2, failure: "lease expired" },
      ];
      expect(peeked?.job).toMatchObject({ priority: "normal", attempts });
      expect(peeked?.job?.attempts[0]?.failedAtMs).toBeGreaterThanOrEqual(startMs);
      expect(peeked?.job?.attempts[1]?.failedAtMs).toBeLessThan(bench.cluster.nowMs());
      bench.cluster.advance(1_200);
      expect(await bench.texts("q")).toEqual(["job"]);
    });

    test("it dead-letters a message whose time to live has ended", async () => {
      const bench = new JobBench();
      await bench.createWithDeadLetters({ jobs: { deadLetterExpired: true }, ...attributes });
      const id = await bench.sendOne("q", "late", { job: { ttlMs: 2_000 } });
      expect((await bench.explain("q", id)).job?.expiresInMs).toBeLessThanOrEqual(2_000);
      bench.cluster.advance(2_000);
      bench.settle();
      expect(await bench.explain("q", id)).toMatchObject({
        reason: "dead_letter",
        text: expect.stringContaining("time to live"),
      });
      expect(await bench.texts("q")).toEqual([]);
      expect(await bench.receiveOne("dead")).toMatchObject({
        messageId: id,
        lastFailure: "expired",
      });
    });

    test("a message with a deduplication id and job options is stored once", async () => {
      const bench = await started(attributes);
      const keyed = message("a", { deduplicationId: "k", job: { priority: "high" } });
      await bench.send("q", [keyed]);
      expect(await bench.send("q", [keyed])).toMatchObject([{ duplicate: true }]);
      expect(await bench.describe("q")).toMatchObject({ available: 1, jobs: { availableHigh: 1 } });
    });
  },
);

describe("job options", () => {
  test("a queue without job features has no pacing, job counts or job details", async () => {
    const bench = await started();
    await bench.sendOne("q", "plain", { job: { priority: "normal", ttlMs: 0, slot: "" } });
    expect((await bench.peek("q"))[0]?.job).toBeUndefined();
    expect(await pacingOf(bench)).toBeUndefined();
    expect(await bench.describe("q")).not.toHaveProperty("jobs");
  });

  test("the packed form is not used for a message whose worker must report a result", async () => {
    const bench = await started();
    await bench.sendOne("q", "call", { job: { keepResultMs: 1_000 } });
    const delivery = await bench.run((broker) =>
      broker.receive(context(), "q", { maxMessages: 1 }),
    );
    expect(delivery.packed()).toBeUndefined();
  });

  test("an invalid option fails only its own message", async () => {
    const bench = await started({ partitions: 2 });
    const cases: readonly [JobOptions, string][] = [
      [{ priority: "HIGH" }, 'priority is "HIGH"'],
      [{ ttlMs: 2 ** 32 }, "ttl_ms is 4294967296"],
      [{ slot: "x".repeat(129) }, "1 to 128 characters"],
      [{ maxDelayMs: 5 }, "only to a message with a slot"],
      [{ keepResultMs: 86_400_001 }, "keep_result_ms is 86400001"],
    ];
    const messages = [message("valid"), ...cases.map(([job]) => message("invalid", { job }))];
    const results = await bench.run((broker) => broker.send(context(), "q", messages));
    const errors = cases.map(([, reason]) => ({
      error: { code: "INVALID_ARGUMENT", message: expect.stringContaining(reason) },
    }));
    expect(results).toMatchObject([{ ok: true }, ...errors]);
    expect(await bench.texts("q")).toEqual(["valid"]);
  });

  test("a FIFO queue keeps results and expires messages, but refuses a batch with a priority or slot", async () => {
    const bench = new JobBench();
    await bench.create("q.fifo", FIFO);
    const of = (body: string, job: JobOptions) => message(body, { groupId: "a", job });
    for (const job of [{ priority: "high" }, { slot: "s" }])
      await expect(bench.send("q.fifo", [of("valid", {}), of("invalid", job)])).rejects.toThrow(
        "FIFO queues do not support",
      );
    const batch = [of("expires", { ttlMs: 500 }), of("stays", { keepResultMs: 9_000 })];
    const [, stays] = await bench.send("q.fifo", batch);
    expect(await bench.send("q.fifo", batch)).toMatchObject([
      { duplicate: true },
      { duplicate: true },
    ]);
    bench.cluster.advance(600);
    expect(await bench.texts("q.fifo")).toEqual(["stays"]);
    expect(await bench.result("q.fifo", stays?.messageId ?? "")).toMatchObject({ status: "done" });
  });

  test("two sends with one request id that differ only in their options are both stored", async () => {
    const bench = await started();
    for (const priority of ["high", "low"])
      await bench.send("q", [message("a", { job: { priority } })], "same");
    expect(await bench.describe("q")).toMatchObject({ available: 2 });
  });

  test("a slot keeps only the newest waiting message, which waits for the one in flight", async () => {
    const bench = await started();
    const job = { slot: "sync" };
    await bench.sendOne("q", "first", { delayMs: 5_000, job });
    await bench.sendOne("q", "second", { job });
    const held = await bench.receiveOne("q");
    const id = await bench.sendOne("q", "third", { job });
    const [replacement] = await bench.send("q", [message("fourth", { job })]);
    expect(replacement?.duplicate).toBeUndefined();
    expect(await bench.explain("q", replacement?.messageId ?? id)).toMatchObject({
      reason: "slot",
      job,
    });
    expect(await bench.texts("q")).toEqual([]);
    await bench.acknowledge("q", [held]);
    bench.cluster.advance(5_000);
    expect([...bodiesOf([held]), ...(await bench.texts("q"))]).toEqual(["second", "fourth"]);
  });

  test.each([false, true])(
    "messages that replace each other in place are not duplicates (with keys: %s)",
    async (hasKeys) => {
      const bench = await started();
      const of = (body: string) =>
        message(body, { job: { slot: "s" }, ...(hasKeys && { deduplicationId: body }) });
      const results = [
        ...(await bench.send("q", [of("a"), of("b")])),
        ...(await bench.send("q", [of("c")])),
      ];
      expect(new Set(results.map(({ messageId }) => messageId)).size).toBe(3);
      expect(results.filter(({ duplicate }) => duplicate)).toEqual([]);
      expect(await bench.texts("q")).toEqual(["c"]);
    },
  );

  test("an explanation hides the job details from a caller that may not read the queue", async () => {
    const bench = await started({ jobs: { retry: { initialMs: 60_000 } } });
    const id = await bench.sendOne("q", "job", { groupId: "secret", job: { slot: "secret" } });
    await bench.release("q", await bench.receiveOne("q"), {
      failure: "secret",
      useRetryPolicy: true,
    });
    const explained = await bench.run((broker) =>
      broker.explainMessage(context(), "q", id, () => false),
    );
    expect(explained.reason).toBe("delayed");
    expect(JSON.stringify(explained)).not.toContain("secret");
  });
});

describe("limits", () => {
  test("a full queue refuses a whole send, also a packed one, until a message is acknowledged", async () => {
    const bench = await started({ jobs: { maxMessages: 2 } });
    const full = { code: "QUEUE_FULL" };
    await bench.send("q", [message("a")], "1");
    await expect(bench.send("q", [message("b"), message("c")])).rejects.toMatchObject(full);
    await bench.sendOne("q", "b");
    const held = await bench.receiveOne("q");
    const bodies = { bytes: Uint8Array.of(1), lengths: Uint32Array.of(1) };
    await expect(
      bench.run((broker) => broker.sendPacked(context(), "q", bodies)),
    ).rejects.toMatchObject(full);
    await expect(bench.send("q", [message("c")], "2")).rejects.toMatchObject(full);
    await bench.send("q", [message("a")], "1");
    await bench.acknowledge("q", [held]);
    await bench.send("q", [message("c")], "2");
    expect(await bench.texts("q")).toEqual(["b", "c"]);
  });

  test("a batch with deduplication ids that fits only in part reports which messages were stored", async () => {
    const bench = await started({ jobs: { maxMessages: 1 } });
    const messages = ["a", "b"].map((key) => message(key, { deduplicationId: key }));
    const send = () => bench.run((broker) => broker.send(context(), "q", messages));
    expect(await send()).toMatchObject([{ ok: true }, { error: { code: "QUEUE_FULL" } }]);
    expect(await bench.texts("q")).toEqual(["a"]);
    expect(await send()).toMatchObject([{ duplicate: true }, { ok: true }]);
    expect(await bench.texts("q")).toEqual(["b"]);
  });

  test("a concurrency limit holds across nodes and a failover, and an acknowledgement wakes a poll", async () => {
    const bench = await started({ jobs: { limit: { inFlight: 2 } } });
    const [, , third = ""] = await bench.sendEach("q", numbered("m", 3));
    expect(await pacingOf(bench)).toBe("limited");
    const held = await bench.receive("q");
    expect(held).toHaveLength(1);
    bench.failOver("q");
    expect(await bench.receive("q")).toEqual([]);
    expect(await bench.explain("q", third)).toMatchObject({
      reason: "limited",
      text: expect.stringContaining("in flight"),
    });
    const poll = bench.cluster.follower.broker.receive(context(), "q", {
      maxMessages: 5,
      waitMs: 5_000,
    });
    await bench.acknowledge("q", held);
    expect(bodiesOf((await bench.finish(poll)).messages)).toEqual(["m2"]);
  });

  test("a group's rate delays no other group, and an override replaces it", async () => {
    const groupOverrides = { groups: { free: {} } };
    const bench = await started({
      jobs: { groupLimit: { rate: { count: 1, perMs: 10_000 } }, groupOverrides },
    });
    const sent = await bench.send(
      "q",
      ["slow", "slow", "free", "free", "other"].map((groupId) => message(groupId, { groupId })),
    );
    expect((await bench.texts("q")).toSorted()).toEqual(["free", "free", "other", "slow"]);
    expect(await bench.describe("q")).toMatchObject({ jobs: { limitedGroups: 1 } });
    const text = expect.stringContaining("group slow has reached its rate limit");
    expect(await bench.explain("q", sent[1]?.messageId ?? "")).toMatchObject({
      reason: "limited",
      text,
    });
    expect(bodiesOf(await bench.receive("q", { waitMs: 15_000 }))).toEqual(["slow"]);
  });

  test("a release can hold its group", async () => {
    const bench = await started();
    const id = await bench.sendOne("q", "a", { groupId: "a" });
    const held = await bench.receiveOne("q");
    expect(await bench.release("q", held, { holdGroupMs: 86_400_001 })).toMatchObject({
      error: { code: "INVALID_ARGUMENT" },
    });
    await bench.release("q", held, { holdGroupMs: 5_000 });
    await bench.sendOne("q", "b", { groupId: "b" });
    expect(await bench.texts("q")).toEqual(["b"]);
    expect(await bench.explain("q", id)).toMatchObject({
      reason: "limited",
      text: expect.stringContaining("on hold"),
    });
    bench.cluster.advance(5_000);
    expect(await bench.texts("q")).toEqual(["a"]);
  });

  test("a release can delay a message for days", async () => {
    const bench = await started();
    const id = await bench.sendOne("q", "a");
    await bench.release("q", await bench.receiveOne("q"), { delayMs: 2 * 86_400_000 });
    expect((await bench.explain("q", id)).remainingMs).toBeGreaterThan(86_400_000);
  });
});
