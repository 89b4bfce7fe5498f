/** Tests which nodes are safe to stop. */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { type NodeStatusSchema, StatusResponseSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { mayStop } from "./may-stop.ts";

function judge(...nodes: MessageInitShape<typeof NodeStatusSchema>[]): readonly boolean[] {
  const all = nodes.map((node, index) => ({ id: index + 1, healthy: true, ...node }));
  const status = create(StatusResponseSchema, { leader: 1, nodes: all });
  return status.nodes.map((node) => mayStop(node, status).isSafe);
}

test("a node may be stopped while a majority goes on without it", () => {
  expect(judge({}, {}, {})).toEqual([true, true, true]);
  expect(judge({}, {}, { healthy: false })).toEqual([false, false, true]);
  expect(judge({}, {}, { conditions: ["node.unready"] })).toEqual([false, false, true]);
  expect(judge({}, {}, { role: "probation" })).toEqual([false, false, true]);
  expect(judge({})).toEqual([false]);
});

test("a node that joins changes nothing for the others before it has a vote", () => {
  const learner = { role: "learner", conditions: ["node.unready"] };
  expect(judge({}, {}, {}, learner)).toEqual([true, true, true, true]);
  expect(judge({}, learner)).toEqual([false, true]);
});
