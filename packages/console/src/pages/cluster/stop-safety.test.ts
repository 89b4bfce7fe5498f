/** Tests which nodes are safe to stop. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { type NodeStatusSchema, StatusResponseSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { checkStopSafety } from "./stop-safety.ts";

function safeToStop(...nodes: MessageInitShape<typeof NodeStatusSchema>[]): readonly boolean[] {
  const all = nodes.map((node, index) => ({ id: index + 1, healthy: true, ...node }));
  const status = create(StatusResponseSchema, { leader: 1, nodes: all });
  return status.nodes.map((node) => checkStopSafety(node, status).isSafe);
}

test("a node is safe to stop only if the other ready voters form a quorum", () => {
  expect(safeToStop({}, {}, {})).toEqual([true, true, true]);
  expect(safeToStop({}, {}, { healthy: false })).toEqual([false, false, true]);
  expect(safeToStop({}, {}, { conditions: ["node.unready"] })).toEqual([false, false, true]);
  expect(safeToStop({}, {}, { conditions: ["replica.behind"] })).toEqual([false, false, true]);
  expect(safeToStop({}, {}, { role: "probation" })).toEqual([false, false, true]);
  expect(safeToStop({})).toEqual([false]);
});

test("a learner neither counts toward the quorum nor enlarges it", () => {
  const learner = { role: "learner", conditions: ["node.unready"] };
  expect(safeToStop({}, {}, {}, learner)).toEqual([true, true, true, true]);
  expect(safeToStop({}, learner)).toEqual([false, true]);
});

test("a node is not safe to stop while any group needs it for its quorum", () => {
  const nodes = [1, 2, 3, 4, 5].map((id) => ({ id, healthy: id !== 3 }));
  const groups = [
    { id: 0, leader: 1, replicas: [1, 2, 3, 4, 5], ready: [1, 2, 4, 5], failuresTolerated: 1 },
    { id: 1, leader: 1, replicas: [1, 2, 3, 4], ready: [1, 2], joining: [4], failuresTolerated: 0 },
    { id: 2, replicas: [5], isFounding: true },
  ];
  const status = create(StatusResponseSchema, { leader: 1, nodes, groups });
  const verdicts = status.nodes.map((node) => checkStopSafety(node, status));
  expect(verdicts.map(({ isSafe }) => isSafe)).toEqual([false, false, true, true, true]);
  expect(verdicts[0]?.reason).toContain("quorum of group 1");
});

test("a node that is behind is safe to stop only if the ready replicas are a quorum", () => {
  const isSafe = (ready: number[]): boolean | undefined => {
    const nodes = [1, 2, 3].map((id) => ({ id, healthy: id === 3 || ready.includes(id) }));
    const groups = [0, 1].map((id) => ({ id, leader: 1, replicas: [1, 2, 3], ready }));
    const status = create(StatusResponseSchema, { leader: 1, nodes, groups });
    return status.nodes.map((node) => checkStopSafety(node, status).isSafe)[2];
  };
  expect([isSafe([1, 2]), isSafe([1])]).toEqual([true, false]);
});

test("neither of two healthy nodes is safe to stop, and the advice is to add a node instead of waiting", () => {
  const nodes = [1, 2].map((id) => ({ id, healthy: true }));
  const groups = [0, 1].map((id) => ({ id, leader: 1, replicas: [1, 2], ready: [1, 2] }));
  const status = create(StatusResponseSchema, { leader: 1, nodes, groups });
  const verdict = { isSafe: false, reason: expect.stringMatching(/needs both.*add a third node/) };
  expect(status.nodes.map((node) => checkStopSafety(node, status))).toEqual([verdict, verdict]);
});
