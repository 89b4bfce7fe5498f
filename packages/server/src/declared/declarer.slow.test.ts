/** Tests how a starting node creates declared queues, on the real engine. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Broker } from "../broker/broker.ts";
import { CallAborter } from "../broker/call-signal.ts";
import { Conditions } from "../observe/conditions.ts";
import { createLogger } from "../observe/log.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { readDeclarations } from "./declarations.ts";
import { Declarer, type DeclarerDeps } from "./declarer.ts";

const FILE = `queues:
  orders:
    delay: 5s
    deadLetter: { queue: orders-failed }
    attempts: 3
    limit: { inFlight: 2 }
    schedules:
      nightly: { cron: "0 3 * * *" }
  orders-failed:
  events.fifo:
`;
const call = { principal: "tester", signal: new CallAborter() };

function declarerOf(
  broker: Broker,
  changes: Partial<DeclarerDeps["broker"]> = {},
  canCall = (): boolean => true,
  file = FILE,
): { readonly declarer: Declarer; readonly log: unknown[]; readonly clock: { ms: number } } {
  const log: unknown[] = [];
  const write = (line: string): void => void log.push(JSON.parse(line));
  const logger = createLogger({ level: "info", format: "json", fields: {}, write });
  const clock = { ms: 0 };
  const monotonicMs = (): number => clock.ms;
  const declarer = new Declarer(
    readDeclarations("q.yaml", () => Buffer.from(file)),
    {
      broker: {
        listQueues: (...args) => broker.listQueues(...args),
        createQueue: (...args) => broker.createQueue(...args),
        putSchedule: (...args) => broker.putSchedule(...args),
        listSchedules: (...args) => broker.listSchedules(...args),
        listTopics: (...args) => broker.listTopics(...args),
        createTopic: (...args) => broker.createTopic(...args),
        subscribe: (...args) => broker.subscribe(...args),
        describeQueue: (...args) => broker.describeQueue(...args),
        describeSubscription: (...args) => broker.describeSubscription(...args),
        changeSubscription: (...args) => broker.changeSubscription(...args),
        ...changes,
      },
      logger,
      monotonicMs,
      conditions: new Conditions(logger, monotonicMs),
      canCall,
    },
  );
  onTestFinished(() => declarer.stop());
  return { declarer, log, clock };
}

test("a node creates the queues and schedules, logs each one, and is ready only afterwards", async () => {
  const { broker } = new MemoryCluster();
  const { declarer, log } = declarerOf(broker);
  const running = declarer.run();
  expect(declarer.unreadyReason()).toBe("creating the declared queues");
  await running;
  expect(declarer.unreadyReason()).toBeUndefined();
  expect(log).toContainEqual(expect.objectContaining({ queue: "orders-failed", at: "q.yaml:9" }));
  expect(log.slice(2)).toMatchObject([
    { event: "declare.created", queue: "orders" },
    { event: "declare.created", queue: "orders", schedule: "nightly", at: "q.yaml:8" },
    { event: "declare.done", created: 4, existing: 0 },
  ]);
  expect((await broker.describeQueue(call, "orders")).attributes).toMatchObject({
    delayMs: 5_000,
    deadLetter: { queue: "orders-failed" },
    jobs: { limit: { inFlight: 2 } },
  });
});

test("a node with an old file does not undo later changes of a queue or schedule", async () => {
  const { broker } = new MemoryCluster();
  await declarerOf(broker).declarer.run();
  await broker.setQueueAttributes(call, "orders", { attributes: { delayMs: 9_000 }, extra: {} });
  const message = { body: Buffer.from("new"), attributes: [] };
  const definition = { timing: { everyMs: 60_000 }, message };
  await broker.putSchedule(call, "orders", { name: "nightly", definition });
  const { declarer, log } = declarerOf(broker);
  await declarer.run();
  expect(log.at(-1)).toMatchObject({ event: "declare.done", created: 0, existing: 4 });
  expect((await broker.describeQueue(call, "orders")).attributes.delayMs).toBe(9_000);
  expect((await broker.listSchedules(call, "orders", {})).schedules).toMatchObject([
    { definition: { timing: { everyMs: 60_000 } } },
  ]);
});

test("a queue that someone else creates with other attributes at the same moment is left alone", async () => {
  const { broker } = new MemoryCluster();
  const { declarer, log } = declarerOf(broker, {
    createQueue: async (context, name, options) => {
      if (name === "orders") await broker.createQueue(call, name, { ...options, attributes: {} });
      return broker.createQueue(context, name, options);
    },
  });
  await declarer.run();
  expect(log[2]).toMatchObject({ event: "declare.exists", queue: "orders" });
  expect((await broker.describeQueue(call, "orders")).attributes.delayMs).toBe(0);
});

test("a rejection is logged once with its line, and is a condition of a ready node until it ends", async () => {
  const { broker } = new MemoryCluster();
  const reasons: unknown[] = [];
  const { declarer, log } = declarerOf(broker, {
    putSchedule: async (...args) => {
      reasons.push(declarer.unreadyReason());
      if (reasons.length < 3) throw new KQueueyError("UNSUPPORTED", "run kqueuey cluster upgrade");
      return broker.putSchedule(...args);
    },
  });
  await declarer.run();
  expect(reasons).toEqual(["creating the declared queues", undefined, undefined]);
  expect(log.slice(3, 7)).toMatchObject([
    { level: "error", event: "declare.failed", at: "q.yaml:8", why: "run kqueuey cluster upgrade" },
    { event: "declare.incomplete", missing: 1 },
    { event: "declare.created", schedule: "nightly" },
    { event: "declare.incomplete.over" },
  ]);
  expect(declarer.unreadyReason()).toBeUndefined();
});

test("a node without a leader makes no calls, and stopping it ends the wait", async () => {
  const [listQueues, canCall] = [vi.fn(), vi.fn(() => false)];
  const { declarer, log } = declarerOf(new MemoryCluster().broker, { listQueues }, canCall);
  const running = declarer.run();
  await vi.waitUntil(() => canCall.mock.calls.length > 1);
  declarer.stop();
  await running;
  expect([listQueues.mock.calls, log]).toEqual([[], []]);
  expect(declarer.unreadyReason()).toBeDefined();
});

test("an unavailable queue keeps the node unready for a minute, and the others are then created", async () => {
  const { broker } = new MemoryCluster();
  const reasons: unknown[] = [];
  const { declarer, log, clock } = declarerOf(broker, {
    createQueue: async (context, name, options) => {
      if (name !== "events.fifo") return broker.createQueue(context, name, options);
      reasons.push(declarer.unreadyReason());
      clock.ms += 30_000;
      throw new KQueueyError("UNAVAILABLE", "no leader");
    },
  });
  void declarer.run();
  await vi.waitUntil(() => declarer.unreadyReason() === undefined, 30_000);
  expect(reasons.filter((reason) => reason !== undefined)).toHaveLength(3);
  expect(log.at(-1)).toMatchObject({ event: "declare.incomplete", missing: 1 });
});

test("a node creates topics and subscriptions, and a restart does not undo later changes", async () => {
  const { broker } = new MemoryCluster();
  const file = `queues: { a, b }
topics:
  t.fifo:
    fifo: { contentBasedDeduplication: true }
    subscriptions:
      a: { filter: { n: [1] }, deadLetterQueue: b }
      b: { envelope: true }`;
  const first = declarerOf(broker, {}, undefined, file);
  await first.declarer.run();
  expect(first.log).toContainEqual(
    expect.objectContaining({ topic: "t.fifo", subscription: "a", at: "q.yaml:6" }),
  );
  await broker.setTopicAttributes(call, "t.fifo", { contentBasedDeduplication: false });
  await broker.changeSubscription(call, "t.fifo", { queue: "a", filter: '{"n":[2]}' });
  const subscribe = vi.fn<Broker["subscribe"]>((...args) => broker.subscribe(...args));
  const second = declarerOf(broker, { subscribe }, undefined, file);
  await second.declarer.run();
  expect(subscribe).not.toHaveBeenCalled();
  expect(second.log.at(-1)).toMatchObject({ created: 0, existing: 5 });
  expect(await broker.describeTopic(call, "t.fifo", { withStats: false })).toMatchObject({
    attributes: { fifo: { contentBasedDeduplication: false } },
    subscriptions: [
      { filter: '{"n":[2]}', filterScope: "body", deadLetterQueue: "b", isRaw: true },
      { filter: undefined, isRaw: false },
    ],
  });
});

test("a node does not make a queue the dead-letter queue of its own subscription", async () => {
  const file = "queues: { a }\ntopics: { t: { subscriptions: { a: { deadLetterQueue: a } } } }";
  const { declarer, log } = declarerOf(new MemoryCluster().broker, {}, undefined, file);
  void declarer.run();
  await vi.waitUntil(() => declarer.unreadyReason() === undefined);
  const why = expect.stringContaining("its own subscription");
  expect(log).toContainEqual(expect.objectContaining({ event: "declare.failed", why }));
});
