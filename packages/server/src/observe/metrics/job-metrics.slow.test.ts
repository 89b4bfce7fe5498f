/** Tests the per-queue metrics of failures and job control. */
import { monotonic } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, FIFO, message, numbered } from "../../../test/partition-bench.ts";
import { ExpiryLog } from "../expiry-log.ts";
import { readDeadLetterBytes } from "../findings/node-facts.ts";
import { Exposition } from "./exposition.ts";
import { addLedQueueMetrics } from "./queue-metrics.ts";

/** Returns the sorted series of a node that match a pattern. */
async function scrape(
  { cluster }: JobBench,
  pattern: RegExp,
  queuesMax = 500,
  { engine } = cluster.node,
): Promise<string[]> {
  const exposition = new Exposition();
  const sources = { engine, monotonicMs: () => monotonic(cluster.time.nowMs) };
  await addLedQueueMetrics(exposition, sources, { queuesMax, names: new Set() });
  const lines = exposition.bytes().toString().split("\n");
  return lines.filter((line) => !line.startsWith("#") && pattern.test(line)).sort();
}

const JOB_SERIES = /_(failures_total|job_|priority_|waiting_message_)/;

test("a queue without job features has only a failure counter", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q");
  await bench.sendEach("q", ["a"]);
  await bench.drain("q");
  expect(await scrape(bench, JOB_SERIES)).toEqual(['kqueuey_queue_failures_total{queue="q"} 0']);
});

test("failures, job events and job counts are exported", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q");
  const id = await bench.sendOne("q", "failing");
  await bench.release("q", await bench.receiveOne("q"), { failure: "broken" });
  await bench.receiveOne("q", 1_000);
  bench.cluster.advance(2_000);
  await bench.run((broker) => broker.cancelMessage(context(), "q", { messageId: id }));
  for (const body of ["old", "new"]) await bench.sendOne("q", body, { job: { slot: "s" } });
  await bench.sendOne("q", "urgent", { job: { priority: "high" } });
  expect(await scrape(bench, JOB_SERIES)).toEqual([
    'kqueuey_queue_failures_total{queue="q"} 2',
    'kqueuey_queue_job_events_total{queue="q",event="cancelled"} 1',
    'kqueuey_queue_job_events_total{queue="q",event="failed"} 1',
    'kqueuey_queue_job_events_total{queue="q",event="lease_expired"} 1',
    'kqueuey_queue_job_events_total{queue="q",event="replaced"} 1',
    'kqueuey_queue_job_records{queue="q",kind="slots"} 1',
    'kqueuey_queue_priority_messages{queue="q",priority="high"} 1',
  ]);
});

test("a stalled parent is exported even if other queues are larger", async () => {
  const bench = new JobBench({ nodes: 1 });
  for (const queue of ["large", "parents"]) await bench.create(queue);
  await bench.sendEach("large", numbered("m", 3));
  await bench.sendOne("parents", "parent", { job: { children: 1 } });
  expect(await scrape(bench, /stalled_parents/, 1)).toEqual([]);
  bench.cluster.advance(25 * 3_600_000);
  expect(await scrape(bench, /stalled_parents/, 1)).toEqual([
    'kqueuey_queue_stalled_parents{queue="parents"} 1',
  ]);
});

test("the end of a time to live is a job event, and is not reported as a loss to retention", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q");
  await bench.sendOne("q", "short-lived", { job: { ttlMs: 1_000 } });
  bench.cluster.advance(3_000);
  expect(await scrape(bench, /expired/)).toEqual([
    'kqueuey_queue_expired_total{queue="q"} 0',
    'kqueuey_queue_job_events_total{queue="q",event="ttl_expired"} 1',
  ]);
  const warn = vi.fn();
  for (const { machine } of bench.cluster.node.engine.replicas()) {
    new ExpiryLog({ warn }).check(machine, 0);
    expect(machine.expired).toBe(0);
  }
  expect(warn).not.toHaveBeenCalled();
});

test("beyond the limit of queues, only the size of a dead-letter queue is exported", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.createWithDeadLetters();
  await bench.deadLetter("q", "a");
  await bench.create("large");
  await bench.sendEach("large", numbered("m", 3));
  expect(await scrape(bench, /queue="(q|dead)"/, 1)).toEqual([
    'kqueuey_queue_dead_letters{queue="dead"} 1',
  ]);
  expect(await scrape(bench, /_dead_letters/)).toHaveLength(1);
});

test("every node measures the memory of dead letters, which grows with their reasons", async () => {
  const bench = new JobBench({ nodes: 3 });
  const read = (): number[] =>
    bench.cluster.nodes.map(({ engine }) => {
      for (const { machine } of engine.replicas()) machine.meter.update();
      return readDeadLetterBytes(engine);
    });
  const fail = async (failure: string): Promise<number> => {
    await bench.sendOne("q", "job");
    await bench.release("q", await bench.receiveOne("q"), { failure, isFinal: true });
    bench.settle();
    return Math.min(...read());
  };
  await bench.create("q", { jobs: { attempts: 5 } });
  await bench.create("live");
  await bench.sendEach("live", ["a"]);
  expect(read()).toEqual([0, 0, 0]);
  const [first, short, long] = [await fail("x"), await fail("x"), await fail("x".repeat(250))];
  expect(long - short).toBeGreaterThan(short - first + 200);
  await bench.set("q", { jobs: { attempts: 0 } });
  bench.settle();
  expect(Math.min(...read())).toBe(long);
});

