/** Tests calls on the data of earlier releases, both during its migration and afterwards. */
import { buffer } from "node:stream/consumers";
import { must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { LEVEL_MIN } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test, vi } from "vitest";
import { JobBench } from "../../test/job-bench.ts";
import { BEFORE_GROUPS, migrate, receiveOld, restartAll } from "../../test/old-data.ts";
import { context, message } from "../../test/partition-bench.ts";
import { openLiveBackup } from "../backup/live-backup.ts";
import { restoreCluster } from "../backup/testing/group-backups.ts";
import type { MemoryCluster } from "../testing/memory-cluster.ts";
import type { Broker } from "./broker.ts";
import { servedLevel } from "./calls/call-engine.ts";
import { RequestIds } from "./calls/request-ids.ts";
import { digestOf } from "./messages/digests.ts";

/** Returns a cluster at an earlier level, with the queue `old` in group 0 and the queue `q` in a data group. */
async function atLevel(level: number): Promise<JobBench> {
  const bench = new JobBench(BEFORE_GROUPS);
  await bench.create("old");
  migrate(bench.cluster, level);
  await bench.create("q");
  expect([bench.groupOf("old") === METADATA_GROUP, bench.groupOf("q") === METADATA_GROUP]).toEqual([
    true,
    false,
  ]);
  return bench;
}

test("after a migration, job control works on older messages and on a queue in group 0", async () => {
  const bench = await atLevel(4);
  const older = await bench.sendOne("old", "older");
  migrate(bench.cluster);
  expect([await bench.cancel("old", older, "1"), await bench.cancel("old", older, "1")]).toEqual([
    "cancelled",
    "cancelled",
  ]);
  await bench.set("old", { jobs: { limit: { inFlight: 1 } } });
  const id = await bench.sendOne("old", "call", { job: { keepResultMs: 60_000 } });
  const messages = [{ queue: "q", message: message("next") }];
  await bench.complete("old", await bench.receiveOne("old"), { result: "42", messages });
  await bench.put("old", "tick");
  bench.cluster.advance(10_500);
  expect(await bench.result("old", id)).toMatchObject({ status: "done", result: "42" });
  expect([await bench.texts("old"), await bench.texts("q")]).toEqual([["tick"], ["next"]]);
});

test("a queue that was partitioned at level 5 gets its slots back", async () => {
  const bench = await atLevel(5);
  const inSlot = { job: { slot: "s" } };
  await bench.sendOne("q", "old", inSlot);
  await bench.set("q", { partitions: 2 });
  migrate(bench.cluster);
  await bench.sendOne("q", "new", inSlot);
  expect(await bench.texts("q")).toEqual(["new"]);
});

test("a history covers the messages from before the migration", async () => {
  const bench = await atLevel(5);
  const id = await bench.sendOne("old", "job");
  migrate(bench.cluster);
  await bench.set("old", { jobs: { historyMs: 60_000 } });
  await bench.texts("old");
  expect((await bench.explain("old", id)).record).toMatchObject({ bodyLength: 3 });
});

test("long delays, monthly rates and lookups by key work on migrated messages", async () => {
  const bench = await atLevel(5);
  const monthMs = 30 * 86_400_000;
  await bench.sendOne("old", "step");
  const step = await receiveOld(bench, "old");
  const id = await bench.sendOne("q", "a", { deduplicationId: "k" });
  const messages = [{ queue: "q", message: message("next", { deduplicationId: "k" }) }];
  const calls = [
    () => bench.sendOne("q", "later", { delayMs: monthMs }),
    () => bench.reschedule("q", id, monthMs),
    () => bench.reschedule("q", id, 3 * monthMs),
    () => bench.run((broker) => broker.cancelMessage(context(), "q", { key: "k" })),
    () => bench.complete("old", step, { messages }),
    () => bench.set("q", { jobs: { limit: { rate: { count: 1, perMs: monthMs } } } }),
  ];
  migrate(bench.cluster);
  for (const call of calls) await call();
  await bench.sendOne("q", "beyond the quota");
  expect(await bench.texts("q")).toEqual(["next"]);
});

test("a migrated lease can be cancelled, checked and postponed", async () => {
  const bench = await atLevel(5);
  const messageId = await bench.sendOne("q", "a");
  const { receiptHandle } = await receiveOld(bench, "q");
  const check = { receiptHandle, visibilityTimeoutMs: 0, keepsDeadline: true } as const;
  const calls: readonly ((broker: Broker) => Promise<unknown>)[] = [
    (broker) => broker.cancelMessage(context(), "q", { messageId, includesRunning: true }),
    (broker) => broker.extend(context(), "q", [check]),
    (broker) => broker.release(context(), "q", [{ receiptHandle, delayMs: 0, isPostponed: true }]),
  ];
  migrate(bench.cluster);
  const results: unknown[] = [];
  for (const call of calls) results.push(await bench.run(call));
  expect(results).toMatchObject(["cancelled", [{ isCancelled: true }], [{ effective: true }]]);
});

