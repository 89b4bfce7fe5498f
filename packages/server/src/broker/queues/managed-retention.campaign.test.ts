/** Tests the retention of managed dead-letter queues on three nodes: with partitions, SQS, and the upgrade. */
import { must } from "@kqueuey/base";
import { RETENTION_OFF_MS } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { migrate } from "../../../test/old-data.ts";
import { SqsCaller } from "../../../test/sqs/sqs-caller.ts";
import { raiseLevel } from "../../members/feature-level.ts";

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

async function daysOf(bench: JobBench, name: string): Promise<number> {
  return (await bench.describe(name)).attributes.retentionMs / DAY_MS;
}
