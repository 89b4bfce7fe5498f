/** Tests the Prometheus metrics of single-node and three-node clusters. */
import { encodeUtf8, monotonic } from "@kqueuey/base";
import { COMMAND } from "@kqueuey/queue";
import { expect, onTestFinished, test, vi } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { BEFORE_GROUPS, migrate } from "../../../test/old-data.ts";
import {
  FIFO,
  intercept,
  message,
  numbered,
  PartitionBench,
} from "../../../test/partition-bench.ts";
import { TopicBench } from "../../../test/topic-bench.ts";
import { CallAborter } from "../../broker/call-signal.ts";
import { ReplicatedSettings } from "../../broker/queues/replicated-settings.ts";
import { recordBackup } from "../../broker/settings/last-backup.ts";
import { nodeClock } from "../../host/clock.ts";
import { raiseLevel } from "../../members/feature-level.ts";
import { NodeHistory } from "../../observe/findings/node-history.ts";
import { CallMetrics } from "../../observe/metrics/call-metrics.ts";
import { METRICS } from "../../observe/metrics/catalogue.ts";
import { Histogram } from "../../observe/metrics/histogram.ts";
import { renderNodeMetrics } from "../../observe/metrics/node-metrics.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { createMetricsHandler } from "./metrics.ts";

const call = { principal: "tester", signal: new CallAborter() };
const NO_SETTINGS = { attributes: {}, extra: {}, tags: {} };

async function expose(
  node: MemoryCluster["leader"],
  calls: CallMetrics,
  {
    queuesMax = 500,
    names = [],
    judgesQueues = false,
  }: { queuesMax?: number; names?: readonly string[]; judgesQueues?: boolean } = {},
  freeBytes: Promise<number> = Promise.resolve(1_000),
): Promise<string> {
  const syncTimes = new Histogram();
  syncTimes.observe(3);
  const bytes = await renderNodeMetrics(
    {
      edges: undefined,
      engine: node.engine,
      history: new NodeHistory(node.engine, syncTimes, 0),
      diagnoses: { conditions: [], memoryHolders: [], failingCalls: [], missingQueues: [] },
      calls,
      ...(judgesQueues && { queueHealth: node.broker }),
      version: "1.2.3",
      syncTimes,
      commitTimes: syncTimes,
      peers: [2, 3],
      monotonicMs: () => nodeClock.monotonicMs(),
      isPeerUp: (peer) => peer === 2,
      conditions: () => ["disk.full"],
      unreadyReason: () => undefined,
      connections: () => 4,
      longestIterationMs: () => 12,
      memoryBudgetBytes: 800_000_000,
      freeBytes: () => freeBytes,
    },
    queuesMax,
    names,
  );
  return bytes.toString();
}

/** Leaves job events, a priority, a slot and a blocked message group in two queues. */
async function useJobControl(bench: PartitionBench): Promise<void> {
  await bench.create("jobs");
  await bench.create("jobs.fifo", FIFO);
  const job = { slot: "s", priority: "high" };
  for (const body of ["old", "new"]) await bench.send("jobs", [message(body, { job })]);
  await bench.send("jobs.fifo", [message("a", { groupId: "g" })]);
  await bench.receive("jobs.fifo");
  // A parent is stalled once its only child has expired.
  const [sent] = await bench.send("jobs", [message("parent", { job: { children: 1 } })]);
  const parent = { queue: "jobs", id: sent?.messageId ?? "", index: 0 };
  await bench.send("jobs", [message("child", { job: { parent, ttlMs: 1 } })]);
  bench.cluster.advance(2_000);
}

/** Leaves a dropped copy and, while deliveries are held, a waiting one. */
async function useTopics(bench: TopicBench): Promise<void> {
  await bench.createTopic("events");
  for (const queue of ["missing", "jobs"])
    await bench.subscribe("events", queue, { dropsCopies: true });
  await bench.publishEach("events", ["a"]);
}

/** Parses the exposition format into values keyed by metric name and labels. */
function read(text: string): Map<string, number> {
  const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  return new Map(
    lines.map((line) => {
      const at = line.lastIndexOf(" ");
      return [line.slice(0, at), Number(line.slice(at + 1))];
    }),
  );
}

