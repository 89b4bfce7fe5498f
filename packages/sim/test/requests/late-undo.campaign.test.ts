/**
 * Tests the undoing of a grant (the lease of messages to a receive) whose response never reached the client. However
 * long a node stalled, its undo must have no effect if another node has delivered the same grant.
 */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { idOf, ScriptedCluster } from "../harness/scripted-cluster.ts";

test("an undelivered grant is undone immediately and does not count as a receive", () => {
  const sim = new ScriptedCluster();
  sim.createQueue();
  sim.send(sim.leader, "job");
  const [follower] = sim.followers;
  const node = must(follower, "a follower");
  sim.undoGrant(node, sim.receive(node, { id: idOf("first") }));
  const again = sim.receive(node, { id: idOf("second") });
  expect([again.count, again.receiveCounts[0]]).toEqual([1, 1]);
});

test("a late undo has no effect if the client received the grant through another node", () => {
  const sim = new ScriptedCluster();
  sim.createQueue();
  sim.send(sim.leader, "job");
  const [first, second] = sim.followers;
  const slow = must(first, "a follower");
  const quick = must(second, "another follower");
  // The slow node has the response but stalls, so its client retries on the other node with the same request id.
  const unseen = sim.receive(slow, { id: idOf("receive") });
  const taken = sim.receive(quick, { id: idOf("receive") });
  expect(taken.tokens).toEqual(unseen.tokens);
  sim.undoGrant(slow, unseen);
  expect(sim.receive(quick, { id: idOf("other worker") }).count).toBe(0);
});

test("a late undo has no effect if a new leader returned the same grant to a retry in the meantime", () => {
  const sim = new ScriptedCluster();
  const { cluster } = sim;
  sim.createQueue();
  sim.send(sim.leader, "job");
  const [first, second] = sim.followers;
  const slow = must(first, "a follower");
  const quick = must(second, "another follower");
  const unseen = sim.receive(slow, { id: idOf("receive") });
  const before = sim.leader;
  cluster.crash(before, "process");
  cluster.world.runUntil(() => cluster.leader() !== undefined, 30_000);
  expect(sim.receive(quick, { id: idOf("receive") }).tokens).toEqual(unseen.tokens);
  // Leadership then moves to a third node, which saw neither response.
  cluster.start(before);
  cluster.world.runFor(2_000);
  const between = sim.leader;
  cluster.crash(between, "process");
  cluster.world.runUntil(() => cluster.leader() !== undefined, 30_000);
  const node = sim.leader;
  sim.undoGrant(node, unseen);
  expect(sim.receive(node, { id: idOf("other worker") }).count).toBe(0);
});
