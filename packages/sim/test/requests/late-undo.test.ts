/** Tests that a node can undo only a grant that no other node has delivered, however long it stalled. */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { Desk, idOf } from "../harness/scripted-cluster.ts";

test("an undelivered grant is undone immediately and does not count as a receive", () => {
  const desk = new Desk();
  desk.createQueue();
  desk.send(desk.leader, "job");
  const [follower] = desk.followers;
  const node = must(follower, "a follower");
  desk.giveBack(node, desk.receive(node, { id: idOf("first") }));
  const again = desk.receive(node, { id: idOf("second") });
  expect([again.count, again.receiveCounts[0]]).toEqual([1, 1]);
});

test("a late undo has no effect if the client received the grant through another node", () => {
  const desk = new Desk();
  desk.createQueue();
  desk.send(desk.leader, "job");
  const [first, second] = desk.followers;
  const slow = must(first, "a follower");
  const quick = must(second, "another follower");
  // The slow node has the response but stalls, so its client retries on the other node with the same request id.
  const unseen = desk.receive(slow, { id: idOf("receive") });
  const taken = desk.receive(quick, { id: idOf("receive") });
  expect(taken.tokens).toEqual(unseen.tokens);
  desk.giveBack(slow, unseen);
  expect(desk.receive(quick, { id: idOf("other worker") }).count).toBe(0);
});

test("a late undo has no effect if another leader replayed the grant in between", () => {
  const desk = new Desk();
  const { cluster } = desk;
  desk.createQueue();
  desk.send(desk.leader, "job");
  const [first, second] = desk.followers;
  const slow = must(first, "a follower");
  const quick = must(second, "another follower");
  const unseen = desk.receive(slow, { id: idOf("receive") });
  const before = desk.leader;
  cluster.crash(before, "process");
  cluster.world.runUntil(() => cluster.leader() !== undefined, 30_000);
  expect(desk.receive(quick, { id: idOf("receive") }).tokens).toEqual(unseen.tokens);
  // Leadership then moves to a third node, which saw neither response.
  cluster.start(before);
  cluster.world.runFor(2_000);
  const between = desk.leader;
  cluster.crash(between, "process");
  cluster.world.runUntil(() => cluster.leader() !== undefined, 30_000);
  const node = desk.leader;
  desk.giveBack(node, unseen);
  expect(desk.receive(node, { id: idOf("other worker") }).count).toBe(0);
});
