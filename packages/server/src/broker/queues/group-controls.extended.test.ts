/** Tests the pauses and the limit changes of single message groups in whole clusters. */
import { RETENTION_OFF_MS } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { bodiesOf, context, FIFO, message, numbered } from "../../../test/partition-bench.ts";
import type { LimitChange } from "../group-api.ts";
import type { QueueAccess, QueueHealth } from "../health-api.ts";

class GroupBench extends JobBench {
  pause(queue: string, groupId: string, isPaused = true, requestId?: string): Promise<void> {
    const change = { groupId, isPaused };
    return this.run((broker) => broker.pauseGroup(context(requestId), queue, change));
  }

  limit(queue: string, groups: Record<string, LimitChange>, requestId?: string): Promise<void> {
    return this.run((broker) => broker.setGroupLimits(context(requestId), queue, { groups }));
  }

  async overrides(queue: string): Promise<unknown> {
    return (await this.describe(queue)).attributes.jobs?.groupOverrides?.groups;
  }

  /** Sends each body in a call of its own to the group that its first letter names. */
  async sendToGroups(queue: string, bodies: readonly string[]): Promise<void> {
    for (const body of bodies) await this.sendOne(queue, body, { groupId: body.slice(0, 1) });
  }

  health(access?: QueueAccess): Promise<QueueHealth> {
    const query = { queue: "", search: "", listsKinds: true };
    return this.run((broker) => broker.getQueueHealth(context(), query, access));
  }
}

