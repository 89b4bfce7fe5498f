/** Tests restoring a backup of a running cluster into a new cluster of any size. */
import { assert, monotonic, must, type NodeId } from "@kqueuey/base";
import { Restoration } from "@kqueuey/replica";
import type { SnapshotSender, StoreResult } from "@kqueuey/storage";
import { expect, test } from "vitest";
import { NodeClocks, TRUE_CLOCK } from "../src/cluster/clocks.ts";
import { SimCluster } from "../src/cluster/cluster.ts";
import { crc32, digest16 } from "../src/digests.ts";
import { Desk } from "./desk.ts";
import { HurtCluster } from "./hurt-cluster.ts";

const PATIENCE_MS = 60_000;

interface Copy {
  readonly manifest: Uint8Array;
  readonly pieces: readonly Uint8Array[];
  /** In virtual time. */
  readonly madeAtMs: number;
}

/** Runs `request` in the engine's next loop iteration and waits for its result. */
function ask<T>(
  cluster: SimCluster,
  node: NodeId,
  question: (done: (answer: T) => void) => void,
): T {
  let answer: T | undefined;
  must(cluster.process(node), "the node is up").engine.inTurn(() => {
    question((given) => {
      answer = given;
    });
  });
  assert(
    cluster.world.runUntil(() => answer !== undefined, PATIENCE_MS),
    "an answer in time",
  );
  return must(answer, "an answer");
}

function copyOf(cluster: SimCluster, node: NodeId): Copy {
  const replica = must(cluster.replica(node), "the node is up");
  const made = ask<StoreResult<SnapshotSender>>(cluster, node, (done) => replica.snapshot(done));
  assert(made.ok, "a snapshot");
  const { manifest, chunkCount } = made.value;
  const pieces = Array.from({ length: chunkCount }, (_, number) => {
    const read = ask<StoreResult<Uint8Array>>(cluster, node, (done) =>
      made.value.readChunk(number, done),
    );
    assert(read.ok, "a piece");
    return read.value.slice();
  });
  return { manifest: manifest.slice(), pieces, madeAtMs: cluster.world.nowMs };
}

/** Restores the backup on a stopped node. Returns "done" or the error message. */
function restore(cluster: SimCluster, nodeId: NodeId, copy: Copy): string {
  const disk = cluster.disk(nodeId);
  const restoration = new Restoration(
    {
      clusterId: new Uint8Array(16).fill(7),
      nodeId,
      members: cluster.ids,
      manifest: copy.manifest,
      madeAtMs: new NodeClocks(TRUE_CLOCK).wall(copy.madeAtMs),
    },
    { disk: disk.start(), crc32, digest: digest16, random: cluster.random.fork() },
  );
  let result = "";
  restoration.begin((failure) => {
    if (failure !== undefined) {
      result = failure.message;
      return;
    }
    let left = copy.pieces.length;
    copy.pieces.forEach((bytes, number) => {
      restoration.accept(number, bytes, (taken) => {
        assert(taken.ok && taken.value.accepted, "a piece is taken");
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
  cluster.world.runUntil(() => result !== "", PATIENCE_MS);
  disk.crash("process");
  return result;
}

test("has every message of the copy, and tokens that only grow", () => {
  const desk = new Desk();
  desk.createQueue();
  for (const text of ["a", "b", "c"]) desk.send(desk.leader, text);
  const before = desk.receive(desk.leader, { leaseMs: 1_000 });
  const copy = copyOf(desk.cluster, must(desk.followers[0], "a follower"));
  desk.send(desk.leader, "later");

  const cluster = new SimCluster({ seed: 9, nodes: 5 });
  cluster.world.runFor(copy.madeAtMs + 5_000);
  for (const id of cluster.ids) expect(restore(cluster, id, copy)).toBe("done");
  const restored = Desk.at(cluster);
  const tokens = [1, 2, 3].map(() => restored.receive(restored.leader).tokens[0] ?? 0);
  expect(restored.receive(restored.leader).count).toBe(0);
  for (const token of tokens) expect(token).toBeGreaterThan(before.tokens[0] ?? 0);
  restored.send(restored.leader, "new");
  restored.loseLeader();
  expect(restored.receive(restored.leader).count).toBe(1);
  const states = cluster.views().map(({ replica }) => replica.machine.checkInvariants());
  expect(states).toEqual(states.map(() => undefined));
});

test("lacks a message that no disk has any more, and none of those that were sent with it", () => {
  const hurt = new HurtCluster({ nodes: 1 });
  hurt.sendTogether(["a", "lost", "c"]);
  hurt.stopAll();
  const [node] = hurt.cluster.ids;
  hurt.hurt(must(node, "a node"), "lost");
  hurt.cluster.startAll();
  const copy = copyOf(hurt.cluster, hurt.cluster.awaitLeader(30_000));

  const cluster = new SimCluster({ seed: 9, nodes: 1 });
  cluster.world.runFor(copy.madeAtMs);
  for (const id of cluster.ids) expect(restore(cluster, id, copy)).toBe("done");
  const restored = Desk.at(cluster);
  const received = [1, 2, 3].flatMap(() => [...restored.receive(restored.leader).sequences]);
  expect(received).toEqual([1, 3]);
});

test("is put back into an empty directory alone", () => {
  const desk = new Desk();
  desk.createQueue();
  const copy = copyOf(desk.cluster, desk.leader);
  const node = must(desk.followers[0], "a follower");
  desk.cluster.crash(node, "process");
  expect(restore(desk.cluster, node, copy)).toContain("not empty");
  desk.cluster.start(node);
  desk.cluster.world.runFor(1_000);
  expect(desk.cluster.isUp(node)).toBe(true);
});
