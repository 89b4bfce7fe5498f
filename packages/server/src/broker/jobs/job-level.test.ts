/** Tests job control in a cluster that has not been upgraded to its feature level, and after the upgrade. */
import { ByteWriter } from "@kqueuey/base";
import { encodeRaiseLevel, JOBS_LEVEL, NO_REQUEST_ID, UNIFORM_LEVEL } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, message } from "../../../test/partition-bench.ts";
import type { Broker } from "../broker.ts";
import { callEngine } from "../engine-call.ts";

const REFUSAL = {
  code: "UNSUPPORTED",
  message: expect.stringContaining("kqueuey cluster upgrade"),
};

/** Returns a cluster at level 4, with the queue `old` in group 0 and the queue `q` in a data group. */
async function atLevelFour(): Promise<JobBench> {
  const bench = new JobBench({ groups: false });
  await bench.create("old");
  await bench.upgrade();
  await bench.create("q");
  expect([bench.groupOf("old") === METADATA_GROUP, bench.groupOf("q") === METADATA_GROUP]).toEqual([
    true,
    false,
  ]);
  return bench;
}

async function raiseLevel(bench: JobBench, level: number): Promise<void> {
  const writer = new ByteWriter();
  encodeRaiseLevel(writer, { requestId: NO_REQUEST_ID, level });
  const request = { kind: "command", command: writer.take(), caller: undefined } as const;
  await bench.finish(callEngine(bench.cluster.node.engine, METADATA_GROUP, request));
  bench.settle();
}

function levelsOf({ cluster }: JobBench): readonly number[] {
  const replicas = cluster.nodes.flatMap(({ engine }) => [...engine.replicas()]);
  return [...new Set(replicas.map(({ machine }) => machine.level))];
}

test("below level 5 every job feature names the upgrade, and no Raft group raises its level", async () => {
  const bench = await atLevelFour();
  const messageId = await bench.sendOne("q", "a", { deduplicationId: "key" });
  const { receiptHandle } = await bench.receiveOne("q");
  const definition = { timing: { everyMs: 1_000 }, message: message("tick") };
  const options = { attributes: { jobs: { maxMessages: 1 } }, extra: {}, tags: {} };
  const calls: readonly ((broker: Broker) => Promise<unknown>)[] = [
    (broker) => broker.createQueue(context(), "new", options),
    (broker) => broker.setQueueAttributes(context(), "q", options),
    (broker) => broker.cancelMessage(context(), "q", { messageId }),
    (broker) => broker.rescheduleMessage(context(), "q", { target: { slot: "s" }, delayMs: 0 }),
    (broker) => broker.retryMessage(context(), "q", messageId),
    (broker) => broker.complete(context(), "q", { receiptHandle, messages: [] }),
    (broker) => broker.getResult(context(), "q", { messageId, waitMs: 0 }),
    (broker) => broker.putSchedule(context(), "q", { name: "s", definition }),
    (broker) => broker.listSchedules(context(), "q", {}),
    (broker) => broker.deleteSchedule(context(), "q", "s"),
    (broker) => broker.pauseSchedule(context(), "q", { name: "s", isPaused: true }),
    (broker) => broker.runSchedule(context(), "q", "s"),
  ];
  for (const call of calls) await expect(bench.run(call)).rejects.toMatchObject(REFUSAL);
  const job = { priority: "high" };
  const messages = [
    message("plain"),
    message("job", { job }),
    message("a", { job, deduplicationId: "key" }),
  ];
  expect(await bench.run((broker) => broker.send(context(), "q", messages))).toMatchObject([
    { ok: true },
    { error: REFUSAL },
    { duplicate: true },
  ]);
  const releases = [{ delayMs: 900_001 }, { delayMs: 0, holdGroupMs: 1 }, { delayMs: 900_000 }];
  const entries = releases.map((each) => ({ receiptHandle, ...each }));
  expect(await bench.run((broker) => broker.release(context(), "q", entries))).toMatchObject([
    { error: REFUSAL },
    { error: REFUSAL },
    { effective: true },
  ]);
  bench.settle();
  expect(levelsOf(bench)).toEqual([4]);
});

test("below level 5 a worker can report progress and ask for the retry policy, and features can be turned off", async () => {
  const bench = await atLevelFour();
  const jobs = { limit: {}, maxMessages: 0 };
  await bench.create("new", { jobs });
  await bench.set("q", { jobs });
  await bench.sendOne("q", "a", { job: { priority: "normal" } });
  const held = await bench.receiveOne("q");
  const entry = { receiptHandle: held.receiptHandle, visibilityTimeoutMs: 9_000, progress: "half" };
  expect(await bench.run((broker) => broker.extend(context(), "q", [entry]))).toMatchObject([
    { effective: true },
  ]);
  await bench.release("q", held, { failure: "broken", useRetryPolicy: true });
  expect(await bench.receiveOne("q")).toMatchObject({ lastFailure: "broken" });
  bench.settle();
  expect(levelsOf(bench)).toEqual([4]);
});

