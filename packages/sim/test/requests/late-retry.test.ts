/** Tests that a request retried within five minutes is deduplicated, regardless of what happened in between. */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { Desk, idOf, keyOf } from "../harness/scripted-cluster.ts";

const MINUTES_4 = 240_000;

test("a send retried after four minutes is stored once", () => {
  const desk = new Desk();
  desk.createQueue();
  const first = desk.send(desk.leader, "order", { id: idOf("order") });
  desk.passTime(MINUTES_4);
  const [node] = desk.followers;
  const again = desk.send(must(node, "a follower"), "order", { id: idOf("order") });
  expect(again).toEqual({ kind: "outcome", outcome: { ...outcomeOf(first), replayed: true } });
  expect([desk.receive(desk.leader).count, desk.receive(desk.leader).count]).toEqual([1, 0]);
});

test("a late retry is stored once even if the cluster was idle before it", () => {
  const desk = new Desk();
  desk.createQueue();
  const { world } = desk.cluster;
  desk.send(desk.leader, "order", { id: idOf("order") });
  world.runFor(65_000);
  desk.send(desk.leader, "other", { delayMs: 3_600_000 });
  // The next entry expires the first send from the state machine's request table.
  world.runFor(58_000);
  desk.send(desk.leader, "order", { id: idOf("order") });
  expect([desk.receive(desk.leader).count, desk.receive(desk.leader).count]).toEqual([1, 0]);
});

test("a late retry is stored once after a failover", () => {
  const desk = new Desk();
  desk.createQueue();
  desk.send(desk.leader, "order", { id: idOf("order") });
  desk.passTime(MINUTES_4 / 2);
  desk.loseLeader();
  desk.passTime(MINUTES_4 / 2);
  desk.send(desk.leader, "order", { id: idOf("order") });
  expect([desk.receive(desk.leader).count, desk.receive(desk.leader).count]).toEqual([1, 0]);
});

test("a late retry is stored once after every node has restarted from a checkpoint", () => {
  const desk = new Desk({ checkpointEveryBytes: 256, retainedBytesMax: 256 });
  desk.createQueue();
  desk.send(desk.leader, "order", { id: idOf("order") });
  desk.passTime(MINUTES_4 - 30_000);
  desk.restartInTurn();
  desk.send(desk.leader, "order", { id: idOf("order") });
  expect([desk.receive(desk.leader).count, desk.receive(desk.leader).count]).toEqual([1, 0]);
});

test("a late retry is stored once when the new leader was rebuilt from an empty disk", () => {
  const desk = new Desk({ checkpointEveryBytes: 256, retainedBytesMax: 256 });
  desk.createQueue();
  desk.send(desk.leader, "order", { id: idOf("order") });
  desk.passTime(MINUTES_4 - 60_000);
  const node = must(desk.followers[0], "a follower");
  desk.cluster.crash(node, "process");
  desk.cluster.wipe(node);
  desk.cluster.start(node);
  desk.cluster.world.runFor(20_000);
  desk.makeLead(node);
  desk.send(node, "order", { id: idOf("order") });
  expect([desk.receive(node).count, desk.receive(node).count]).toEqual([1, 0]);
});

test("a deduplication key outlasts the retry window and restarts, even with a different body", () => {
  const desk = new Desk({ checkpointEveryBytes: 256, retainedBytesMax: 256 });
  desk.createQueue();
  desk.send(desk.leader, "order", { id: keyOf("order 7") });
  expect(desk.receive(desk.leader, { leaseMs: 43_200_000 }).count).toBe(1);
  desk.passTime(2 * MINUTES_4);
  desk.restartInTurn();
  desk.send(desk.leader, "order, corrected", { id: keyOf("order 7") });
  expect(desk.receive(desk.leader).count).toBe(0);
});

test("a different request with the same id is stored, whether it comes early or late", () => {
  const desk = new Desk();
  desk.createQueue();
  desk.send(desk.leader, "first", { id: idOf("order", 1) });
  desk.send(desk.leader, "second", { id: idOf("order", 2) });
  desk.passTime(MINUTES_4);
  desk.send(desk.leader, "third", { id: idOf("order", 3) });
  const counts = [1, 2, 3, 4].map(() => desk.receive(desk.leader).count);
  expect(counts).toEqual([1, 1, 1, 0]);
});

function outcomeOf(reply: ReturnType<Desk["send"]>): object {
  return reply.kind === "outcome" ? reply.outcome : {};
}
