/** Tests the repair of corrupt bodies for messages whose body was replaced in their slot. */
import { must } from "@kqueuey/base";
import { encodePurgeQueue, LEVEL_MAX, NO_REQUEST_ID, queueId } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import {
  createOf,
  type EngineCluster,
  type EngineNode,
  GROUP,
  QUEUE,
  receiveOf,
  runningCluster,
  sendOf,
  WITH_GROUPS,
} from "../../test/engine-cluster.ts";
import { grantOf, jobOf, sendJobsOf, textsOf } from "../../test/job-commands.ts";
import { encoded } from "../testing/manual-log.ts";
import type { LostMessage } from "./lost-bodies.ts";

const [OLD, NEW] = ["the body that was replaced", "the body that replaced it"];
const IN_SLOT = { slot: "a", keepResultMs: 60_000 };

/** Starts a cluster whose queue has a message that was replaced in place, and then a plain one. */
function clusterWithReplacement(): ReturnType<typeof runningCluster> {
  const store = { retainedBytesMax: 1, cacheBytesMax: 1, reserveBytes: 0 };
  const running = runningCluster({ ...WITH_GROUPS, store });
  const { cluster, leader } = running;
  cluster.pass(5_000, () => leader.engine.replica(GROUP)?.machine.level === LEVEL_MAX);
  for (const message of [jobOf(OLD, IN_SLOT), jobOf("plain"), jobOf(NEW, IN_SLOT)])
    cluster.call(leader, { kind: "command", command: sendJobsOf(QUEUE, message) });
  cluster.pass(200);
  return running;
}

/** Overwrites a text wherever it is in the node's WAL. */
function corrupt({ disk }: EngineNode, text: string): void {
  let found = 0;
  disk.list("wal", (listed) => {
    for (const { name } of listed.ok ? listed.value : []) {
      const bytes = disk.contents(`wal/${name}`);
      const at = Buffer.from(bytes).indexOf(text);
      if (at >= 0) found += bytes.fill(0, at, at + text.length).length;
    }
  });
  disk.run();
  expect(found).toBeGreaterThan(0);
}

function lostAt({ engine }: EngineNode): readonly LostMessage[] {
  return must(engine.replica(GROUP), "a replica").lost.list(10);
}

function receive(cluster: EngineCluster, node: EngineNode): string[] {
  return textsOf(cluster.call(node, receiveOf(QUEUE)));
}

describe("a message that was replaced in its slot", () => {
  test("its corrupt body is repaired from a peer", () => {
    const { cluster, leader } = clusterWithReplacement();
    corrupt(leader, NEW);
    expect(receive(cluster, leader)).toEqual([NEW, "plain"]);
  });

  test("the loss of its earlier body on all replicas has no effect", () => {
    const { cluster, leader } = clusterWithReplacement();
    for (const node of cluster.nodes) corrupt(node, OLD);
    expect([receive(cluster, leader), lostAt(leader)]).toEqual([[NEW, "plain"], []]);
  });

  test("if its body is lost on all replicas, it is listed and withheld from the grant", () => {
    const { cluster, leader } = clusterWithReplacement();
    for (const node of cluster.nodes) corrupt(node, NEW);
    const reply = cluster.call(leader, receiveOf(QUEUE));
    expect([textsOf(reply), grantOf(reply).keepsResult]).toEqual([["plain"], Uint8Array.of(0)]);
    expect(lostAt(leader)).toMatchObject([{ queue: "orders" }]);
  });

  test("its body survives checkpoints, compaction and a restart of all nodes", () => {
    const { cluster, leader } = clusterWithReplacement();
    const other = queueId(2);
    cluster.call(leader, createOf(other, "filler"));
    for (let i = 0; i < 40; i++) {
      cluster.call(leader, sendOf(other, 40_000));
      cluster.call(leader, {
        kind: "command",
        command: encoded(encodePurgeQueue, { requestId: NO_REQUEST_ID, queueId: other }),
      });
      cluster.pass(300);
    }
    expect(leader.log).toContain("checkpointing true");
    for (const node of cluster.nodes) cluster.kill(node);
    for (const node of cluster.nodes) cluster.start(node);
    cluster.pass(10_000, () => cluster.leader !== undefined);
    expect(receive(cluster, leader)).toEqual([NEW, "plain"]);
  });
});
