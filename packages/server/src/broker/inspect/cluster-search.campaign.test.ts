/** Tests the search across queues on an in-memory cluster whose nodes take turns serving the calls. */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { brokerDefaults } from "../../../test/default-deps.ts";
import {
  bodiesOf,
  context,
  FIFO,
  intercept,
  message,
  numbered,
} from "../../../test/partition-bench.ts";
import { A, B, ONLY_A, PublishBench } from "../../../test/publish-bench.ts";
import { QueueCalls } from "../calls/queue-calls.ts";
import type { FindQuery, FoundPage } from "../find-api.ts";
import { ClusterSearch } from "./cluster-search.ts";
import { encodeCursor, newScan } from "./search-cursor.ts";
import { SearchRate } from "./search-rate.ts";

const TRACKED = { jobs: { historyMs: 3_600_000, attempts: 1 } };

class SearchBench extends PublishBench {
  find(text: string, query: Partial<FindQuery> = {}, mayRead?: (queue: string) => boolean) {
    return this.run((api) => api.findMessages(context(), { text, queues: [], ...query }, mayRead));
  }

  /** Lets the available messages of a queue use up their only attempt. */
  async fail(queue: string): Promise<void> {
    await this.receive(queue, { visibilityTimeoutMs: 1_000 });
    this.cluster.advance(1_500);
    await this.receive(queue);
    this.awaitTransfers();
  }

  async fill(queue: string, thousands: number): Promise<void> {
    await this.create(queue);
    const batch = numbered("m", 1_000).map((body) => message(body));
    for (let left = thousands; left > 0; left--) await this.send(queue, batch);
  }
}

const pathOf = ({ matches }: FoundPage): string[] =>
  matches.map(({ queue, state, message }) =>
    `${queue} ${state} ${message.finished?.outcome ?? ""}`.trim(),
  );
const gapsOf = ({ gaps }: FoundPage) =>
  Object.fromEntries(gaps.map(({ reason, queues }) => [reason, queues]));

test.each([1, 3])(
  "with %i partitions, a text is found in every state, in time order",
  async (partitions) => {
    const bench = new SearchBench();
    for (const queue of ["e", "d", "c", "b", "a"]) {
      await bench.create(queue, { partitions, ...TRACKED });
      await bench.send(queue, [
        message("Order 4711", queue === "b" ? { delayMs: 600_000 } : {}),
        message("other"),
      ]);
      bench.cluster.advance(10);
    }
    await bench.drain("e");
    await bench.fail("d");
    await bench.receive("c");
    const found = await bench.find("order 4711");
    const path = [
      "e finished done",
      "d finished dead",
      "d dead",
      "c in_flight",
      "b delayed",
      "a available",
    ];
    expect(pathOf(found)).toEqual(path);
    expect(found).toMatchObject({ gaps: [], cursor: "", queuesSearched: 5, examined: 12 });
    expect(pathOf(await bench.find("4711", { queues: ["d"] }))).toEqual(path.slice(1, 3));
    const { sentAtMs } = must(found.matches[4], "the delayed message").message;
    const inRange = await bench.find("4711", { sinceMs: sentAtMs, untilMs: sentAtMs });
    expect(pathOf(inRange)).toEqual([...path.slice(0, 2), "b delayed"]);
  },
);

test.each([true, false])(
  "a publish id finds each copy and its outcome (raw: %s)",
  async (isRaw) => {
    const bench = new SearchBench();
    await bench.createTopic("t");
    for (const queue of ["done", "failed", "waits"]) {
      await bench.create(queue, TRACKED);
      await bench.subscribe("t", queue, { isRaw, ...ONLY_A });
    }
    const published = await bench.publish("t", [message(A), message(A), message(B)]);
    expect(published.map(({ matched }) => matched)).toEqual([3, 3, 0]);
    await bench.drain("done");
    await bench.fail("failed");
    const { messageId } = must(published[1], "a result");
    const path = ["done finished done", "failed finished dead", "failed dead", "waits available"];
    expect(pathOf(await bench.find(messageId, { by: "id" }))).toEqual(path);
    expect(pathOf(await bench.find(messageId.slice(0, 8)))).toEqual(path);
    expect(pathOf(await bench.find(messageId.slice(0, 8), { by: "id" }))).toEqual(path);
    expect(pathOf(await bench.find(messageId.slice(0, 7), { by: "id" }))).toEqual([]);
  },
);

test("the id of a follow-up publish finds its raw copy", async () => {
  const bench = new SearchBench({ nodes: 1 });
  await bench.createTopic("t");
  await bench.create("q");
  await bench.subscribe("t", "q", { isRaw: true });
  await bench.send("q", [message("job")]);
  const { receiptHandle } = must((await bench.receive("q"))[0], "the job");
  const messages = [{ queue: "t", isTopic: true, message: message("event") }];
  const { messageIds } = await bench.run((api) =>
    api.complete(context(), "q", { receiptHandle, messages }),
  );
  expect(pathOf(await bench.find(must(messageIds[0], "an id")))).toEqual(["q available"]);
});

test("keys and groups are compared exactly, and a short text does not match random ids", async () => {
  const bench = new SearchBench({ nodes: 1 });
  await bench.create("q.fifo", FIFO);
  await bench.send("q.fifo", [
    message("x", { groupId: "k" }),
    message("y", { groupId: "kk", deduplicationId: "k" }),
  ]);
  const found = async (text: string, query?: Partial<FindQuery>) =>
    (await bench.find(text, query)).matches.map((each) => each.message);
  expect(bodiesOf(await found("k", { by: "group" }))).toEqual(["x"]);
  expect(bodiesOf(await found("k", { by: "key" }))).toEqual(["y"]);
  const { messageId, deduplicationId = "" } = must((await found("x"))[0], "a match");
  for (const id of [messageId, deduplicationId]) {
    expect(await found(id.slice(0, 4))).toEqual([]);
    expect(bodiesOf(await found(id))).toEqual(["x"]);
  }
});

