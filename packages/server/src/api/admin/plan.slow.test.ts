/** Tests reading and changing the plan of replica moves on real engines. */
import { expect, test } from "vitest";
import { ITEMS_PER_BATCH } from "../../broker/batches.ts";
import { CallAborter } from "../../broker/call-signal.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { changePlan, viewPlan } from "./plan.ts";

test("before the planner has started, a request for the plan can be retried", async () => {
  const { engine } = new MemoryCluster({ placement: { isDisabled: true } }).leader;
  await expect(viewPlan(engine)).rejects.toMatchObject({ code: "UNAVAILABLE" });
});

test("a stopped planner lists the steps that a new replication factor needs", async () => {
  const { engine } = new MemoryCluster({ nodes: 5 }).leader;
  expect(await changePlan(engine, { stopped: true })).toMatchObject({ stopped: true });
  const replicas = engine.layout?.replicas === 5 ? 3 : 5;
  const description = expect.stringMatching(/replica of group \d+ (on|from) node \d+, to /);
  expect(await changePlan(engine, { replicas })).toMatchObject({
    stopped: true,
    replicas,
    running: [],
    next: expect.arrayContaining([expect.objectContaining({ kind: "move", description })]),
  });
});

const CALL = { principal: "tester", signal: new CallAborter() };
const DEFAULTS = { attributes: {}, extra: {}, tags: {} };

test("an added node leads none of the existing queues until one is partitioned", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const { broker, engine } = cluster.leader;
  for (const name of ["a", "b", "c"]) await broker.createQueue(CALL, name, DEFAULTS);
  cluster.addNode();
  cluster.advanceUntil(
    "each node leads one group",
    () => new Set(engine.layout?.groups.map(({ id }) => engine.leaderOf(id) || 1)).size === 4,
  );
  const leaders = (...counts: number[]) => counts.map((queues, at) => ({ node: at + 1, queues }));
  cluster.advance(1_000);
  expect(await viewPlan(engine)).toMatchObject({ leaders: leaders(1, 1, 1, 0) });
  for (const name of ["a", "b", "c"])
    await broker.setQueueAttributes(CALL, name, { attributes: { partitions: 4 }, extra: {} });
  expect(await viewPlan(engine)).toMatchObject({ leaders: leaders(3, 3, 3, 3) });
});

test("the count covers more than one batch of queues, and omits managed dead-letter queues", async () => {
  const { broker, engine } = new MemoryCluster().leader;
  await broker.createQueue(CALL, "jobs", { ...DEFAULTS, attributes: { jobs: { attempts: 3 } } });
  expect(await broker.listQueues(CALL, { prefix: "", after: "", limit: 10 })).toHaveLength(2);
  const names = Array.from({ length: ITEMS_PER_BATCH }, (_, at) => `q${at}`);
  await Promise.all(names.map((name) => broker.createQueue(CALL, name, DEFAULTS)));
  const leaders = [{ node: 1, queues: ITEMS_PER_BATCH + 1 }];
  expect(await viewPlan(engine)).toMatchObject({ leaders });
});
