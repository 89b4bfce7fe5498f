/** Tests results, progress, and acknowledging together with follow-up messages. */
import { JOB_LIMITS } from "@kqueuey/contract";
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, FIFO, message, numbered } from "../../../test/partition-bench.ts";
import type { NewMessage } from "../broker.ts";
import type { FollowUpMessage } from "../job-api.ts";

const KEEP = { job: { keepResultMs: 30_000 } } as const;

function followUp(queue: string, body: string, fields: Partial<NewMessage> = {}): FollowUpMessage {
  return { queue, message: message(body, fields) };
}

describe.each([
  { where: "in one Raft group", nodes: 1, attributes: {} },
  { where: "in several Raft groups", nodes: 3, attributes: {} },
  { where: "with partitions", nodes: 3, attributes: { partitions: 3 } },
])("queues $where", ({ nodes, attributes }) => {
  async function started(): Promise<JobBench> {
    const bench = new JobBench({ nodes });
    await bench.createWithDeadLetters(attributes);
    return bench;
  }

  test("a message is waiting, running and done, and its result is kept for the requested time", async () => {
    const bench = await started();
    const id = await bench.sendOne("q", "job", KEEP);
    expect(await bench.result("q", id)).toMatchObject({ status: "waiting" });
    const held = await bench.receiveOne("q");
    expect(held.keepsResult).toBe(true);
    const entry = {
      receiptHandle: held.receiptHandle,
      visibilityTimeoutMs: 60_000,
      progress: "é".repeat(200),
    };
    await bench.run((broker) => broker.extend(context(), "q", [entry]));
    expect(await bench.result("q", id, 500)).toMatchObject({
      status: "running",
      progress: "é".repeat(128),
    });
    expect(await bench.complete("q", held, { result: "42" })).toBe("effective");
    if (nodes > 1) bench.failOver("q");
    expect(await bench.result("q", id, 20_000)).toMatchObject({ status: "done", result: "42" });
    bench.cluster.advance(31_000);
    expect(await bench.result("q", id)).toMatchObject({ status: "unknown", result: undefined });
  });

  const ENDINGS: readonly [string, string, (bench: JobBench, id: string) => Promise<unknown>][] = [
    ["completing", "done", async (bench) => bench.complete("q", await bench.receiveOne("q"))],
    ["acknowledging", "done", (bench) => bench.drain("q")],
    ["cancelling", "cancelled", (bench, id) => bench.cancel("q", id)],
    [
      "dead-lettering",
      "dead",
      async (bench) => bench.release("q", await bench.receiveOne("q"), { isFinal: true }),
    ],
    ["purging", "unknown", (bench) => bench.run((broker) => broker.purgeQueue(context(), "q"))],
  ];

  test("every way in which a message can end also ends the wait for its result", async () => {
    const bench = await started();
    for (const [how, status, end] of ENDINGS) {
      const id = await bench.sendOne("q", how, KEEP);
      const endMs = bench.cluster.nowMs() + 20_000;
      const waiting = bench.awaitResult("q", id);
      await bench.describe("q");
      await end(bench, id);
      expect([how, (await bench.finish(waiting)).status]).toEqual([how, status]);
      expect(bench.cluster.nowMs()).toBeLessThan(endMs);
    }
    const id = await bench.sendOne("q", "expires", { job: { ttlMs: 1_000, ...KEEP.job } });
    expect(await bench.result("q", id, 20_000)).toMatchObject({ status: "expired" });
  });

  test("a retried dead letter is waiting again, and its result is found under the same id", async () => {
    const bench = await started();
    for (const body of numbered("job", 4)) {
      const id = await bench.deadLetter("q", body, KEEP);
      expect(await bench.result("q", id)).toMatchObject({ status: "dead", failure: "broken" });
      await bench.retry("q", id);
      bench.settle();
      expect(await bench.result("q", id)).toMatchObject({ status: "waiting" });
      await bench.complete("q", await bench.receiveOne("q"), { result: body });
      expect(await bench.result("q", id)).toMatchObject({ status: "done", result: body });
    }
  });

  test("follow-up messages reach every kind of queue exactly once, even if the call is repeated", async () => {
    const bench = await started();
    await bench.create("next", attributes);
    await bench.create("next.fifo", { ...FIFO, ...attributes });
    await bench.sendOne("q", "step 1");
    const held = await bench.receiveOne("q");
    const ordered = ["same", "same", "last"];
    const messages = [
      followUp("q", "step 2", { job: { priority: "high" } }),
      followUp("next", "now"),
      followUp("next", "later", { delayMs: 50_000 }),
      ...ordered.map((body) => followUp("next.fifo", body, { groupId: "a" })),
    ];
    expect(await bench.complete("q", held, { messages, requestId: "1" })).toBe("effective");
    if (nodes > 1) bench.failOver("q");
    expect(await bench.complete("q", held, { messages, requestId: "1" })).toBe("effective");
    expect(await bench.complete("q", held, { messages, requestId: "2" })).toBe("gone");
    bench.settle();
    expect(await bench.peek("q")).toMatchObject([
      { job: { priority: "high" }, deadLetterSource: undefined },
    ]);
    expect(await bench.texts("q")).toEqual(["step 2"]);
    expect(await bench.texts("next")).toEqual(["now"]);
    expect(await bench.texts("next.fifo")).toEqual(ordered);
    bench.cluster.advance(50_000);
    expect(await bench.texts("next")).toEqual(["later"]);
  });

  test("a worker that has lost its lease sends nothing", async () => {
    const bench = new JobBench({ nodes });
    await bench.create("q", attributes);
    await bench.create("next");
    await bench.sendOne("q", "job");
    const late = await bench.receiveOne("q", 1_000);
    bench.cluster.advance(1_500);
    const current = await bench.receiveOne("q");
    expect(await bench.complete("q", late, { messages: [followUp("next", "late")] })).toBe("stale");
    await bench.complete("q", current, { messages: [followUp("next", "current")] });
    bench.settle();
    expect(await bench.texts("next")).toEqual(["current"]);
  });
});

