/** Tests the offline recovery of a node that stopped while schedules were moving from a data group to group 0. */
import { ByteWriter, type GroupId, must } from "@kqueuey/base";
import { encodeRaiseLevel, JOBS_LEVEL, NO_REQUEST_ID, UNIFORM_LEVEL } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test, vi } from "vitest";
import { JobBench } from "../../test/job-bench.ts";
import { intercept } from "../../test/partition-bench.ts";
import { callEngine } from "../broker/engine-call.ts";
import type { MemoryNode } from "../testing/memory-node.ts";
import { restoreCluster, salvagedFile, salvageOf } from "./testing/group-backups.ts";

async function raise(bench: JobBench, level: number): Promise<void> {
  const writer = new ByteWriter();
  encodeRaiseLevel(writer, { requestId: NO_REQUEST_ID, level });
  const request = { kind: "command", command: writer.take(), caller: undefined } as const;
  await bench.finish(callEngine(bench.cluster.leader.engine, METADATA_GROUP, request));
}

/** Returns a cluster at feature level 5 with the queue `q`, and a node that leads neither its group nor group 0. */
async function beforeUpgrade(...schedules: readonly string[]) {
  const bench = new JobBench({ groups: false });
  const { cluster } = bench;
  await bench.upgrade();
  await raise(bench, JOBS_LEVEL);
  await bench.create("q");
  for (const name of schedules) await bench.put("q", name);
  cluster.advance(500);
  const group = bench.groupOf("q");
  const follower = cluster.nodes.find((each) => each !== cluster.leaderOf(group) && !each.leads);
  return { bench, cluster, group, node: must(follower, "a follower of both groups") };
}

function cutOff({ engine }: MemoryNode, group: GroupId): void {
  vi.spyOn(must(engine.replica(group), "a replica"), "onMessage").mockReturnValue(undefined);
}

test.each(["upgrade", "adoption"])(
  "recovery is refused if the data group has dropped its schedules and group 0 has missed the %s",
  async (missed) => {
    const { bench, cluster, group, node } = await beforeUpgrade("s");
    if (missed === "upgrade") cutOff(node, METADATA_GROUP);
    const raised = raise(bench, UNIFORM_LEVEL);
    const blocked = intercept(cluster.leaderOf(group), (to, { kind }) =>
      to === METADATA_GROUP && kind === "command"
        ? { kind: "failed", code: "UNAVAILABLE", message: "blocked by the test" }
        : undefined,
    );
    await raised;
    cluster.advance(300);
    cutOff(node, METADATA_GROUP);
    blocked.end();
    cluster.advance(500);
    const salvage = await salvageOf(cluster, node);
    expect(salvage.whyUnusable()).toContain("disagree on the last change to queue q");
    expect(salvage.with(await salvageOf(cluster, cluster.leader)).whyUnusable()).toBeUndefined();
  },
);

test("a cluster without schedules can be recovered although group 0 has missed the upgrade", async () => {
  const { bench, cluster, node } = await beforeUpgrade();
  cutOff(node, METADATA_GROUP);
  await raise(bench, UNIFORM_LEVEL);
  cluster.advance(500);
  expect((await salvageOf(cluster, node)).whyUnusable()).toBeUndefined();
});

test("recovery keeps the schedules if the data group has missed the handover", async () => {
  const { bench, cluster, group, node } = await beforeUpgrade("s");
  cutOff(node, group);
  await raise(bench, UNIFORM_LEVEL);
  cluster.advance(500);
  const salvage = await salvageOf(cluster, node);
  expect(salvage.whyUnusable()).toBeUndefined();
  const file = await salvagedFile(salvage, node);
  const copy = new JobBench(await restoreCluster(file, { nodes: 1, startMs: cluster.nowMs() }));
  expect(await copy.schedules("q")).toMatchObject([{ name: "s" }]);
});
