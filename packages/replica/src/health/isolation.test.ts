/** Tests when a node considers itself cut off from a leader. */
import { nodeId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { Isolation } from "./isolation.ts";

/** Nodes 1 to 5 vote, and node 6 is a learner. */
function setUp(reachable: readonly number[]) {
  const reached = new Set(reachable);
  const members = [1, 2, 3, 4, 5, 6].map((id) => ({
    id: nodeId(id),
    role: id < 6 ? "voter" : "learner",
  }));
  const isolation = new Isolation({ members: () => members, reaches: (id) => reached.has(id) });
  isolation.tick(0);
  return { isolation, reached };
}

test("a node is cut off half a second after it loses the majority of the voters, until it regains it", () => {
  const { isolation, reached } = setUp([1, 2, 3, 6]);
  reached.delete(3);
  isolation.tick(400);
  expect(isolation.isCutOffFrom(0)).toBe(false);
  isolation.tick(500);
  expect(isolation.isCutOffFrom(0)).toBe(true);
  reached.add(4);
  isolation.tick(600);
  expect(isolation.isCutOffFrom(0)).toBe(false);
});

test("an isolated node still serves the groups whose leader it reaches", () => {
  const { isolation, reached } = setUp([1, 2, 3]);
  reached.delete(3);
  isolation.tick(500);
  expect([2, 3].map((id) => isolation.isCutOffFrom(nodeId(id)))).toEqual([false, true]);
});

test("a node whose peers have not started yet is not cut off", () => {
  const { isolation } = setUp([1]);
  isolation.tick(60_000);
  expect(isolation.isCutOffFrom(0)).toBe(false);
});