describe("completing a message", () => {
  test("follow-up messages exceed the maximum length of their queue", async () => {
    const bench = new JobBench({ nodes: 1 });
    await bench.create("q", { jobs: { maxMessages: 1 } });
    await bench.sendOne("q", "job");
    const held = await bench.receiveOne("q");
    const messages = [followUp("q", "a"), followUp("q", "b")];
    expect(await bench.complete("q", held, { messages })).toBe("effective");
    expect(await bench.texts("q")).toEqual(["a", "b"]);
  });

  test("an invalid follow-up message or result fails the whole call and keeps the lease", async () => {
    const bench = new JobBench();
    await bench.create("q");
    await bench.create("small", { maximumMessageBytes: 1_024, retentionMs: 60_000 });
    await bench.create("q.fifo", FIFO);
    await bench.sendOne("q", "job");
    const held = await bench.receiveOne("q");
    const large = followUp("q", "x".repeat(1_000_000));
    const cases: readonly [readonly FollowUpMessage[], string][] = [
      [[followUp("missing", "a")], "queue missing does not exist"],
      [[followUp("small", "x".repeat(1_025))], "the queue's maximum is 1024"],
      [[followUp("small", "a", { delayMs: 1_000_000, retainsFromDue: false })], "retains messages"],
      [[followUp("q.fifo", "a")], "must have a group id"],
      [[followUp("q.fifo", "a", { groupId: "a", job: { slot: "s" } })], "do not support slots"],
      [[followUp("q", "a", { job: { priority: "urgent" } })], "must be high, normal or low"],
      [numbered("m", 100).map((body) => followUp("q", body)), "the maximum is 100"],
      [[large, large, large, large, large], "the maximum is 4194304"],
    ];
    for (const [invalid, reason] of cases) {
      const messages = [followUp("q", "valid"), ...invalid];
      await expect(bench.complete("q", held, { messages })).rejects.toThrow(reason);
    }
    const result = "x".repeat(JOB_LIMITS.resultBytes.max + 1);
    await expect(bench.complete("q", held, { result })).rejects.toThrow("the maximum is 65536");
    await expect(bench.complete("small", held)).rejects.toMatchObject({ code: "RECEIPT_INVALID" });
    expect(await bench.describe("q")).toMatchObject({ available: 0, inFlight: 1 });
    expect(await bench.complete("q", held, { result: result.slice(1) })).toBe("effective");
  });

  test("the result of a message that did not ask for one is discarded", async () => {
    const bench = new JobBench();
    await bench.create("q");
    const id = await bench.sendOne("q", "job");
    const held = await bench.receiveOne("q");
    expect(held.keepsResult).toBeUndefined();
    await bench.complete("q", held, { result: "unwanted" });
    expect(await bench.result("q", id)).toMatchObject({ status: "unknown", result: undefined });
  });

  test("a wait for a result survives the failover of the queue's leader", async () => {
    const bench = new JobBench();
    await bench.create("q");
    const messageId = await bench.sendOne("q", "job", KEEP);
    const leader = bench.cluster.leaderOf(bench.groupOf("q"));
    const { broker } = bench.cluster.nodes.find((node) => node !== leader) ?? leader;
    const waiting = broker.getResult(context(), "q", { messageIds: [messageId], waitMs: 20_000 });
    await bench.describe("q");
    bench.failOver("q");
    await bench.complete("q", await bench.receiveOne("q"));
    expect(await bench.finish(waiting)).toMatchObject([{ status: "done" }]);
  });

  test("a repeated call succeeds after the queue of a follow-up message was deleted", async () => {
    const bench = new JobBench();
    await bench.create("q");
    await bench.create("next");
    await bench.sendOne("q", "job");
    const held = await bench.receiveOne("q");
    const options = { messages: [followUp("next", "a")], requestId: "1" };
    await bench.complete("q", held, options);
    await bench.run((broker) => broker.deleteQueue(context(), "next"));
    bench.settle();
    expect(await bench.complete("q", held, options)).toBe("effective");
  });
});