test("the leader exports metrics for its calls, its queues and its WAL", async () => {
  const { leader } = new MemoryCluster({ nodes: 3 });
  const calls = new CallMetrics(() => nodeClock.monotonicMs());
  const broker = calls.measure(leader.broker);
  await broker.createQueue(call, "orders", NO_SETTINGS);
  const messages = ["a", "b", "c"].map((text) => ({ body: encodeUtf8(text), attributes: [] }));
  await broker.send(call, "orders", messages);
  await broker.receive(call, "orders", { maxMessages: 1 });
  await expect(broker.send(call, "other", messages)).rejects.toThrow("other");
  const values = read(await expose(leader, calls));
  expect(Object.fromEntries(values)).toMatchObject({
    'kqueuey_condition{condition="disk.full"}': 1,
    'kqueuey_condition{condition="clock.wrong"}': 0,
    'kqueuey_call_seconds_count{operation="send"}': 2,
    'kqueuey_call_seconds_bucket{operation="send",le="+Inf"}': 2,
    'kqueuey_calls_failed_total{operation="send",code="QUEUE_NOT_FOUND"}': 1,
    'kqueuey_messages_total{operation="send"}': 3,
    'kqueuey_messages_total{operation="receive"}': 1,
    'kqueuey_queue_messages{queue="orders",state="available"}': 2,
    'kqueuey_queue_messages{queue="orders",state="in_flight"}': 1,
    'kqueuey_queue_sent_total{queue="orders"}': 3,
    'kqueuey_queue_received_total{queue="orders"}': 1,
    'kqueuey_queue_removed_total{queue="orders"}': 0,
    'kqueuey_messages{state="available"}': 2,
    'kqueuey_log_sync_seconds_bucket{le="0.005"}': 1,
    'kqueuey_log_sync_seconds_bucket{le="0.0025"}': 0,
    'kqueuey_peer_up{peer="3"}': 0,
    kqueuey_leader: 1,
    kqueuey_connections: 4,
    kqueuey_loop_iteration_max_seconds: 0.012,
  });
});