describe.each([
  ["a standard queue", "q", {}, {}],
  ["a standard queue in group 0", "q", {}, { nodes: 1, placement: { isDisabled: true } }],
  ["a partitioned queue", "q", { partitions: 3 }, {}],
  ["a FIFO queue", "q.fifo", FIFO, {}],
  ["a partitioned FIFO queue", "q.fifo", { partitions: 3, ...FIFO }, {}],
])("%s", (_kind, q, attributes, options) => {
  async function start(): Promise<GroupBench> {
    const bench = new GroupBench(options);
    await bench.create(q, attributes);
    expect(bench.groupOf(q) === 0).toBe("placement" in options);
    return bench;
  }

  test("a paused group gets no lease until it is resumed, while other groups are served", async () => {
    const bench = await start();
    await bench.sendToGroups(q, ["a0"]);
    const running = await bench.receiveOne(q);
    await bench.sendToGroups(q, ["a1", "b1"]);
    await bench.pause(q, "a");
    await bench.sendToGroups(q, ["a2", "a3", "b2"]);
    expect(await bench.acknowledge(q, [running])).toEqual(["effective"]);
    expect((await bench.texts(q)).sort()).toEqual(["b1", "b2"]);
    const [first] = await bench.peek(q);
    expect((await bench.explain(q, first?.messageId ?? "")).text).toContain("is paused");
    await bench.pause(q, "a", false);
    expect((await bench.texts(q)).sort()).toEqual(["a1", "a2", "a3"]);
  });

  test("a resume wakes a receive that is waiting", async () => {
    const bench = await start();
    await bench.pause(q, "a");
    const options = { maxMessages: 1, waitMs: 20_000 };
    const waiting = bench.cluster.broker.receive(context(), q, options);
    await bench.sendToGroups(q, ["a1"]);
    bench.cluster.advance(1_000);
    expect(await bench.describe(q)).toMatchObject({ available: 1, inFlight: 0 });
    await bench.pause(q, "a", false);
    expect(bodiesOf((await bench.finish(waiting)).messages)).toEqual(["a1"]);
  });

  test("a pause outlasts a purge, changes of attributes and changes of partitions", async () => {
    const bench = await start();
    await bench.pause(q, "a");
    await bench.run((broker) => broker.purgeQueue(context(), q));
    await bench.set(q, { jobs: { groupOverrides: { groups: { a: {} } } } });
    await bench.set(q, { jobs: { groupOverrides: { groups: {} }, groupLimit: {} } });
    await bench.sendToGroups(q, ["a1"]);
    if (bench.groupOf(q) !== 0) await bench.set(q, { partitions: 2 });
    await bench.sendToGroups(q, ["a2", "a3", "b1"]);
    expect(await bench.texts(q)).toEqual(["b1"]);
    expect((await bench.describe(q)).pausedGroups).toBe(1);
    await bench.pause(q, "a", false);
    expect((await bench.texts(q)).sort()).toEqual(["a1", "a2", "a3"]);
  });

  test("a late retry does not undo a later change", async () => {
    const bench = await start();
    for (let attempt = 0; attempt < 2; attempt++) {
      await bench.pause(q, "a", false, "resume");
      await bench.limit(q, { a: { inFlight: 1 } }, "limit");
      if (attempt > 0) continue;
      await bench.pause(q, "a");
      await bench.limit(q, { a: { reset: true } });
      await bench.sendToGroups(q, ["a1"]);
    }
    expect([await bench.texts(q), await bench.overrides(q)]).toEqual([[], undefined]);
  });

  test("concurrent changes of different groups and parts all take effect", async () => {
    const bench = await start();
    const { broker } = bench.cluster;
    const rate = { count: 5, perMs: 1_000, burst: 5 };
    const ids = numbered("g", 5);
    const calls = ids.flatMap((groupId) => [
      broker.setGroupLimits(context(), q, { groups: { [groupId]: { inFlight: 7 } } }),
      broker.setGroupLimits(context(), q, { groups: { [groupId]: { rate } } }),
      broker.pauseGroup(context(), q, { groupId, isPaused: true }),
    ]);
    await bench.finish(Promise.all(calls));
    const expected = Object.fromEntries(ids.map((id) => [id, { inFlight: 7, rate }]));
    expect(await bench.overrides(q)).toEqual(expected);
    expect((await bench.describe(q)).pausedGroups).toBe(5);
  });

  test("a paused group's backlog is named, and neither hides nor ages that of others", async () => {
    const bench = await start();
    await bench.set(q, { retentionMs: RETENTION_OFF_MS });
    await bench.pause(q, "a");
    await bench.sendToGroups(q, ["a1", "a2", "a3"]);
    bench.cluster.advance(70_000);
    const paused = { kind: "paused_groups", facts: "3 waiting in a" };
    expect(await bench.health()).toMatchObject({
      findings: [paused],
      attentionCount: 0,
      oldest: { count: 0 },
      withoutWorkers: { count: 0 },
    });
    const denied = await bench.health({ sees: () => true, mayInspect: () => false });
    expect(denied.findings).toMatchObject([{ facts: "3 waiting" }]);
    await bench.sendToGroups(q, ["b1"]);
    expect((await bench.health()).findings).toMatchObject([paused]);
    bench.cluster.advance(70_000);
    expect((await bench.health()).findings).toMatchObject([
      { kind: "no_worker", facts: expect.stringMatching(/^1 waiting; the oldest job is 1m/) },
    ]);
  });

  test("a paused group's backlog needs attention if a retention period will delete it", async () => {
    const bench = await start();
    await bench.set(q, { retentionMs: 4 * 86_400_000 });
    await bench.pause(q, "a");
    await bench.sendToGroups(q, ["a1"]);
    const facts = "1 waiting in a; the retention period deletes them at an age of 4d";
    expect(await bench.health()).toMatchObject({
      findings: [{ kind: "paused_groups", facts }],
      attentionCount: 1,
    });
  });
});

describe.each([
  ["standard", "q", {}],
  ["FIFO", "q.fifo", FIFO],
])("a %s queue", (_kind, q, attributes) => {
  test("a pause that is confirmed during a change of partitions holds in all of them", async () => {
    for (const calls of [0, 1, 3]) {
      const bench = new GroupBench();
      await bench.create(q, { partitions: 2, ...attributes });
      await bench.sendToGroups(q, numbered("a", 4));
      const changes = { attributes: { partitions: 3 }, extra: {} };
      const changed = bench.cluster.broker.setQueueAttributes(context(), q, changes);
      for (let call = 0; call < calls; call++) await bench.describe(q);
      await bench.pause(q, "a");
      await bench.sendToGroups(q, numbered("aa", 4));
      expect(await bench.texts(q)).toEqual([]);
      await bench.finish(changed);
      bench.failOver(q);
      expect(await bench.texts(q)).toEqual([]);
      await bench.pause(q, "a", false);
      expect(await bench.texts(q)).toHaveLength(8);
    }
  });

  test("a move task takes the messages of a paused group", async () => {
    const bench = new GroupBench();
    for (const name of [q, `to-${q}`]) await bench.create(name, attributes);
    await bench.pause(q, "a");
    await bench.sendToGroups(q, ["a1", "a2", "b1"]);
    await bench.receive(q);
    await bench.run((broker) => broker.startMoveTask(context(), q, { destination: `to-${q}` }));
    bench.cluster.advance(5_000);
    expect(await bench.texts(`to-${q}`)).toEqual(["a1", "a2"]);
  });
});

