/**
 * Tests that a node with diverged state or an extreme boot counter (a number that grows with every restart) does not
 * take down the other nodes.
 */
import { crc32 } from "node:zlib";
import { ByteWriter, must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { plainWorkload } from "../../src/workload/plan.ts";
import { Workload } from "../../src/workload/workload.ts";

/** Starts a cluster under load. A node that exits is recorded in `fatalExits` and restarted, as a supervisor would do. */
function busyCluster(): {
  readonly cluster: SimCluster;
  readonly workload: Workload;
  readonly fatalExits: string[];
} {
  const cluster = new SimCluster({ seed: 3, nodes: 3 });
  cluster.startAll();
  cluster.awaitLeader(30_000);
  const workload = new Workload(cluster, plainWorkload(1_000));
  workload.createQueues();
  workload.start();
  cluster.world.runFor(500);
  const fatalExits: string[] = [];
  cluster.onFatalExit = ({ node, reason }) => {
    fatalExits.push(`${node}: ${reason}`);
    cluster.world.schedule(500, () => cluster.start(node));
    return true;
  };
  return { cluster, workload, fatalExits };
}

test("a leader whose state diverges from the majority exits, and the followers keep running", () => {
  const { cluster, fatalExits } = busyCluster();
  const diverged = must(cluster.leader(), "a leader");
  const { machine } = must(cluster.replica(diverged), "its replica");
  Object.defineProperty(machine, "chainHash", { get: () => "00000000deadbeef" });
  expect(cluster.world.runUntil(() => fatalExits.length > 0, 20_000)).toBe(true);
  cluster.world.runFor(1_000);
  expect(fatalExits).toHaveLength(1);
  expect(fatalExits[0]).toMatch(new RegExp(`^${diverged}: state of group 0 .* a majority`));
});

test("a follower whose boot counter is too large for a log record does not crash the leader", () => {
  const { cluster, workload, fatalExits } = busyCluster();
  const leader = must(cluster.leader(), "a leader");
  const follower = must(
    cluster.ids.find((id) => id !== leader),
    "a follower",
  );
  cluster.crash(follower, "process");
  const meta = cluster.disk(follower).contents("node.meta");
  const writer = new ByteWriter();
  writer.raw(meta.subarray(0, 24));
  writer.u53(2 ** 48);
  writer.raw(meta.subarray(32, 44));
  writer.u32(crc32(writer.view()));
  cluster.disk(follower).overwrite("node.meta", 0, writer.take());
  cluster.start(follower);
  const before = workload.acknowledged;
  cluster.world.runFor(2_500);
  expect(fatalExits).toEqual([]);
  expect(workload.acknowledged).toBeGreaterThan(before);
  expect(must(cluster.replica(follower), "its replica").raft.status().leader).not.toBe(0);
});
