/** Tests that the runs of schedules reach their queues once: through partitions, outages and a migration. */
import { decodeUtf8, must } from "@kqueuey/base";
import { commandSpec } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import {
  BEFORE_GROUPS,
  CURRENT_RELEASE,
  migrate,
  onOldSchedules,
  restartAll,
} from "../../../test/old-data.ts";
import {
  bodiesOf,
  context,
  FIFO,
  intercept,
  message,
  numbered,
} from "../../../test/partition-bench.ts";
import type { ReceivedMessage } from "../broker.ts";

const EVERY_SECOND = { timing: { everyMs: 1_000 } };
const HOURLY = { timing: { everyMs: 3_600_000 } };

function ticksOf(messages: readonly ReceivedMessage[]): number[] {
  const ticks = messages.flatMap(({ attributes }) =>
    attributes.filter(({ name }) => name === "kqueuey.tick"),
  );
  return ticks.map(({ value }) => Number(decodeUtf8(value)));
}

/** Pauses the schedule `s`, and checks that the queue has one message for each second since `firstMs`. */
async function expectEveryTick(bench: JobBench, queue: string, firstMs = 0): Promise<void> {
  const untilMs = bench.cluster.nowMs();
  await bench.run((broker) =>
    broker.pauseSchedule(context(), queue, { name: "s", isPaused: true }),
  );
  const ticks = ticksOf(await bench.drain(queue));
  if (!queue.endsWith(".fifo")) ticks.sort((one, other) => one - other);
  expect(ticks).toEqual(ticks.map((_, at) => firstMs + at * 1_000));
  expect(ticks.at(-1)).toBeGreaterThan(untilMs - 1_500);
}

/** Fails every call with this kind of command until the returned function is called. */
function block({ cluster }: JobBench, kind: "storeRuns" | "adoptSchedules"): () => void {
  const spies = cluster.nodes.map((node) =>
    intercept(node, (_, request) =>
      request.kind === "command" && commandSpec(request.command).kind === kind
        ? { kind: "failed", code: "UNAVAILABLE", message: "blocked by the test" }
        : undefined,
    ),
  );
  return () => {
    for (const spy of spies) spy.end();
  };
}

describe("a schedule of a partitioned queue", () => {
  test.each(["q", "q.fifo"])(
    "%s gets each tick once while its partitions change",
    async (queue) => {
      const bench = new JobBench();
      await bench.create(queue, queue === "q" ? {} : FIFO);
      const { schedule } = await bench.put(queue, "s", {
        message: message("tick", { groupId: "g" }),
        ...EVERY_SECOND,
      });
      for (const partitions of [3, 2, 1]) {
        bench.cluster.advance(1_490);
        await bench.set(queue, { partitions });
        bench.failOver(queue);
      }
      expect(await bench.describe(queue)).toMatchObject({ jobs: { schedules: 1 } });
      await expectEveryTick(bench, queue, schedule?.nextRunsMs[0]);
      bench.awaitRetirement(queue);
      expect(await bench.schedules(queue)).toMatchObject([{ name: "s", isPaused: true }]);
    },
  );

  test("a manual run keeps its place in its FIFO group, and a retry sends nothing", async () => {
    const bench = new JobBench();
    await bench.create("q.fifo", { partitions: 3, ...FIFO });
    await bench.put("q.fifo", "s", { message: message("run", { groupId: "g" }), ...HOURLY });
    const run = () => bench.run((broker) => broker.runSchedule(context("1"), "q.fifo", "s"));
    await bench.sendOne("q.fifo", "before", { groupId: "g" });
    await bench.set("q.fifo", { partitions: 2 });
    const [first, concurrent] = await Promise.all([run(), run()]);
    await bench.sendOne("q.fifo", "after", { groupId: "g" });
    await bench.run((broker) => broker.deleteSchedule(context(), "q.fifo", "s"));
    expect([concurrent, await run()]).toEqual([first, first]);
    const received = await bench.receive("q.fifo");
    expect(bodiesOf(received)).toEqual(["before", "run", "after"]);
    expect(received[1]).toMatchObject(first);
  });

  test("ticks are skipped while the previous message is in any partition", async () => {
    const bench = new JobBench();
    await bench.create("q.fifo", { partitions: 3, ...FIFO });
    for (const groupId of numbered("g", 5)) {
      await bench.put("q.fifo", "s", {
        message: message(groupId, { groupId }),
        overlap: "skip",
        ...EVERY_SECOND,
      });
      bench.cluster.advance(1_100);
      await bench.set("q.fifo", { partitions: 2 });
    }
    expect(await bench.texts("q.fifo")).toEqual(["g0"]);
    bench.cluster.advance(2_000);
    expect(await bench.texts("q.fifo")).toEqual(["g4"]);
  });

  test("manual runs in several partitions each hold back the ticks, and count as the last run", async () => {
    const bench = new JobBench();
    await bench.create("q.fifo", { partitions: 3, ...FIFO });
    const ids: string[] = [];
    for (const groupId of numbered("g", 5)) {
      await bench.put("q.fifo", "s", {
        message: message(groupId, { groupId }),
        overlap: "skip",
        ...EVERY_SECOND,
      });
      ids.push(
        (await bench.run((broker) => broker.runSchedule(context(), "q.fifo", "s"))).messageId,
      );
    }
    expect(await bench.schedules("q.fifo")).toMatchObject([{ lastRunMs: expect.any(Number) }]);
    while (ids.length > 0) {
      await bench.cancel("q.fifo", must(ids.pop(), "an id"));
      bench.cluster.advance(1_100);
      expect(await bench.describe("q.fifo")).toMatchObject({ available: Math.max(1, ids.length) });
    }
  });

  test("a tick replaces the waiting message of its slot, and keeps its options", async () => {
    const bench = new JobBench();
    await bench.create("q", { partitions: 3 });
    const slots = numbered("slot", 4);
    for (const slot of slots) await bench.sendOne("q", "old", { job: { slot } });
    await bench.set("q", { partitions: 2 });
    for (const slot of slots)
      await bench.put("q", `of-${slot}`, {
        message: message(slot, { job: { slot, priority: "high" } }),
        ...EVERY_SECOND,
      });
    bench.cluster.advance(2_200);
    expect(await bench.describe("q")).toMatchObject({ available: 4, jobs: { availableHigh: 4 } });
  });
});

