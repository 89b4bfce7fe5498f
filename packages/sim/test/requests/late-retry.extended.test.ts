/** Tests that a request retried within five minutes is deduplicated, regardless of what happened in between. */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { idOf, keyOf, ScriptedCluster } from "../harness/scripted-cluster.ts";

const MINUTES_4 = 240_000;

test("a send retried after four minutes is stored once", () => {
  const sim = new ScriptedCluster();
  sim.createQueue();
  const first = sim.send(sim.leader, "order", { id: idOf("order") });
  sim.passTime(MINUTES_4);
  const [node] = sim.followers;
  const again = sim.send(must(node, "a follower"), "order", { id: idOf("order") });
  expect(again).toEqual({ kind: "outcome", outcome: { ...outcomeOf(first), replayed: true } });
  expect([sim.receive(sim.leader).count, sim.receive(sim.leader).count]).toEqual([1, 0]);
});

test("a late retry is stored once even if the cluster was idle before it", () => {
  const sim = new ScriptedCluster();
  sim.createQueue();
  const { world } = sim.cluster;
  sim.send(sim.leader, "order", { id: idOf("order") });
  world.runFor(65_000);
  sim.send(sim.leader, "other", { delayMs: 3_600_000 });
  // The next entry expires the first send from the state machine's request table.
  world.runFor(58_000);
  sim.send(sim.leader, "order", { id: idOf("order") });
  expect([sim.receive(sim.leader).count, sim.receive(sim.leader).count]).toEqual([1, 0]);
});

test("a late retry is stored once after a failover", () => {
  const sim = new ScriptedCluster();
  sim.createQueue();
  sim.send(sim.leader, "order", { id: idOf("order") });
  sim.passTime(MINUTES_4 / 2);
  sim.crashLeader();
  sim.passTime(MINUTES_4 / 2);
  sim.send(sim.leader, "order", { id: idOf("order") });
  expect([sim.receive(sim.leader).count, sim.receive(sim.leader).count]).toEqual([1, 0]);
});

test("a late retry is stored once after every node has restarted from a checkpoint", () => {
  const sim = new ScriptedCluster({ checkpointEveryBytes: 256, retainedBytesMax: 256 });
  sim.createQueue();
  sim.send(sim.leader, "order", { id: idOf("order") });
  sim.passTime(MINUTES_4 - 30_000);
  sim.rollingRestart();
  sim.send(sim.leader, "order", { id: idOf("order") });
  expect([sim.receive(sim.leader).count, sim.receive(sim.leader).count]).toEqual([1, 0]);
});

test("a late retry is stored once when the new leader was rebuilt from an empty disk", () => {
  const sim = new ScriptedCluster({ checkpointEveryBytes: 256, retainedBytesMax: 256 });
  sim.createQueue();
  sim.send(sim.leader, "order", { id: idOf("order") });
  sim.passTime(MINUTES_4 - 60_000);
  const node = must(sim.followers[0], "a follower");
  sim.cluster.crash(node, "process");
  sim.cluster.wipe(node);
  sim.cluster.start(node);
  sim.cluster.world.runFor(20_000);
  sim.makeLeader(node);
  sim.send(node, "order", { id: idOf("order") });
  expect([sim.receive(node).count, sim.receive(node).count]).toEqual([1, 0]);
});

test("a send with the same deduplication key and another body is deduplicated after eight minutes and a rolling restart", () => {
  const sim = new ScriptedCluster({ checkpointEveryBytes: 256, retainedBytesMax: 256 });
  sim.createQueue();
  sim.send(sim.leader, "order", { id: keyOf("order 7") });
  expect(sim.receive(sim.leader, { leaseMs: 43_200_000 }).count).toBe(1);
  sim.passTime(2 * MINUTES_4);
  sim.rollingRestart();
  sim.send(sim.leader, "order, corrected", { id: keyOf("order 7") });
  expect(sim.receive(sim.leader).count).toBe(0);
});

test("a different request that reuses a request id is stored, both immediately and four minutes later", () => {
  const sim = new ScriptedCluster();
  sim.createQueue();
  sim.send(sim.leader, "first", { id: idOf("order", 1) });
  sim.send(sim.leader, "second", { id: idOf("order", 2) });
  sim.passTime(MINUTES_4);
  sim.send(sim.leader, "third", { id: idOf("order", 3) });
  const counts = [1, 2, 3, 4].map(() => sim.receive(sim.leader).count);
  expect(counts).toEqual([1, 1, 1, 0]);
});

function outcomeOf(reply: ReturnType<ScriptedCluster["send"]>): object {
  return reply.kind === "outcome" ? reply.outcome : {};
}