test("an omitted part keeps the group's current limit, and a reset restores the group limit", async () => {
  const bench = new GroupBench({ nodes: 1 });
  const rate = { count: 5, perMs: 1_000, burst: 5 };
  await bench.create("q", { jobs: { groupLimit: { inFlight: 1, rate } } });
  await bench.limit("q", { a: { inFlight: 2 }, b: { removeRate: true } });
  expect(await bench.overrides("q")).toEqual({ a: { inFlight: 2, rate }, b: { inFlight: 1 } });
  await bench.sendToGroups("q", numbered("a", 4));
  expect(await bench.receive("q")).toHaveLength(2);
  await bench.limit("q", { a: { removeInFlight: true }, b: { reset: true } });
  expect(await bench.overrides("q")).toEqual({ a: { inFlight: 0, rate } });
  expect(await bench.receive("q")).toHaveLength(2);
});

test.each<LimitChange>([
  {},
  { inFlight: 0 },
  { rate: { count: 0 } },
  { inFlight: 1, removeInFlight: true },
  { inFlight: 1, reset: true },
])("the change %j is refused with the others of its call", async (change) => {
  const bench = new GroupBench({ nodes: 1 });
  await bench.create("q");
  await expect(bench.limit("q", { a: { inFlight: 1 }, b: change })).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
  });
  expect(await bench.overrides("q")).toBeUndefined();
});

test("a queue takes 1,000 pauses and 1,000 overrides with the longest ids, and no more", async () => {
  const bench = new GroupBench();
  await bench.create("q");
  const ids = numbered("", 1_000).map((id) => id.padStart(128, "g"));
  const { broker } = bench.cluster;
  await bench.finish(
    Promise.all(
      ids.map((groupId) => broker.pauseGroup(context(), "q", { groupId, isPaused: true })),
    ),
  );
  await bench.limit("q", Object.fromEntries(ids.map((id) => [id, { inFlight: 1 }])));
  const full = { code: "LIMIT_REACHED" };
  await expect(bench.pause("q", "extra")).rejects.toMatchObject(full);
  await expect(bench.limit("q", { extra: { inFlight: 1 } })).rejects.toMatchObject(full);
  const [first = ""] = ids;
  await bench.pause("q", first);
  await bench.limit("q", { [first]: { reset: true }, extra: { inFlight: 1 } });
  bench.failOver("q");
  await bench.send("q", [message("paused", { groupId: first }), message("free")]);
  expect(await bench.texts("q")).toEqual(["free"]);
});

test("the first group limit is refused while the groups are spread over partitions, but a pause is not", async () => {
  const bench = new GroupBench();
  await bench.create("q", { partitions: 2 });
  await bench.sendToGroups("q", numbered("a", 4));
  await expect(bench.limit("q", { a: { inFlight: 1 } })).rejects.toThrow("spread over");
  await bench.pause("q", "b");
  expect(bench.stagesOf("q")).toEqual(["open", "open"]);
  await bench.texts("q");
  await bench.limit("q", { a: { inFlight: 1 } });
  await bench.sendToGroups("q", numbered("a", 8));
  expect(await bench.drain("q", { keeps: true })).toHaveLength(1);
});

test("below feature level 11, a change is refused and leaves the partitions alone", async () => {
  const bench = new GroupBench({ pinnedLevel: 10 });
  await bench.create("q", { partitions: 2 });
  const unsupported = { code: "UNSUPPORTED" };
  await expect(bench.pause("q", "a")).rejects.toMatchObject(unsupported);
  await expect(bench.limit("q", { a: { inFlight: 1 } })).rejects.toMatchObject(unsupported);
  expect(bench.stagesOf("q")).toEqual(["open", "open"]);
});
