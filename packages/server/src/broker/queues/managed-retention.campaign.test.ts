/** Tests the retention of managed dead-letter queues on three nodes: with partitions, SQS, and the upgrade. */
import { clusterTime, logIndex, must, wallTime } from "@kqueuey/base";
import { EntryBuilder, RETENTION_OFF_MS } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { migrate } from "../../../test/old-data.ts";
import { SqsCaller } from "../../../test/sqs/sqs-caller.ts";
import { raiseLevel } from "../../members/feature-level.ts";
import { NODE_CHECKS } from "../../observe/findings/node-checks.ts";

const DAY_MS = 86_400_000;
const OWNER = { retentionMs: 0, jobs: { attempts: 1 } };

test("a change of the owner returns only when every partition of its managed queue has the period", async () => {
  const bench = new JobBench();
  await bench.create("q", OWNER);
  await bench.deadLetter("q", "old");
  await bench.set("q.dead", { partitions: 3 });
  for (const days of [4, 30, 20]) {
    await bench.set("q", { retentionMs: days * DAY_MS });
    const { machine } = must(bench.cluster.leader.engine.replica(METADATA_GROUP), "group 0");
    expect(machine.remoteQueues.unconfirmed.size).toBe(0);
    expect(await daysOf(bench, "q.dead")).toBe(Math.max(14, days));
  }
});

test("writing back the current period through SQS lets a managed queue follow, but another period does not", async () => {
  const bench = new JobBench();
  await bench.create("q", OWNER);
  const sqs = new SqsCaller({ cluster: bench.cluster, through: [bench.cluster.leader] });
  const { output } = await bench.finish(sqs.call("GetQueueUrl", { QueueName: "q.dead" }));
  const write = async (days: number): Promise<void> => {
    const Attributes = { MessageRetentionPeriod: String(days * 86_400), VisibilityTimeout: "7" };
    const response = await bench.finish(sqs.call("SetQueueAttributes", { ...output, Attributes }));
    expect(response.status).toBe(200);
  };
  await write(730);
  await bench.set("q", { retentionMs: 4 * DAY_MS });
  await write(14);
  await bench.set("q", { retentionMs: 30 * DAY_MS });
  expect(await daysOf(bench, "q.dead")).toBe(30);
  await write(14);
  await bench.set("q", { retentionMs: 0 });
  expect(await daysOf(bench, "q.dead")).toBe(14);
});

test("at level 10 only a retention that is off reaches a managed queue, and level 11 passes on the others", async () => {
  const bench = new JobBench({ pinnedLevel: 10 });
  const names = ["off", "longer", "shorter", "chosen"];
  for (const name of names)
    await bench.create(name, { ...OWNER, retentionMs: name === "shorter" ? 0 : 4 * DAY_MS });
  await bench.set("chosen.dead", { retentionMs: 7 * DAY_MS });
  const change = async (...days: number[]): Promise<number[]> => {
    for (const [at, name] of names.entries())
      await bench.set(name, { retentionMs: (days[at] ?? 0) * DAY_MS });
    return await Promise.all(names.map((name) => daysOf(bench, `${name}.dead`)));
  };
  const off = RETENTION_OFF_MS / DAY_MS;
  expect(await change(0, 30, 4, 0)).toEqual([off, 14, off, 7]);
  migrate(bench.cluster);
  await bench.finish(raiseLevel(bench.cluster.leader.engine));
  expect(await change(4, 30, 20, 30)).toEqual([14, 30, off, 7]);
});

test("letters that were spared stay through changes of partitions and attempts, while later ones expire", async () => {
  const bench = await withSparedLetters();
  expect([13, 15, 800].map((days) => lettersAfter(bench, days))).toEqual([8, 4, 4]);
});

test("letters that were spared in any generation of partitions expire after their earlier period", async () => {
  const bench = await withSparedLetters(30 * DAY_MS);
  expect([13, 15, 29, 31].map((days) => lettersAfter(bench, days))).toEqual([8, 4, 4, 0]);
});

test("the retention that doctor advises also expires the letters that were spared", async () => {
  const bench = await withSparedLetters();
  const advice = must(NODE_CHECKS["dead_letters.large"], "the check").next;
  const days = Number(/--retention (\d+)d/.exec(advice)?.[1]);
  await bench.set("q.dead", { retentionMs: days * DAY_MS });
  expect([days - 1, days + 1].map((each) => lettersAfter(bench, each))).toEqual([8, 0]);
});

/** Stores four letters before `q.dead` inherits 14 days and four afterwards, in three generations of partitions. */
async function withSparedLetters(retentionMs = 0): Promise<JobBench> {
  const bench = new JobBench();
  const failTwo = async (): Promise<void> => {
    for (const body of ["a", "b"]) await bench.deadLetter("q", body);
  };
  await bench.create("q", { ...OWNER, retentionMs });
  await failTwo();
  await bench.set("q.dead", { partitions: 3 });
  await failTwo();
  await bench.set("q", { retentionMs: 4 * DAY_MS });
  await failTwo();
  await bench.set("q", { jobs: { attempts: 0 } });
  await bench.set("q.dead", { partitions: 2 });
  await bench.set("q", { jobs: { attempts: 1 } });
  bench.failOver("q.dead");
  await failTwo();
  return bench;
}

/**
 * Counts the letters of `q.dead` on a later day of the cluster. Weeks of heartbeats would take too long, so this applies
 * an entry directly to the leaders' state machines. The cluster must not run again afterwards.
 */
function lettersAfter(bench: JobBench, days: number): number {
  const stamp = { clusterTimeMs: clusterTime(days * DAY_MS), wallTimeMs: wallTime(0) };
  let letters = 0;
  for (const { group, queueId } of bench.partitionsOf("q.dead")) {
    const { machine } = must(bench.cluster.leaderOf(group).engine.replica(group), "a replica");
    machine.apply(logIndex(machine.appliedIndex + 1), new EntryBuilder().finish(stamp), undefined);
    letters += machine.available(queueId);
  }
  return letters;
}

async function daysOf(bench: JobBench, name: string): Promise<number> {
  return (await bench.describe(name)).attributes.retentionMs / DAY_MS;
}
