/** Tests the offline recovery of a node that stopped while schedules were moving from a data group to group 0. */
import type { GroupId } from "@kqueuey/base";
import { commandSpec } from "@kqueuey/queue";
import { METADATA_GROUP, type Replica } from "@kqueuey/replica";
import { expect, onTestFinished, test, vi } from "vitest";
import { JobBench } from "../../test/job-bench.ts";
import { CURRENT_RELEASE, onOldSchedules, restartAll } from "../../test/old-data.ts";
import { intercept } from "../../test/partition-bench.ts";
import type { MemoryCluster } from "../testing/memory-cluster.ts";
import type { MemoryNode } from "../testing/memory-node.ts";
import { restoreCluster, salvagedFile, salvageOf } from "./testing/group-backups.ts";

/** Migrates a cluster of feature level 5 with the queue `q`, but leaves one of its nodes stopped. */
async function beginMigration(...schedules: readonly string[]) {
  const bench = new JobBench({ pinnedLevel: 5 });
  const { cluster } = bench;
  await bench.create("q");
  for (const name of schedules) await onOldSchedules(bench, "q", () => bench.put("q", name));
  cluster.advance(500);
  const group = bench.groupOf("q");
  const node = cluster.follower;
  cluster.crash(node);
  restartAll(cluster);
  const blocked = cluster.nodes
    .filter(({ isUp }) => isUp)
    .map((each) =>
      intercept(each, (_, request) =>
        request.kind === "command" && commandSpec(request.command).kind === "adoptSchedules"
          ? { kind: "failed", code: "UNAVAILABLE", message: "blocked by the test" }
          : undefined,
      ),
    );
  cluster.advanceUntil("every group has a leader", () => cluster.isServing);
  const start = (): void => {
    cluster.restart(node, CURRENT_RELEASE);
    cluster.advance(1_000);
  };
  const handOver = (): void => {
    for (const each of blocked) each.end();
    cluster.advance(1_000);
  };
  return { cluster, group, node, start, handOver };
}

/** Drops the Raft messages for one replica of a node, which need not be running yet. */
function cutOff(cluster: MemoryCluster, node: MemoryNode, group: GroupId): void {
  const prototype: Replica = Object.getPrototypeOf(cluster.leader.engine.replica(METADATA_GROUP));
  const onMessage = Reflect.get(prototype, "onMessage");
  const spy = vi.spyOn(prototype, "onMessage").mockImplementation(function (
    this: Replica,
    ...args
  ) {
    if (!node.isUp || this !== node.engine.replica(group)) onMessage.apply(this, args);
  });
  onTestFinished(() => spy.mockRestore());
}

test.each(["migration", "adoption"])(
  "recovery is refused if the data group has dropped its schedules and group 0 has missed the %s",
  async (missed) => {
    const { cluster, node, start, handOver } = await beginMigration("s");
    if (missed === "migration") cutOff(cluster, node, METADATA_GROUP);
    start();
    if (missed === "adoption") cutOff(cluster, node, METADATA_GROUP);
    handOver();
    const salvage = await salvageOf(cluster, node);
    expect(salvage.whyUnusable()).toContain("disagree on the last change to queue q");
    expect(salvage.with(await salvageOf(cluster, cluster.leader)).whyUnusable()).toBeUndefined();
  },
);

test("a cluster without schedules can be recovered although group 0 has missed the migration", async () => {
  const { cluster, node, start, handOver } = await beginMigration();
  cutOff(cluster, node, METADATA_GROUP);
  start();
  handOver();
  expect((await salvageOf(cluster, node)).whyUnusable()).toBeUndefined();
});

test("recovery keeps the schedules if the data group has missed the handover", async () => {
  const { cluster, group, node, start, handOver } = await beginMigration("s");
  cutOff(cluster, node, group);
  start();
  handOver();
  const salvage = await salvageOf(cluster, node);
  expect(salvage.whyUnusable()).toBeUndefined();
  const file = await salvagedFile(salvage, node);
  const copy = new JobBench(await restoreCluster(file, { nodes: 1, startMs: cluster.nowMs() }));
  expect(await copy.schedules("q")).toMatchObject([{ name: "s" }]);
});