describe("a schedule whose queue is unavailable", () => {
  test("missed ticks collapse into one message or none, and a paused schedule sends nothing", async () => {
    const bench = new JobBench({ nodes: 1 });
    await bench.create("q");
    const unblock = block(bench, "storeRuns");
    const timing = { everyMs: 70_000 };
    for (const missed of ["once", "skip"]) await bench.put("q", missed, { timing, missed });
    await bench.put("q", "paused", { timing: { everyMs: 200_000 } });
    bench.cluster.advance(201_000);
    await bench.run((broker) =>
      broker.pauseSchedule(context(), "q", { name: "paused", isPaused: true }),
    );
    unblock();
    bench.cluster.advance(1_000);
    expect(await bench.texts("q")).toEqual(["once"]);
  });

  test("deleting the queue ends a waiting manual run, and a new queue of that name has no schedules", async () => {
    const bench = new JobBench();
    await bench.create("q");
    await bench.put("q", "s", EVERY_SECOND);
    block(bench, "storeRuns");
    const run = bench.cluster.broker
      .runSchedule(context(), "q", "s")
      .catch((error: unknown) => error);
    await bench.schedules("q");
    await bench.run((broker) => broker.deleteQueue(context(), "q"));
    expect(await bench.finish(run)).toMatchObject({ code: "QUEUE_NOT_FOUND" });
    await bench.create("q");
    expect(await bench.schedules("q")).toEqual([]);
  });
});

test("the schedules of feature level 5 continue with their next ticks after the migration", async () => {
  const bench = new JobBench(BEFORE_GROUPS);
  const { cluster } = bench;
  await bench.create("in-group-0");
  migrate(cluster, 5);
  for (const queue of ["q", "many", "single"]) await bench.create(queue);
  const put: JobBench["put"] = (queue, ...rest) =>
    onOldSchedules(bench, queue, () => bench.put(queue, ...rest));
  const firstTicks = new Map<string, number | undefined>();
  for (const queue of ["in-group-0", "q"])
    firstTicks.set(queue, (await put(queue, "s", EVERY_SECOND)).schedule?.nextRunsMs[0]);
  await put("single", "s", { overlap: "skip", ...EVERY_SECOND });
  // These definitions need several batches.
  for (const name of numbered("s", 5))
    await put("many", name, { message: message("x".repeat(50_000)), ...HOURLY });
  await onOldSchedules(bench, "many", () =>
    bench.run((broker) => broker.pauseSchedule(context(), "many", { name: "s1", isPaused: true })),
  );
  const run = () => bench.run((broker) => broker.runSchedule(context("1"), "many", "s0"));
  const state = async () => JSON.stringify([await run(), await bench.schedules("many")]);
  const before = await onOldSchedules(bench, "many", state);
  cluster.advance(2_000);

  restartAll(cluster);
  const unblock = block(bench, "adoptSchedules");
  cluster.advanceUntil("every group has a leader", () => cluster.isServing);
  await expect(bench.schedules("q")).rejects.toMatchObject({ code: "UNAVAILABLE" });
  await expect(bench.put("q", "s")).rejects.toMatchObject({ code: "UNAVAILABLE" });
  await bench.set("q", { partitions: 2 });
  unblock();
  const { leader } = cluster;
  cluster.crash(leader);
  cluster.advanceUntil("every group has a leader", () => cluster.isServing);
  cluster.restart(leader, CURRENT_RELEASE);
  cluster.advance(3_000);

  expect(await state()).toBe(before);
  expect(await bench.describe("single")).toMatchObject({ available: 1, jobs: { schedules: 1 } });
  for (const [queue, firstMs] of firstTicks)
    await expectEveryTick(bench, queue, must(firstMs, "a first tick"));
  bench.awaitRetirement("q");
  for (const { machine } of cluster.node.engine.replicas())
    expect(machine.jobs.registry.hasLocalSchedules).toBe(false);
});