test("the exported metrics are exactly those in the metric catalogue", async () => {
  const bench = new JobBench(BEFORE_GROUPS);
  for (const queue of ["in-group-0", "draining"]) await bench.create(queue);
  await bench.sendEach("draining", ["a"]);
  migrate(bench.cluster);
  await bench.set("draining", { partitions: 2 });
  const { leader } = bench.cluster;
  bench.cluster.advanceUntil("one node leads all groups", () =>
    bench.cluster.gatherLeadership(leader),
  );
  const calls = new CallMetrics(() => nodeClock.monotonicMs());
  const broker = calls.measure(leader.broker);
  await broker.createQueue(call, "q", NO_SETTINGS);
  const deadLetter = { queue: "q", maximumReceives: 1 };
  await broker.createQueue(call, "source", { ...NO_SETTINGS, attributes: { deadLetter } });
  await recordBackup(
    new ReplicatedSettings(leader.engine, leader.host),
    new URLSearchParams({ place: "here", madeAtMs: "5000" }),
    5_000,
  );
  await broker.describeQueue(call, "none").catch(() => undefined);
  await broker.pauseQueue(call, "q", true);
  await bench.finish(raiseLevel(leader.engine));
  bench.cluster.advance(2_000);
  await useJobControl(bench);
  intercept(leader, (_, request) =>
    request.kind === "command" && request.command[0] === COMMAND.deliver ? "held" : undefined,
  );
  await bench.sendEach("source", ["a"]);
  const messages = [{ queue: "draining", message: message("in transit") }];
  await bench.complete("source", await bench.receiveOne("source"), { messages });
  await useTopics(new TopicBench(bench.cluster));
  await broker.pauseQueue(call, "draining", true);
  const text = await expose(leader, calls, { judgesQueues: true });
  const exported = [...text.matchAll(/^# TYPE (\S+) /gm)].map(([, name]) => name);
  expect(exported.sort()).toEqual(Object.keys(METRICS).sort());
  expect(read(text).get('kqueuey_queue_paused{queue="q"}')).toBe(1);
  expect(text.match(/^kqueuey_queue_dead_letters.*/gm)).toEqual([
    'kqueuey_queue_dead_letters{queue="q"} 0',
  ]);
  expect(read(text).get("kqueuey_last_backup_timestamp_seconds")).toBe(5);
});

test("a node that leads no group exports no queue metrics, so that sums over all nodes are correct", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const { leader, follower } = cluster;
  cluster.advanceUntil("one node leads all groups", () => cluster.gatherLeadership(leader));
  const text = await expose(follower, new CallMetrics(() => 0));
  expect(text).toContain("kqueuey_leader 0");
  expect(text).not.toContain("kqueuey_messages{");
});

test("when there are more queues than the limit, those with the most messages are exported", async () => {
  const { leader } = new MemoryCluster();
  const { broker } = leader;
  for (const name of ["a", "b", "c"]) await broker.createQueue(call, name, NO_SETTINGS);
  await broker.send(call, "b", [{ body: encodeUtf8("x"), attributes: [] }]);
  const values = read(await expose(leader, new CallMetrics(() => 0), { queuesMax: 1 }));
  const named = [...values.keys()].filter((name) => name.startsWith("kqueuey_queue_oldest"));
  expect(named).toEqual(['kqueuey_queue_oldest_seconds{queue="b"}']);
  expect(values.get("kqueuey_queues")).toBe(3);
});

test("the totals of managed dead-letter queues do not depend on the limit of queues", async () => {
  const { leader } = new MemoryCluster();
  const { broker } = leader;
  await broker.createQueue(call, "q", { ...NO_SETTINGS, attributes: { jobs: { attempts: 1 } } });
  for (const name of ["q", "q", "q.dead"]) await broker.send(call, name, [message("x")]);
  const values = read(await expose(leader, new CallMetrics(() => 0), { queuesMax: 0 }));
  expect(Object.fromEntries(values)).toMatchObject({
    kqueuey_queues: 2,
    kqueuey_managed_queues: 1,
    'kqueuey_messages{state="available"}': 3,
    'kqueuey_managed_messages{state="available"}': 1,
  });
});

test("a queue that the scrape names is exported once, whatever its size", async () => {
  const { leader } = new MemoryCluster();
  for (const name of ["a", "b", "c"]) await leader.broker.createQueue(call, name, NO_SETTINGS);
  const selection = { queuesMax: 1, names: ["a", "c", "missing"] };
  const text = await expose(leader, new CallMetrics(() => 0), selection);
  expect(text.match(/(?<=^kqueuey_queue_sent_total\{queue=")\w+/gm)).toEqual(["a", "c"]);
});

test("exporting many queues yields to the event loop and omits no queue", async () => {
  const { leader } = new MemoryCluster();
  const names = Array.from({ length: 1_600 }, (_, at) => `q${at}`);
  await Promise.all(names.map((name) => leader.broker.createQueue(call, name, NO_SETTINGS)));
  let iterations = 0;
  const count = (): void => {
    iterations += 1;
    next = setImmediate(count);
  };
  let next = setImmediate(count);
  const values = read(await expose(leader, new CallMetrics(() => 0), { queuesMax: names.length }));
  clearImmediate(next);
  expect(iterations).toBeGreaterThanOrEqual(4);
  const exported = [...values.keys()].filter((name) => name.startsWith("kqueuey_queue_oldest"));
  expect(exported).toHaveLength(names.length);
});

test("an unresponsive disk omits only the free-space metric", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const { leader } = new MemoryCluster();
  const never = new Promise<number>(() => undefined);
  const exported = expose(leader, new CallMetrics(() => 0), {}, never);
  await vi.advanceTimersByTimeAsync(1_000);
  const text = await exported;
  expect(text).toContain("kqueuey_leader 1");
  expect(text).not.toContain("kqueuey_disk_free_bytes");
});

test("/metrics parses the queues parameter and rejects invalid values and methods", async () => {
  const handler = createMetricsHandler((queuesMax, names) =>
    Promise.resolve(encodeUtf8([queuesMax, ...names].join())),
  );
  const scrape = async (method: string, query: string): Promise<readonly [number, string]> => {
    const { status, body } = await handler.handle({
      method,
      query,
      path: "/metrics",
      header: () => undefined,
      body: new Uint8Array(0),
      origin: "http://localhost",
      signal: new CallAborter(),
    });
    return [status, Buffer.from(body).toString()];
  };
  expect(await scrape("GET", "")).toEqual([200, "500"]);
  expect(await scrape("GET", "queues=2000")).toEqual([200, "2000"]);
  expect(await scrape("GET", "queue=a&queue=b")).toEqual([200, "500,a,b"]);
  expect(await scrape("GET", "queues=all")).toEqual([
    400,
    expect.stringContaining("must be an integer"),
  ]);
  expect(await scrape("POST", "")).toEqual([405, expect.stringContaining("GET")]);
});

test("a queue that expiry has emptied reports its expired messages, although it is not among the largest", async () => {
  const cluster = new MemoryCluster();
  const { broker } = cluster;
  const message = { body: encodeUtf8("a"), attributes: [] };
  await broker.createQueue(call, "large", NO_SETTINGS);
  await broker.createQueue(call, "short", { ...NO_SETTINGS, attributes: { retentionMs: 60_000 } });
  await broker.send(call, "large", [message]);
  await broker.send(call, "short", [message, message]);
  cluster.advance(63_000);
  const text = await expose(cluster.leader, new CallMetrics(() => nodeClock.monotonicMs()), {
    queuesMax: 1,
  });
  expect(text.match(/^kqueuey_\w+_expired_total.*/gm)?.sort()).toEqual([
    "kqueuey_messages_expired_total 0",
    'kqueuey_messages_expired_total{group="1"} 2',
    'kqueuey_queue_expired_total{queue="large"} 0',
    'kqueuey_queue_expired_total{queue="short"} 2',
  ]);
});

test("with data groups, the nodes together export every queue and every message once", async () => {
  const cluster = new MemoryCluster({ nodes: 4 });
  const { broker } = cluster;
  await broker.createQueue(call, "dead", NO_SETTINGS);
  const attributes = { deadLetter: { queue: "dead", maximumReceives: 1 } };
  const names = ["a", "b", "c", "d"];
  for (const name of names) {
    await broker.createQueue(
      call,
      name,
      name === "a" ? { ...NO_SETTINGS, attributes } : NO_SETTINGS,
    );
    await broker.send(call, name, [{ body: encodeUtf8("x"), attributes: [] }]);
  }
  await broker.pauseQueue(call, "b", true);
  // The health of the peers is judged by the cluster's virtual clock.
  const clock = vi.spyOn(nodeClock, "monotonicMs").mockReturnValue(monotonic(cluster.time.nowMs));
  onTestFinished(() => clock.mockRestore());
  const texts = await Promise.all(
    cluster.nodes.map((node) => expose(node, new CallMetrics(() => 0))),
  );
  const samples = texts.flatMap((text) => [...read(text)]);
  const valuesOf = (prefix: string): number[] =>
    samples.filter(([name]) => name.startsWith(prefix)).map(([, value]) => value);
  const sumOf = (prefix: string): number => valuesOf(prefix).reduce((sum, each) => sum + each, 0);
  for (const name of names)
    expect(valuesOf(`kqueuey_queue_messages{queue="${name}",state="available"}`)).toEqual([1]);
  expect(sumOf("kqueuey_messages{")).toBe(4);
  expect(valuesOf("kqueuey_queues")).toEqual([5]);
  expect(valuesOf("kqueuey_queue_paused")).toEqual([1]);
  expect(valuesOf("kqueuey_queue_dead_letters")).toEqual([0]);
  expect([sumOf("kqueuey_leader"), sumOf("kqueuey_group_leader")]).toEqual([1, 4]);
  expect(valuesOf("kqueuey_group_replicas_ready")).toEqual([3, 3, 3, 3]);
  expect(valuesOf('kqueuey_term{group="1"}')).toHaveLength(3);
});

test("a long poll of a partitioned queue is reported by the node that took it, even if that leads no group", async () => {
  const bench = new PartitionBench();
  const { cluster } = bench;
  const { leader, follower } = cluster;
  await bench.create("q", { partitions: 2 });
  cluster.advanceUntil("one node leads all groups", () => cluster.gatherLeadership(leader));
  void follower.broker.receive(call, "q", { maxMessages: 1, waitMs: 20_000 });
  await bench.describe("q");
  const waitingAt = async (node: MemoryCluster["leader"]) =>
    read(await expose(node, new CallMetrics(() => 0))).get("kqueuey_receives_waiting");
  expect([await waitingAt(follower), await waitingAt(leader)]).toEqual([1, 0]);
});

test("each partition is reported once, and a queue that leaves group 0 is counted once", async () => {
  const bench = new PartitionBench(BEFORE_GROUPS);
  for (const queue of ["dead", "old"]) await bench.create(queue);
  await bench.set("old", { deadLetter: { queue: "dead", maximumReceives: 1 } });
  await bench.sendEach("dead", ["in group 0"]);
  migrate(bench.cluster);
  await bench.set("dead", { partitions: 4 });
  await bench.sendEach("dead", numbered("m", 20));
  bench.cluster.advance(200);
  const texts = await Promise.all(
    bench.cluster.nodes.map((node) => expose(node, new CallMetrics(() => 0))),
  );
  const lines = texts.flatMap((text) => text.split("\n"));
  const seriesOf = (start: string) => lines.filter((line) => line.startsWith(start));
  // Messages that were sent to a dead-letter queue are no dead letters.
  for (const [name, total] of Object.entries({ sent_total: 21, dead_letters: 0 })) {
    const series = read(seriesOf(`kqueuey_queue_${name}{queue="dead"`).join("\n"));
    const labels = ["", ...[0, 1, 2, 3].map((index) => `,partition="1-${index}"`)];
    expect(new Set(series.keys())).toEqual(
      new Set(labels.map((label) => `kqueuey_queue_${name}{queue="dead"${label}}`)),
    );
    expect([...series.values()].reduce((sum, value) => sum + value, 0)).toBe(total);
  }
  expect(seriesOf("kqueuey_queue_sent_total")).toHaveLength(6);
  expect(
    ["kqueuey_queues ", "kqueuey_queue_in_group_0", "kqueuey_queue_draining"].flatMap(seriesOf),
  ).toEqual([
    "kqueuey_queues 2",
    'kqueuey_queue_in_group_0{queue="old"} 1',
    'kqueuey_queue_draining_partitions{queue="dead"} 1',
  ]);
});
