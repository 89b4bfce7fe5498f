/** Tests what whole clusters report about workers, the jobs that they hold and their failed attempts. */
import { must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, FIFO, numbered } from "../../../test/partition-bench.ts";
import type { QueueAttributeChanges, ReceivedMessage, ReceiveOptions } from "../broker.ts";

const REPORT = { host: "web-2", uptimeMs: 60_000, concurrency: 1, aborted: 0 };

class WorkerBench extends JobBench {
  #batches = 0;

  /** Sends and receives `count` messages, and returns the deliveries. */
  async hold(count: number, options: Partial<ReceiveOptions>, queue = "q") {
    await this.sendEach(queue, numbered(`m${this.#batches++}-`, count));
    const held: ReceivedMessage[] = [];
    while (held.length < count)
      held.push(
        ...(await this.receive(queue, {
          maxMessages: count,
          visibilityTimeoutMs: 600_000,
          ...options,
        })),
      );
    return held;
  }

  async holdOne(options: Partial<ReceiveOptions>) {
    return must((await this.hold(1, options))[0], "a delivery");
  }

  /** Renews leases as the worker "ada", whose first job has run for `runningMs` while the others wait. */
  async renew(held: readonly ReceivedMessage[], runningMs = 0, report = REPORT) {
    const entries = held.map(({ receiptHandle }, at) => ({
      receiptHandle,
      visibilityTimeoutMs: 600_000,
      runningMs: at === 0 ? runningMs : undefined,
    }));
    await this.run((broker) => broker.extend(context(), "q", entries, { worker: "ada", report }));
  }

  workers() {
    return this.run((broker) => broker.listWorkers(context(), "q"));
  }

  async work() {
    return must((await this.workers()).work, "the work of the queue");
  }
}

describe.each([1, 3])("a queue with %d partitions", (partitions) => {
  async function start(attributes: QueueAttributeChanges = {}): Promise<WorkerBench> {
    const bench = new WorkerBench();
    await bench.create("q", { partitions, ...attributes });
    return bench;
  }

  test("peek, find and explain name a job's worker, but only to those who may read the queue", async () => {
    const bench = await start();
    const { messageId } = await bench.holdOne({ worker: "web-2:4711" });
    bench.cluster.advance(3_000);
    const held = { heldBy: { worker: "web-2:4711", isWaiting: false } };
    expect(await bench.explain("q", messageId)).toMatchObject({
      text: "running for 3 s on web-2:4711, on attempt 1",
      ...held,
    });
    expect(await bench.peek("q")).toMatchObject([held]);
    const found = await bench.run((broker) =>
      broker.findMessages(context(), { text: messageId, queues: [] }),
    );
    expect(found.matches).toMatchObject([{ message: held }]);
    expect((await bench.workers()).workers).toMatchObject([
      { host: "web-2", running: 1, oldestJob: { queue: "q", messageId } },
    ]);
    const hidden = await bench.run((broker) =>
      broker.explainMessage(context(), "q", messageId, () => false),
    );
    expect(JSON.stringify(hidden)).not.toContain("web-2");
  });

  test("a prefetched job is not running, and its wait is not part of its run time", async () => {
    const bench = await start();
    const held = await bench.hold(6, { worker: "ada", report: REPORT });
    expect(await bench.workers()).toMatchObject({
      workers: [{ running: 1, concurrency: 1 }],
      work: { running: 1 },
    });
    bench.cluster.advance(5_000);
    await bench.renew(held.reverse(), 1_000);
    const running = (await bench.peek("q")).filter(({ heldBy }) => !heldBy?.isWaiting);
    expect(running).toMatchObject([{ messageId: held[0]?.messageId }]);
    await bench.acknowledge("q", held);
    const work = await bench.work();
    expect(work).toMatchObject({ running: 0, total: { finished: 6 } });
    expect(work.longestRunMs).toBeCloseTo(1_000, -3);
  });

  test("attempts are counted by host, and a success in any partition ends a series of failures", async () => {
    const bench = await start();
    for (const job of await bench.hold(6, { worker: "ada", report: REPORT }))
      await bench.release("q", job, { failure: "broken", delayMs: 60_000 });
    expect((await bench.work()).total).toMatchObject({ consecutiveFailures: 6, failingJobs: 6 });
    bench.cluster.advance(1_000);
    await bench.complete("q", await bench.holdOne({ worker: "web-3:1" }));
    expect(await bench.workers()).toMatchObject({
      workers: [{ recentFailures: 6, lastFailure: "broken" }, { recentFailures: 0 }],
      work: {
        total: { finished: 1, failed: 6, consecutiveFailures: 0, failingJobs: 0, crashes: 0 },
        hosts: [
          { host: "web-2", failed: 6, consecutiveFailures: 6 },
          { host: "web-3", finished: 1 },
        ],
      },
    });
  });

  test("a dead letter and its history record name the worker of each attempt", async () => {
    const bench = await start({ jobs: { attempts: 2, historyMs: 3_600_000 } });
    const id = await bench.sendOne("q", "a");
    for (const worker of ["ada", "bob"]) {
      const [job] = await bench.receive("q", { maxMessages: 1, worker });
      await bench.release("q", must(job, "a delivery"), { failure: "broken" });
      bench.settle();
    }
    expect((await bench.work()).total).toMatchObject({ consecutiveFailures: 2, failingJobs: 1 });
    const job = { attempts: [{ worker: "ada" }, { worker: "bob" }] };
    expect(await bench.explain("q", id)).toMatchObject({ job, record: { job } });
    for (const state of ["dead_letters", "finished"] as const) {
      const query = { state, after: 0, limit: 10, bodyBytes: 0 };
      const page = await bench.run((broker) => broker.peekMessages(context(), "q", query));
      expect(page.messages).toMatchObject([{ job }]);
    }
  });

  test("a worker whose leases expire has crashed once, unless it calls again", async () => {
    const bench = await start();
    await bench.hold(6, { worker: "ada", report: REPORT, visibilityTimeoutMs: 2_000 });
    bench.cluster.advance(3_000);
    expect((await bench.work()).hosts).toMatchObject([{ host: "web-2", crashes: 1, failed: 6 }]);
    while ((await bench.receive("q", { maxMessages: 10, worker: "ada" })).length > 0);
    expect((await bench.work()).total.crashes).toBe(0);
  });

  test("a worker that restarts under the same name has crashed", async () => {
    const bench = await start();
    const held = await bench.hold(6, {
      worker: "ada",
      report: { ...REPORT, uptimeMs: 100 },
      visibilityTimeoutMs: 3_000,
    });
    bench.cluster.advance(2_500);
    await bench.receive("q", {
      maxMessages: 1,
      worker: "ada",
      report: { ...REPORT, uptimeMs: 100 },
    });
    bench.cluster.advance(1_000);
    expect((await bench.work()).total).toMatchObject({ crashes: 1, failed: held.length });
  });

  test("the cluster's list has each worker once, with only the queues that the caller may read", async () => {
    const bench = await start();
    await bench.create("secret");
    await bench.hold(3, { worker: "ada" });
    for (const worker of ["ada", "bob"]) await bench.hold(1, { worker }, "secret");
    const list = async (after: string, mayRead?: (queue: string) => boolean) =>
      (await bench.run((broker) => broker.listClusterWorkers(context(), { after }, mayRead)))
        .workers;
    expect(await list("")).toMatchObject([
      { queues: ["q", "secret"], running: 4 },
      { name: "bob" },
    ]);
    expect(await list("ada")).toMatchObject([{ name: "bob" }]);
    expect(await list("", (queue) => queue === "q")).toMatchObject([{ queues: ["q"], running: 3 }]);
  });
});