test("a batch key works on a queue in group 0", async () => {
  const bench = await atLevel(4);
  const requestId = `kqueuey.batch.${Date.UTC(2200, 0)}.first`;
  const send = () =>
    bench.run((broker) => broker.send({ ...context(), requestId }, "old", [message("a")]));
  migrate(bench.cluster);
  expect(await send()).toEqual(await send());
});

const STARTS: Readonly<Record<string, (cluster: MemoryCluster) => void>> = {
  "all nodes": restartAll,
  "two of three nodes": (cluster) => {
    cluster.crash(must(cluster.nodes[2], "the third node"));
    restartAll(cluster);
  },
};

test.each(Object.entries(STARTS))(
  "calls that arrive before a migration on %s are served after it",
  async (_, start) => {
    const bench = new JobBench(BEFORE_GROUPS);
    const { cluster } = bench;
    await bench.create("old");
    const id = await bench.sendOne("old", "older");
    cluster.advance(500);
    start(cluster);
    const { engine } = cluster.node;
    expect(servedLevel(engine)).toBe(LEVEL_MIN);
    const outcomes = await Promise.all([
      retrying(cluster, () => bench.cancel("old", id)),
      retrying(cluster, async () => (await bench.put("old", "a:b")).outcome),
      retrying(cluster, () =>
        bench.sendOne("old", "later", { delayMs: 30 * 86_400_000, job: { slot: "s" } }),
      ),
      retrying(cluster, () => bench.create("new", { jobs: { attempts: 2 } })),
    ]);
    expect(outcomes.slice(0, 2)).toEqual(["cancelled", "created"]);
    expect(await bench.describe("old")).toMatchObject({
      available: 0,
      delayed: 1,
      jobs: { schedules: 1 },
    });
    expect(await bench.describe("new")).toMatchObject({ attributes: { jobs: { attempts: 2 } } });
  },
);

test("a send to release 0.1.0 that is retried during the migration is stored once", async () => {
  const bench = new JobBench(BEFORE_GROUPS);
  const { cluster } = bench;
  await bench.create("old");
  await bench.sendOne("old", "a");
  cluster.advance(500);
  const call = { ...context(), requestId: "r" };
  const send = () => bench.finish(cluster.broker.send(call, "old", [message("b")]));
  // The request ids of that release did not cover the content.
  const hash = digestOf([call.principal, "send", "old", "r"].join("\0"), 16);
  const spy = vi.spyOn(RequestIds.prototype, "make").mockReturnValue({ kind: "hash", hash });
  await send();
  spy.mockRestore();

  restartAll(cluster);
  cluster.advanceUntil(
    "the node has replayed the creation of the queue",
    () => cluster.node.engine.replica(METADATA_GROUP)?.machine.findQueue("old") !== undefined,
  );
  expect(cluster.node.engine.replica(METADATA_GROUP)?.machine.isKnownRequestHash(hash)).toBe(false);
  await retrying(cluster, send);
  expect(await bench.texts("old")).toEqual(["a", "b"]);
});

test("a queue that is created while a migration waits for its quorum does not go to group 0", async () => {
  const bench = new JobBench(BEFORE_GROUPS);
  const { cluster } = bench;
  restartAll(cluster);
  for (const id of [2, 3]) cluster.frozen.add(id);
  cluster.time.after(4_000, () => cluster.frozen.clear());
  const options = { attributes: {}, extra: {}, tags: {} };
  await retrying(cluster, () => bench.finish(cluster.broker.createQueue(context(), "q", options)));
  expect(bench.groupOf("q")).not.toBe(METADATA_GROUP);
});

test("a backup is refused during a migration, and the first one after it can be restored", async () => {
  const bench = new JobBench(BEFORE_GROUPS);
  const { cluster } = bench;
  await bench.create("old");
  await bench.sendOne("old", "a");
  restartAll(cluster);
  await expect(openLiveBackup(cluster.node.engine)).rejects.toThrow("migrating its data");
  const backup = await retrying(cluster, () => bench.finish(openLiveBackup(cluster.node.engine)));
  const file = await bench.finish(buffer(backup.stream()));
  backup.release();
  const copy = new JobBench(await restoreCluster(file, { nodes: 1, startMs: cluster.nowMs() }));
  expect(await copy.texts("old")).toEqual(["a"]);
});

/** Repeats a call after UNAVAILABLE, as a client does. Any other error fails the test. */
async function retrying<T>(cluster: MemoryCluster, call: () => Promise<T>): Promise<T> {
  const untilMs = cluster.nowMs() + 20_000;
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (KQueueyError.from(error).code !== "UNAVAILABLE" || cluster.nowMs() > untilMs) throw error;
      cluster.advance(10);
    }
  }
}
