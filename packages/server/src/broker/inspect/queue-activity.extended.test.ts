/** Tests the failure rate, dead letters, workers and active limit in the statistics of whole clusters. */
import { must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, FIFO, message, numbered } from "../../../test/partition-bench.ts";
import { listVisibleQueueStats } from "../../auth/visible-queue-stats.ts";
import { diagnoseBacklog } from "../health/backlog.ts";
import type { QueueStats, QueueStatsPage } from "../inspect-api.ts";

const ALL = { search: "", queues: [], sort: "name", descending: false, offset: 0, limit: 100 };

function list(bench: JobBench, queues: readonly string[] = []): Promise<QueueStatsPage> {
  return bench.run((broker) => broker.listQueueStats(context(), { ...ALL, queues }));
}

async function statsOf(bench: JobBench, queue: string): Promise<QueueStats> {
  return must((await list(bench, [queue])).queues[0], `the statistics of ${queue}`);
}

/** Starts a long poll at each of the first `count` nodes, and waits until the leaders count them. */
async function startPolls(bench: JobBench, queue: string, count: number): Promise<void> {
  for (const { broker } of bench.cluster.nodes.slice(0, count))
    void broker.receive(context(), queue, { maxMessages: 1, waitMs: 20_000 });
  await expect
    .poll(async () => {
      bench.cluster.advance(100);
      return (await statsOf(bench, queue)).receivesWaiting;
    })
    .toBe(count);
}

describe.each([1, 3])("a queue with %d partitions", (partitions) => {
  test("reported failures and expired leases raise the failure rate for a while", async () => {
    const bench = new JobBench();
    await bench.create("q", { partitions });
    await bench.create("other");
    await bench.sendEach("q", ["a"]);
    await bench.release("q", await bench.receiveOne("q"), { failure: "broken" });
    await bench.receiveOne("q", 1_000);
    bench.cluster.advance(1_500);
    const { queues, total } = await list(bench);
    const [other, failing] = queues;
    expect(failing?.failedPerSecond).toBeGreaterThan(0);
    expect(failing?.failedPerSecond).toBe(failing?.receivedPerSecond);
    expect([other?.failedPerSecond, total.failedPerSecond]).toEqual([0, failing?.failedPerSecond]);
    bench.cluster.advance(6_000);
    await list(bench);
    bench.cluster.advance(6_000);
    expect((await statsOf(bench, "q")).failedPerSecond).toBe(0);
  });

  test("waiting workers count once each, and are forgotten a minute after their last receive", async () => {
    const bench = new JobBench();
    await bench.create("q", { partitions });
    await startPolls(bench, "q", 3);
    expect(await list(bench)).toMatchObject({ queues: [{ workers: 3 }], total: { workers: 3 } });
    bench.cluster.advance(85_000);
    expect(await list(bench)).toMatchObject({ queues: [{ workers: 0 }], total: { workers: 0 } });
  });

  test("a named worker with several waiting receives counts once", async () => {
    const bench = new JobBench();
    await bench.create("q", { partitions });
    for (const worker of ["ada", "ada", "ada", "bob", ""])
      void bench.cluster.follower.broker.receive(context(), "q", {
        maxMessages: 1,
        waitMs: 20_000,
        worker,
      });
    await expect
      .poll(() => {
        bench.cluster.advance(500);
        return list(bench);
      })
      .toMatchObject({ queues: [{ receivesWaiting: 5, workers: 3 }], total: { workers: 3 } });
  });

  test("workers are listed from every node, and a busy one for as long as it holds a message", async () => {
    const bench = new JobBench();
    const workers = () => bench.run((broker) => broker.listWorkers(context(), "q"));
    await bench.create("q", { partitions });
    await bench.sendEach("q", ["slow"]);
    const options = { maxMessages: 1, visibilityTimeoutMs: 70_000, worker: "busy" };
    await bench.run((broker) => broker.receive(context(), "q", options));
    for (const [at, { broker }] of bench.cluster.nodes.entries()) {
      const caller = { ...context(), principal: "key", from: `192.0.2.${at}` };
      void broker.receive(caller, "q", { maxMessages: 1, waitMs: 3_000 });
    }
    const busy = { name: "busy", isBusy: true };
    const idle = [0, 1, 2].map((at) => ({ name: `key@192.0.2.${at}`, isBusy: false }));
    await expect
      .poll(() => {
        bench.cluster.advance(200);
        return workers();
      })
      .toMatchObject({ workers: [busy, ...idle], hasMore: false });
    bench.cluster.advance(65_000);
    expect((await workers()).workers).toMatchObject([busy]);
    expect((await statsOf(bench, "q")).workers).toBe(1);
    bench.cluster.advance(40_000);
    expect(await workers()).toMatchObject({ workers: [], hasMore: false });
  });

  test("recent failures outlast the rate, and the totals by owner have dead letters apart", async () => {
    const bench = new JobBench();
    await bench.create("a");
    await bench.create("q", { partitions, jobs: { attempts: 1 } });
    await bench.sendEach("a", ["waits"]);
    await bench.sendEach("q", numbered("m", 4));
    await bench.release("q", await bench.receiveOne("q"), { failure: "broken" });
    await bench.drain("q");
    bench.cluster.advance(65_000);
    const query = { ...ALL, sort: "failed", descending: true, omitManaged: true };
    for (const node of bench.cluster.nodes) {
      expect(
        await bench.run((broker) => broker.listQueueStats(context(), query), node),
      ).toMatchObject({
        queues: [{ queue: "q", recentFailures: 1, recentDeliveries: 4 }, { queue: "a" }],
        total: { available: 2, deadLetters: 0 },
        ownerTotal: { available: 1, deadLetters: 1 },
      });
    }
    const samples = await bench.run((broker) => broker.getQueueHistory(context(), "", true));
    expect(samples.at(-1)?.available).toBe(1);
    const limited = { sees: (name: string) => name !== "a", ...query };
    const page = await bench.run((broker) => listVisibleQueueStats(broker, context(), limited));
    expect(page.ownerTotal).toMatchObject({ available: 0, oldestMs: 0, deadLetters: 1 });
  });

  test("a worker that visits every partition without waiting counts once", async () => {
    const bench = new JobBench();
    await bench.create("q", { partitions });
    await bench.create("other");
    await bench.sendEach("q", numbered("m", 12));
    await bench.drain("q");
    expect(await statsOf(bench, "q")).toMatchObject({ workers: 1, receivesWaiting: 0 });
    expect((await list(bench, ["other"])).total.workers).toBe(1);
  });

  test("dead letters are counted on any page, but only for a key that may see their queue", async () => {
    const bench = new JobBench();
    await bench.createWithDeadLetters({}, { partitions });
    for (const body of ["a", "b"]) await bench.deadLetter("q", body);
    expect((await list(bench)).queues.map(({ deadLetters }) => deadLetters)).toEqual([0, 2]);
    expect((await statsOf(bench, "q")).deadLetters).toBe(2);
    await bench.create("hidden");
    const seenBy = async (...names: readonly string[]): Promise<number | undefined> => {
      const query = { sees: (name: string) => names.includes(name), ...ALL };
      const page = await bench.run((broker) => listVisibleQueueStats(broker, context(), query));
      return page.queues.at(-1)?.deadLetters;
    };
    expect([await seenBy("q", "dead"), await seenBy("q")]).toEqual([2, 0]);
  });
});