test("after the upgrade, job control works on older messages and on a queue in group 0", async () => {
  const bench = await atLevelFour();
  const older = await bench.sendOne("old", "older");
  await raiseLevel(bench, JOBS_LEVEL);
  expect([await bench.cancel("old", older, "1"), await bench.cancel("old", older, "1")]).toEqual([
    "cancelled",
    "cancelled",
  ]);
  await bench.set("old", { jobs: { limit: { inFlight: 1 } } });
  // Even one partition would move the queue out of group 0, and partitions have no limits.
  await expect(bench.set("old", { partitions: 1 })).rejects.toThrow(
    "partitioned queues do not support",
  );
  const id = await bench.sendOne("old", "call", { job: { keepResultMs: 60_000 } });
  const messages = [{ queue: "q", message: message("next") }];
  await bench.complete("old", await bench.receiveOne("old"), { result: "42", messages });
  await bench.put("old", "tick");
  bench.cluster.advance(10_500);
  expect(await bench.result("old", id)).toMatchObject({ status: "done", result: "42" });
  expect([await bench.texts("old"), await bench.texts("q")]).toEqual([["tick"], ["next"]]);
});

test("a queue that was partitioned at level 5 refuses slots and group limits, and gets its slots back at level 6", async () => {
  const bench = await atLevelFour();
  await raiseLevel(bench, JOBS_LEVEL);
  const inSlot = { job: { slot: "s" } };
  await bench.sendOne("q", "old", inSlot);
  await bench.set("q", { partitions: 2 });
  const reason = "below feature level 6";
  await expect(bench.sendOne("q", "new", inSlot)).rejects.toThrow(reason);
  await expect(bench.set("q", { jobs: { groupLimit: { inFlight: 1 } } })).rejects.toThrow(reason);
  await raiseLevel(bench, UNIFORM_LEVEL);
  await bench.sendOne("q", "new", inSlot);
  expect(await bench.texts("q")).toEqual(["new"]);
});

test("a history is refused at level 5, and covers the messages of that level after the upgrade", async () => {
  const bench = await atLevelFour();
  await raiseLevel(bench, JOBS_LEVEL);
  const id = await bench.sendOne("old", "job");
  await expect(bench.set("old", { jobs: { historyMs: 60_000 } })).rejects.toMatchObject(REFUSAL);
  await bench.set("old", { jobs: { historyMs: 0, maxMessages: 5 } });
  await raiseLevel(bench, UNIFORM_LEVEL);
  await bench.set("old", { jobs: { historyMs: 60_000 } });
  await bench.texts("old");
  expect((await bench.explain("old", id)).record).toMatchObject({ bodyLength: 3 });
});

test("long delays, monthly rates and the new uses of keys name the upgrade at level 5, and work after it", async () => {
  const bench = await atLevelFour();
  await raiseLevel(bench, JOBS_LEVEL);
  const monthMs = 30 * 86_400_000;
  await bench.sendOne("old", "step");
  const step = await bench.receiveOne("old");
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
  for (const call of calls) await expect(call()).rejects.toThrow("kqueuey cluster upgrade");
  await raiseLevel(bench, UNIFORM_LEVEL);
  for (const call of calls) await call();
  await bench.sendOne("q", "beyond the quota");
  expect(await bench.texts("q")).toEqual(["next"]);
});

test("postponing, checking and cancelling a lease need level 6, and then work on a lease from level 5", async () => {
  const bench = await atLevelFour();
  await raiseLevel(bench, JOBS_LEVEL);
  const messageId = await bench.sendOne("q", "a");
  const { receiptHandle } = await bench.receiveOne("q");
  const check = { receiptHandle, visibilityTimeoutMs: 0, keepsDeadline: true } as const;
  const calls: readonly ((broker: Broker) => Promise<unknown>)[] = [
    (broker) => broker.cancelMessage(context(), "q", { messageId, includesRunning: true }),
    (broker) => broker.extend(context(), "q", [check]),
    (broker) => broker.release(context(), "q", [{ receiptHandle, delayMs: 0, isPostponed: true }]),
  ];
  for (const call of calls) await expect(bench.run(call)).rejects.toMatchObject(REFUSAL);
  await raiseLevel(bench, UNIFORM_LEVEL);
  const results: unknown[] = [];
  for (const call of calls) results.push(await bench.run(call));
  expect(results).toMatchObject(["cancelled", [{ isCancelled: true }], [{ effective: true }]]);
});

test("below level 6 a batch key names the upgrade, and afterwards it works on a queue in group 0", async () => {
  const bench = await atLevelFour();
  const requestId = `kqueuey.batch.${Date.UTC(2200, 0)}.first`;
  const send = () =>
    bench.run((broker) => broker.send({ ...context(), requestId }, "old", [message("a")]));
  await expect(send()).rejects.toMatchObject(REFUSAL);
  await raiseLevel(bench, UNIFORM_LEVEL);
  expect(await send()).toEqual(await send());
});