test("a large backlog hides no other queue, id or key, and the cursor reaches its end", async () => {
  const bench = new SearchBench({ nodes: 1 });
  await bench.fill("a", 10);
  await bench.create("z");
  const [last] = await bench.send("a", [message("needle", { deduplicationId: "key" })]);
  await bench.send("z", [message("needle")]);
  for (const [text, ...paths] of [
    ["needle", ["z available"], ["a available"]],
    ["key", ["a available"], []],
    [must(last, "a result").messageId, ["a available"], []],
  ] as const) {
    const first = await bench.find(text);
    const second = await bench.find(text, { cursor: first.cursor });
    expect([pathOf(first), pathOf(second)]).toEqual(paths);
    expect(gapsOf(first)).toMatchObject({ unfinished: ["a"] });
    expect(second).toMatchObject({ cursor: "", examined: 10_002 - first.examined });
  }
  expect((await bench.find("m")).matches).toHaveLength(100);
});

test("the cursor visits each of many queues once", async () => {
  const bench = new SearchBench({ nodes: 1 });
  const names = numbered("q", 130).sort();
  for (const name of names) {
    await bench.create(name);
    await bench.send(name, [message("x")]);
  }
  const first = await bench.find("x");
  const second = await bench.find("x", { cursor: first.cursor });
  expect([...first.matches, ...second.matches].map(({ queue }) => queue).sort()).toEqual(names);
  await expect(bench.find("x", { cursor: "?" })).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
  });
  await expect(bench.find("x", { queues: ["none"] })).rejects.toMatchObject({
    code: "QUEUE_NOT_FOUND",
  });
});

test("the result names what was left out, and a silent queue does not fail the search", async () => {
  const bench = new SearchBench({ nodes: 1 });
  await bench.create("full", { jobs: { maxMessages: 1 } });
  for (const queue of ["late", "silent"]) await bench.create(queue);
  await bench.createTopic("t");
  await bench.subscribe("t", "full");
  await bench.publishEach("t", ["x".repeat(20_000), "needle"]);
  await bench.send("late", [message("needle")]);
  bench.cluster.advance(5_000);
  await bench.set("late", TRACKED);
  const silent = bench.metadata.findQueue("silent")?.queueId;
  intercept(bench.cluster.node, (_, request) =>
    request.kind === "describe" && request.queueId === silent ? "held" : undefined,
  );
  const found = await bench.find("needle");
  expect(pathOf(found)).toEqual(["late available"]);
  expect(gapsOf(found)).toEqual({
    in_transit: ["full"],
    long_bodies: ["full"],
    no_history: ["full"],
    short_history: ["late"],
    unavailable: ["silent"],
  });
});

test("a hidden queue is not named, counted or read, even with the cursor of another caller", async () => {
  const bench = new SearchBench({ nodes: 1 });
  await bench.create("shared");
  await bench.create("hidden", { deadLetter: { queue: "shared", maximumReceives: 1 } });
  await bench.send("hidden", [message("x")]);
  await bench.fail("hidden");
  await bench.send("hidden", [message("x")]);
  expect(pathOf(await bench.find("x"))).toEqual(["hidden dead", "hidden available"]);
  for (const cursor of [
    "",
    encodeCursor({ lastQueue: "a", scans: [newScan("hidden", "messages")] }),
  ]) {
    const found = await bench.find("x", { cursor }, (queue) => queue !== "hidden");
    expect(found).toMatchObject({ matches: [{ queue: "shared" }], examined: 1, queuesSearched: 1 });
    expect(JSON.stringify(found)).not.toContain("hidden");
  }
});

test("the searches of a node share one rate, and a ninth is throttled", async () => {
  const bench = new SearchBench({ nodes: 1 });
  await bench.fill("q", 1);
  const { time, node } = bench.cluster;
  const search = new ClusterSearch(new QueueCalls(node.engine, node.host), () => node.broker, {
    ...brokerDefaults(),
  });
  const find = () => search.findMessages(context(), { text: "x", queues: [] });
  const startMs = time.nowMs;
  const running = Promise.all(Array.from({ length: 8 }, find));
  await expect(find()).rejects.toMatchObject({ code: "THROTTLED" });
  await bench.finish(running);
  expect(time.nowMs - startMs).toBeGreaterThan(800);
  expect(await bench.finish(find())).toMatchObject({ examined: 1_000 });
});

test.each([
  [0, 200],
  [100, 1_000],
])(
  "at %i log entries per second, 1,000 messages beyond the burst take %i ms",
  (entries, waitMs) => {
    const rate = new SearchRate();
    rate.charge(0, 0, 0);
    rate.charge(4_000, 1_000, entries);
    expect(rate.waitMs(1_000)).toBe(waitMs);
  },
);

test("a message that a worker finishes ahead of the scan is found in the history", async () => {
  const bench = new SearchBench({ nodes: 1 });
  await bench.create("q", TRACKED);
  const bodies = [...numbered("m", 100), ...numbered("x", 100), "x last"];
  await bench.send(
    "q",
    bodies.map((body) => message(body)),
  );
  const { cursor } = await bench.find("x");
  const received = await bench.receive("q", { maxMessages: bodies.length });
  await bench.acknowledge("q", received.slice(-1));
  expect(pathOf(await bench.find("x", { cursor }))).toEqual(["q finished done"]);
});
