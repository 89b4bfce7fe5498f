/** Tests calls that wait for the results of several messages. */
import { JOB_LIMITS } from "@kqueuey/contract";
import { PARTITIONED } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, intercept, numbered } from "../../../test/partition-bench.ts";

const KEEP = { job: { keepResultMs: 60_000 } } as const;

test.each([1, 3])(
  "with %i partitions, every node returns the first result and cancels the other lookup",
  async (partitions) => {
    const bench = new JobBench();
    await bench.create("q", { partitions });
    const slow = await bench.sendOne("q", "slow", KEEP);
    const waits = () =>
      bench.cluster.nodes
        .flatMap(({ engine }) => [...engine.replicas()])
        .reduce((sum, { waitingPolls }) => sum + waitingPolls, 0);
    for (const { broker } of bench.cluster.nodes) {
      const fast = await bench.sendOne("q", "fast", KEEP);
      const call = broker.getResult(context(), "q", { messageIds: [slow, fast], waitMs: 20_000 });
      await bench.describe("q");
      expect(waits()).toBe(2);
      await bench.cancel("q", fast);
      expect(await bench.finish(call)).toMatchObject([{ messageId: fast, status: "cancelled" }]);
      await bench.describe("q");
      expect(waits()).toBe(0);
    }
  },
);

test("a lookup whose partition does not respond delays no other result", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q", { partitions: 2 });
  const messageIds = [await bench.sendOne("q", "a", KEEP), await bench.sendOne("q", "b", KEEP)];
  let lookups = 0;
  intercept(bench.cluster.leader, (group, { kind }) =>
    kind === "results" && group !== PARTITIONED && ++lookups === 1 ? "held" : undefined,
  );
  const query = { messageIds, waitMs: 0 };
  const results = await bench.run((broker) => broker.getResult(context(), "q", query));
  expect(results).toMatchObject([{ status: "waiting" }]);
  expect(lookups).toBe(2);
});

test("a response takes no further results after 256 KiB", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q");
  const id = await bench.sendOne("q", "job", KEEP);
  const result = "x".repeat(JOB_LIMITS.resultBytes.max);
  await bench.complete("q", await bench.receiveOne("q"), { result });
  const query = { messageIds: Array.from({ length: 64 }, () => id), waitMs: 0 };
  expect(await bench.run((broker) => broker.getResult(context(), "q", query))).toHaveLength(4);
});

test("the lookups of one call share their requests, also while an older generation drains", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q");
  const messageIds = await bench.sendEach("q", numbered("old", 10));
  for (const partitions of [2, 1]) await bench.set("q", { partitions });
  messageIds.push(...(await bench.sendEach("q", numbered("new", 10))));
  const waits: number[] = [];
  intercept(bench.cluster.leader, (group, request) => {
    expect(request.kind).not.toBe("result");
    if (group !== PARTITIONED && request.kind === "results" && request.waitMs > 0)
      waits.push(request.ids.length);
    return undefined;
  });
  const query = { messageIds, waitMs: 100 };
  await bench.run((broker) => broker.getResult(context(), "q", query));
  expect(waits).toEqual([10, 10]);
});

test("a shared lookup follows a dead letter that has returned to a newer partition", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.createWithDeadLetters();
  const returned = await bench.deadLetter("q", "returned", KEEP);
  const slow = await bench.sendOne("q", "slow", KEEP);
  await bench.set("q", { partitions: 2 });
  await bench.retry("dead", returned);
  const query = { messageIds: [slow, returned], waitMs: 20_000 };
  const call = bench.cluster.leader.broker.getResult(context(), "q", query);
  await bench.describe("q");
  await bench.cancel("q", returned);
  expect(await bench.finish(call)).toMatchObject([{ messageId: returned, status: "cancelled" }]);
});
