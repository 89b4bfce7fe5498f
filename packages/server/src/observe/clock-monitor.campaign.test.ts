/** Tests the reports of outages and clock steps on a cluster with virtual time. */
import { encodeUtf8 } from "@kqueuey/base";
import { expect, test } from "vitest";
import { CallAborter } from "../broker/call-signal.ts";
import type { NewMessage } from "../broker/new-message.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { ClockMonitor } from "./clock-monitor.ts";
import type { LogFields } from "./log.ts";

const DAY_MS = 86_400_000;
const call = { principal: "tester", signal: new CallAborter() };

async function setUp(nodes: number) {
  const cluster = new MemoryCluster({ nodes });
  await cluster.broker.createQueue(call, "orders", { attributes: {}, extra: {}, tags: {} });
  const lines: LogFields[] = [];
  let condition: LogFields | undefined;
  const monitor = new ClockMonitor(
    { warn: (event, fields) => lines.push({ event, ...fields }) },
    {
      set: (_name, isActive, fields) => {
        condition = isActive ? fields : undefined;
      },
    },
  );
  const send = (options: Partial<NewMessage>, length = 1) =>
    cluster.broker.send(
      call,
      "orders",
      Array.from({ length }, () => ({ body: encodeUtf8("x"), attributes: [], ...options })),
    );
  /** Waits for the next periodic entry, and returns the fields of the condition. */
  const check = (): LogFields | undefined => {
    for (let step = 0; step < 24; step++) cluster.step(Number.POSITIVE_INFINITY, 500);
    monitor.check(cluster.node.engine.replicas());
    return condition;
  };
  const restartWithClock = (offsetMs: number): void => {
    check();
    for (const node of cluster.nodes) cluster.crash(node);
    cluster.wallOffsetMs = offsetMs;
    for (const node of cluster.nodes) cluster.restart(node);
    cluster.advanceUntil("the cluster serves", () => cluster.isServing);
  };
  return { cluster, lines, send, check, restartWithClock };
}

test("an outage is logged with the messages that it expired, but not with those that expire later", async () => {
  const { lines, send, check, restartWithClock } = await setUp(1);
  await send({ job: { ttlMs: DAY_MS } }, 3);
  restartWithClock(40 * DAY_MS);
  await send({ job: { ttlMs: 1_000 } });
  expect(check()).toBeUndefined();
  expect(lines).toMatchObject([
    { event: "outage.counted" },
    { event: "outage.expired", queue: "orders", count: 3 },
  ]);
  expect(Number(lines[0]?.["countedMs"]) / DAY_MS).toBeCloseTo(40);
});

test("after all nodes boot with an old time that is corrected, the older deadlines are reported as late", async () => {
  const { cluster, lines, send, check, restartWithClock } = await setUp(3);
  await send({ delayMs: 5 * DAY_MS }, 600);
  await send({ job: { ttlMs: DAY_MS } });
  await send({});
  restartWithClock(-100 * DAY_MS);
  check();
  cluster.wallOffsetMs = 3 * DAY_MS;
  check();
  await send({ delayMs: DAY_MS });
  const why = "the delay or time to live of 601 messages ends up to 3 d late";
  expect(check()).toMatchObject({ why, queues: "orders" });
  expect(lines).toMatchObject([{ event: "clock.diverged" }, { event: "clock.diverged" }]);
});

test("the condition ends when a step is undone, and when the older deadlines have passed", async () => {
  const { cluster, send, check } = await setUp(1);
  await send({ delayMs: 45_000 });
  const reported = [-DAY_MS, 0, DAY_MS, DAY_MS].map((offsetMs) => {
    cluster.wallOffsetMs = offsetMs;
    return check() !== undefined;
  });
  expect(reported).toEqual([true, false, true, false]);
});

test("a restart does not report an old step again, but reports a new one", async () => {
  const { cluster, lines, send, check, restartWithClock } = await setUp(1);
  await send({ delayMs: 5 * DAY_MS });
  cluster.wallOffsetMs = DAY_MS;
  restartWithClock(DAY_MS);
  expect(check()).toBeUndefined();
  expect(lines).toMatchObject([{ event: "clock.diverged" }]);
  cluster.wallOffsetMs = 3 * DAY_MS;
  expect(check()?.["why"]).toContain("3 d late");
  expect(lines).toHaveLength(2);
});

test("a step that is undone after a restart shifts no deadline", async () => {
  const { cluster, send, check, restartWithClock } = await setUp(1);
  await send({ delayMs: 5 * DAY_MS });
  cluster.wallOffsetMs = DAY_MS;
  restartWithClock(DAY_MS);
  check();
  cluster.wallOffsetMs = 0;
  expect(check()).toBeUndefined();
});

test("the idle time of an empty queue is not an outage", async () => {
  const { cluster, lines, send, check } = await setUp(1);
  cluster.jump(DAY_MS);
  await send({});
  check();
  expect(lines).toEqual([]);
});