test.each([
  { jobs: {}, holder: "an unknown worker" },
  { jobs: { historyMs: 3_600_000 }, holder: "ada" },
])(
  "after a failover with $jobs, a job runs on $holder until it is renewed",
  async ({ jobs, holder }) => {
    const bench = new WorkerBench();
    await bench.create("q", { jobs });
    const job = await bench.holdOne({ worker: "ada" });
    bench.cluster.advance(3_000);
    bench.failOver("q");
    const all = await bench.run((broker) => broker.listClusterWorkers(context(), { after: "" }));
    expect(all).toMatchObject(
      holder === "ada" ? { workers: [{ name: "ada" }] } : { workers: [], isIncomplete: true },
    );
    expect((await bench.explain("q", job.messageId)).text).toContain(` s on ${holder},`);
    expect((await bench.work()).oldestJob?.runningMs).toBeGreaterThanOrEqual(3_000);
    await bench.renew([job], 2_000);
    expect((await bench.explain("q", job.messageId)).text).toContain("running for 2 s on ada");
  },
);

test("a custom dead-letter queue names the workers of the sources that the caller may read", async () => {
  const bench = new WorkerBench();
  await bench.create("dead");
  await bench.create("q", { deadLetter: { queue: "dead", maximumReceives: 1 } });
  const job = await bench.holdOne({ worker: "web-2:1" });
  await bench.release("q", job, { failure: "broken" });
  bench.settle();
  const peek = { state: "all", after: 0, limit: 10, bodyBytes: 0 } as const;
  const find = { text: job.messageId, queues: ["dead"] };
  for (const worker of ["web-2:1", undefined]) {
    const mayRead = (queue: string): boolean => queue === "dead" || worker !== undefined;
    const page = await bench.run((broker) => broker.peekMessages(context(), "dead", peek, mayRead));
    const found = await bench.run((broker) => broker.findMessages(context(), find, mayRead));
    for (const message of [page.messages[0], found.matches[0]?.message])
      expect(message?.job?.attempts.map((attempt) => attempt.worker)).toEqual([worker]);
  }
});

test("a blocked FIFO message names an SQS consumer by key and address, and an expiry is no crash", async () => {
  const bench = new WorkerBench();
  await bench.create("q.fifo", FIFO);
  await bench.sendOne("q.fifo", "a", { groupId: "g", deduplicationId: "a" });
  const id = await bench.sendOne("q.fifo", "b", { groupId: "g", deduplicationId: "b" });
  const caller = { ...context(), principal: "key", from: "192.0.2.1" };
  await bench.run((broker) =>
    broker.receive(caller, "q.fifo", { maxMessages: 1, visibilityTimeoutMs: 2_000 }),
  );
  expect((await bench.explain("q.fifo", id)).text).toContain(
    "which is running for less than a second on key@192.0.2.1",
  );
  bench.cluster.advance(3_000);
  const { work } = await bench.run((broker) => broker.listWorkers(context(), "q.fifo"));
  expect(work?.hosts).toMatchObject([{ host: "192.0.2.1", failed: 1, crashes: 0 }]);
});
