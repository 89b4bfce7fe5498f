/** Tests restoring a backup of a running cluster into a new cluster of any size. */
import { assert, monotonic, must, type NodeId } from "@kqueuey/base";
import { DirectoryRestorer } from "@kqueuey/replica";
import type { SnapshotSender, StoreResult } from "@kqueuey/storage";
import { expect, test } from "vitest";
import { NodeClocks, TRUE_CLOCK } from "../../src/cluster/clocks.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { crc32, digest16 } from "../../src/digests.ts";
import { CorruptibleCluster } from "../harness/corruptible-cluster.ts";
import { ScriptedCluster } from "../harness/scripted-cluster.ts";

const TIMEOUT_MS = 60_000;

interface Backup {
  readonly manifest: Uint8Array;
  readonly chunks: readonly Uint8Array[];
  /** In virtual time. */
  readonly madeAtMs: number;
}

/** Runs `request` in the engine's next loop iteration and waits for its result. */
function runInEngine<T>(
  cluster: SimCluster,
  node: NodeId,
  request: (done: (result: T) => void) => void,
): T {
  let result: T | undefined;
  must(cluster.process(node), "a running node").engine.schedule(() => {
    request((given) => {
      result = given;
    });
  });
  assert(
    cluster.world.runUntil(() => result !== undefined, TIMEOUT_MS),
    "the request did not complete in time",
  );
  return must(result, "a result");
}

function backupOf(cluster: SimCluster, node: NodeId): Backup {
  const replica = must(cluster.replica(node), "a running node");
  const made = runInEngine<StoreResult<SnapshotSender>>(cluster, node, (done) =>
    replica.snapshot(done),
  );
  assert(made.ok, "creating the snapshot must succeed");
  const { manifest, chunkCount } = made.value;
  const chunks = Array.from({ length: chunkCount }, (_, number) => {
    const read = runInEngine<StoreResult<Uint8Array>>(cluster, node, (done) =>
      made.value.readChunk(number, done),
    );
    assert(read.ok, "reading a chunk must succeed");
    return read.value.slice();
  });
  return { manifest: manifest.slice(), chunks, madeAtMs: cluster.world.nowMs };
}

/** Restores the backup on a stopped node. Returns "done" or the error message. */
function restore(cluster: SimCluster, nodeId: NodeId, backup: Backup): string {
  const disk = cluster.disk(nodeId);
  const restoration = new DirectoryRestorer(
    {
      clusterId: new Uint8Array(16).fill(7),
      nodeId,
      members: cluster.ids,
      manifest: backup.manifest,
      madeAtMs: new NodeClocks(TRUE_CLOCK).wall(backup.madeAtMs),
    },
    { disk: disk.start(), crc32, digest: digest16, random: cluster.random.fork() },
  );
  let result = "";
  restoration.begin((failure) => {
    if (failure !== undefined) {
      result = failure.message;
      return;
    }
    let left = backup.chunks.length;
    backup.chunks.forEach((bytes, number) => {
      restoration.accept(number, bytes, (taken) => {
        assert(taken.ok && taken.value.accepted, "the chunk must be accepted");
        left -= 1;
        if (left > 0) return;
        cluster.world.schedule(0, () =>
          restoration.finish((failed) => {
            result = failed?.message ?? "done";
          }),
        );
      });
    });
  });
  const tick = (): void => {
    if (result !== "") return;
    restoration.tick(monotonic(cluster.world.nowMs));
    cluster.world.schedule(10, tick);
  };
  tick();
  cluster.world.runUntil(() => result !== "", TIMEOUT_MS);
  disk.crash("process");
  return result;
}

test("a restored cluster has every message of the backup, and its fencing tokens keep increasing", () => {
  const sim = new ScriptedCluster();
  sim.createQueue();
  for (const text of ["a", "b", "c"]) sim.send(sim.leader, text);
  const before = sim.receive(sim.leader, { leaseMs: 1_000 });
  const backup = backupOf(sim.cluster, must(sim.followers[0], "a follower"));
  sim.send(sim.leader, "later");

  const cluster = new SimCluster({ seed: 9, nodes: 5 });
  cluster.world.runFor(backup.madeAtMs + 5_000);
  for (const id of cluster.ids) expect(restore(cluster, id, backup)).toBe("done");
  const restored = ScriptedCluster.at(cluster);
  const tokens = [1, 2, 3].map(() => restored.receive(restored.leader).tokens[0] ?? 0);
  expect(restored.receive(restored.leader).count).toBe(0);
  for (const token of tokens) expect(token).toBeGreaterThan(before.tokens[0] ?? 0);
  restored.send(restored.leader, "new");
  restored.crashLeader();
  expect(restored.receive(restored.leader).count).toBe(1);
  const states = cluster.views().map(({ replica }) => replica.machine.checkInvariants());
  expect(states).toEqual(states.map(() => undefined));
});

test("a backup omits a message that is corrupt on every disk, but keeps the rest of its batch", () => {
  const fixture = new CorruptibleCluster({ nodes: 1 });
  fixture.sendTogether(["a", "lost", "c"]);
  fixture.stopAll();
  const [node] = fixture.cluster.ids;
  fixture.corruptBody(must(node, "a node"), "lost");
  fixture.cluster.startAll();
  const backup = backupOf(fixture.cluster, fixture.cluster.awaitLeader(30_000));

  const cluster = new SimCluster({ seed: 9, nodes: 1 });
  cluster.world.runFor(backup.madeAtMs);
  for (const id of cluster.ids) expect(restore(cluster, id, backup)).toBe("done");
  const restored = ScriptedCluster.at(cluster);
  const received = [1, 2, 3].flatMap(() => [...restored.receive(restored.leader).sequences]);
  expect(received).toEqual([1, 3]);
});

test("restoring into a non-empty directory fails and leaves the node usable", () => {
  const sim = new ScriptedCluster();
  sim.createQueue();
  const backup = backupOf(sim.cluster, sim.leader);
  const node = must(sim.followers[0], "a follower");
  sim.cluster.crash(node, "process");
  expect(restore(sim.cluster, node, backup)).toContain("not empty");
  sim.cluster.start(node);
  sim.cluster.world.runFor(1_000);
  expect(sim.cluster.isUp(node)).toBe(true);
});
