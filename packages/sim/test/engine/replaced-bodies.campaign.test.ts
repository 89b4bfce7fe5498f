/** Tests the repair of corrupt bodies for messages whose body was replaced in their slot. */
import { must } from "@kqueuey/base";
import { encodePurgeQueue, LEVEL_MAX, NO_REQUEST_ID, queueId } from "@kqueuey/queue";
import { encoded, type LostMessage } from "@kqueuey/replica/testing";
import { describe, expect, test } from "vitest";
import {
  createOf,
  GROUP,
  QUEUE,
  receiveOf,
  sendOf,
  WITH_GROUPS,
} from "../../../replica/test/engine-inputs.ts";
import { grantOf, jobOf, sendJobsOf, textsOf } from "../../../replica/test/job-commands.ts";
import { runningCluster, type ScriptedCluster } from "../harness/scripted-cluster.ts";
import type { ScriptedNode } from "../harness/scripted-node.ts";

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

function lostAt({ engine }: ScriptedNode): readonly LostMessage[] {
  return must(engine.replica(GROUP), "a replica").lost.list(10);
}

function receive(cluster: ScriptedCluster, node: ScriptedNode): string[] {
  return textsOf(cluster.call(node, receiveOf(QUEUE)));
}

describe("a message that was replaced in its slot", () => {
  test("its corrupt body is repaired from a peer", () => {
    const { cluster, leader } = clusterWithReplacement();
    leader.corruptLog(NEW);
    expect(receive(cluster, leader)).toEqual([NEW, "plain"]);
  });

  test("the loss of its earlier body on all replicas has no effect", () => {
    const { cluster, leader } = clusterWithReplacement();
    for (const node of cluster.nodes) node.corruptLog(OLD);
    expect([receive(cluster, leader), lostAt(leader)]).toEqual([[NEW, "plain"], []]);
  });

  test("if its body is lost on all replicas, it is listed and withheld from the grant", () => {
    const { cluster, leader } = clusterWithReplacement();
    for (const node of cluster.nodes) node.corruptLog(NEW);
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
    for (const node of cluster.nodes) node.kill();
    for (const node of cluster.nodes) node.start();
    cluster.pass(10_000, () => cluster.leaderNode !== undefined);
    expect(receive(cluster, leader)).toEqual([NEW, "plain"]);
  });
});