test("run times, workers and the oldest running job are exported, and start at 0", async () => {
  const bench = new JobBench({ nodes: 1 });
  const read = async (name: string): Promise<number[]> =>
    (await scrape(bench, new RegExp(`^kqueuey_queue_${name}`))).map((line) =>
      Math.round(Number(line.split(" ")[1])),
    );
  await bench.create("q");
  expect(await read("run_seconds_count")).toEqual([0]);
  await bench.sendEach("q", ["short", "long"]);
  const short = await bench.receiveOne("q");
  await bench.receiveOne("q");
  bench.cluster.advance(2_000);
  await bench.acknowledge("q", [short]);
  bench.cluster.advance(3_000);
  const expected = {
    workers: 1,
    running_oldest_seconds: 5,
    longest_run_seconds: 2,
    run_seconds_sum: 2,
    run_seconds_count: 1,
    'run_seconds_bucket.*le="1"': 0,
    'run_seconds_bucket.*le="10"': 1,
    'run_seconds_bucket.*le="60"': 1,
  };
  for (const [name, value] of Object.entries(expected))
    expect(await read(name), name).toEqual([value]);
});

test("small failing and stalled queues get their series within the limit of queues", async () => {
  const bench = new JobBench({ nodes: 1 });
  for (const queue of ["a", "b", "c", "d", "e", "f"]) {
    await bench.create(queue);
    await bench.sendEach(queue, numbered("m", 4));
    await bench.acknowledge(queue, [await bench.receiveOne(queue)]);
  }
  await bench.create("failing", { jobs: { attempts: 1 } });
  for (const queue of ["hung", "unconsumed"]) await bench.create(queue);
  for (const queue of ["failing", "hung", "unconsumed"]) await bench.sendOne(queue, "m");
  await bench.release("failing", await bench.receiveOne("failing"), { failure: "broken" });
  await bench.receiveOne("hung");
  const reported = async (queuesMax: number) =>
    (await scrape(bench, /^kqueuey_queue_workers/, queuesMax)).map((line) => line.split('"')[1]);
  expect(await reported(6)).toEqual(["a", "b", "c", "failing", "hung", "unconsumed"]);
  expect(await reported(4)).toEqual(["a", "b", "failing", "hung"]);
  expect(await reported(0)).toEqual([]);
});

/** Returns the numbers of startable and running jobs, summed over all partitions. */
async function runnableJobs(bench: JobBench): Promise<number[]> {
  const lines = await scrape(bench, /^kqueuey_queue_runnable_jobs/);
  return ["startable", "running"].map((state) =>
    lines
      .filter((line) => line.includes(`state="${state}"`))
      .reduce((sum, line) => sum + Number(line.split(" ")[1]), 0),
  );
}

test("a queue's limit caps its startable jobs, and its running jobs count towards that limit", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q", { jobs: { limit: { inFlight: 2 } } });
  await bench.sendEach("q", numbered("m", 5));
  expect(await runnableJobs(bench)).toEqual([2, 0]);
  await bench.receiveOne("q");
  expect(await runnableJobs(bench)).toEqual([1, 1]);
});

test.each([
  ["no limit", {}, 27],
  ["a group limit", { jobs: { groupLimit: { inFlight: 2 } } }, 12],
  ["FIFO order", FIFO, 6],
])(
  "with %s, the startable jobs of old and new partitions match the receives, and a pause leaves only the running jobs",
  async (_what, attributes, expected) => {
    const bench = new JobBench({ nodes: 1 });
    const queue = attributes === FIFO ? "q.fifo" : "q";
    const sendToGroups = async (count: number): Promise<void> => {
      for (const body of numbered(`${count}-`, 3))
        await bench.send(
          queue,
          numbered("g", count).map((groupId) => message(body, { groupId })),
        );
    };
    await bench.create(queue, attributes);
    await sendToGroups(3);
    await bench.set(queue, { partitions: 3 });
    await sendToGroups(6);
    expect(await runnableJobs(bench)).toEqual([expected, 0]);
    await bench.receiveOne(queue);
    await bench.run((broker) => broker.pauseQueue(context(), queue, true));
    expect(await runnableJobs(bench)).toEqual([0, 1]);
    await bench.run((broker) => broker.pauseQueue(context(), queue, false));
    for (let running = 1; running < expected; running++) await bench.receiveOne(queue);
    expect(await bench.receive(queue)).toEqual([]);
    expect(await runnableJobs(bench)).toEqual([0, expected]);
  },
);

test.each(["limit", "groupLimit"])(
  "jobs that wait for the rate of a %s become startable although no worker is polling",
  async (name) => {
    const bench = new JobBench({ nodes: 1 });
    await bench.create("q", { jobs: { [name]: { rate: { count: 2, perMs: 4_000, burst: 2 } } } });
    for (const body of numbered("m", 5)) await bench.sendOne("q", body, { groupId: "g" });
    await bench.drain("q");
    expect(await runnableJobs(bench)).toEqual([0, 0]);
    bench.cluster.advance(4_500);
    expect(await runnableJobs(bench)).toEqual([2, 0]);
  },
);