test("receives that are granted in the same entry count as separate workers", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q");
  await bench.sendEach("q", numbered("m", 4));
  await Promise.all([1, 2, 3].map(() => bench.receiveOne("q")));
  expect((await statsOf(bench, "q")).workers).toBe(3);
});

test.each([
  ["a slow rate limit", { limit: { rate: { count: 1, perMs: 3_600_000 } } }, "rate", "limited"],
  ["a concurrency limit", { limit: { inFlight: 1 } }, "in_flight", "limited"],
  ["a group limit", { groupLimit: { rate: { count: 1, perMs: 3_600_000 } } }, "group", "limited"],
  ["an unreached limit", { limit: { inFlight: 9, rate: { count: 99 } } }, undefined, "blocked"],
])("an old FIFO backlog under %s is diagnosed accordingly", async (_, jobs, limit, problem) => {
  const bench = new JobBench();
  await bench.create("q.fifo", { jobs, ...FIFO });
  await bench.send(
    "q.fifo",
    ["a", "b"].map((body) => message(body, { groupId: "g" })),
  );
  const first = await bench.receiveOne("q.fifo");
  if (limit === "rate" || limit === "group") await bench.acknowledge("q.fifo", [first]);
  bench.cluster.advance(61_000);
  await startPolls(bench, "q.fifo", 1);
  const stats = await statsOf(bench, "q.fifo");
  expect([stats.limitedBy, diagnoseBacklog(stats)]).toEqual([limit, problem]);
});

test("a fast rate limit that was just reached is named although it has tokens again", async () => {
  const bench = new JobBench();
  await bench.create("q", { jobs: { limit: { rate: { count: 2, burst: 2 } } } });
  await bench.sendEach("q", numbered("m", 9));
  expect((await statsOf(bench, "q")).limitedBy).toBeUndefined();
  expect(await bench.receive("q")).toHaveLength(2);
  bench.cluster.advance(1_000);
  expect((await statsOf(bench, "q")).limitedBy).toBe("rate");
});

test("a new leader keeps the recent failures, and says that it does not know a busy worker", async () => {
  const bench = new JobBench();
  await bench.create("q");
  await bench.sendEach("q", ["a"]);
  await bench.release("q", await bench.receiveOne("q"), { failure: "broken" });
  await bench.receiveOne("q", 3_600_000);
  bench.failOver("q");
  const workers = await bench.run((broker) => broker.listWorkers(context(), "q"));
  expect(workers).toMatchObject({ workers: [], hasMore: true, work: { running: 1 } });
  expect(await statsOf(bench, "q")).toMatchObject({ recentFailures: 1, recentDeliveries: 2 });
  // The failure must be in a sample before the jump, because a late sample is spread over the time that it has missed.
  bench.cluster.advance(31_000);
  bench.cluster.jump(16 * 60_000);
  bench.settle();
  expect((await statsOf(bench, "q")).recentFailures).toBeUndefined();
});
