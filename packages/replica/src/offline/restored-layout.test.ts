/** Tests the placement of a backup's data groups on the nodes of a new cluster. */
import { groupId, incarnation, nodeId } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import type { GroupPlacement, Layout } from "../layout/layout.ts";
import { placeRestoredGroups, restoredLayout } from "./restored-layout.ts";

const GROUPS = [1, 2, 4].map((id) => groupId(id));

function placed(members: readonly number[]) {
  return placeRestoredGroups(
    GROUPS,
    members.map((id) => nodeId(id)),
    3,
  );
}

function placement(id: number, state: GroupPlacement["state"]): GroupPlacement {
  const nodes = { nodes: [nodeId(8)], leaving: [nodeId(9)], lastIncarnation: incarnation(5) };
  return { id: groupId(id), epoch: 4, state, founder: { node: nodeId(8), boot: 3 }, ...nodes };
}

const OLD: Layout = {
  version: 20,
  replicas: 3,
  isStopped: false,
  nextGroup: 6,
  groups: [...GROUPS.map((id) => placement(id, "active")), placement(5, "founding")],
};

describe("the layout after a restore", () => {
  test.each([
    [[7], ["7", "7", "7"]],
    [
      [2, 1],
      ["1,2", "2,1", "1,2"],
    ],
    [
      [3, 1, 2],
      ["1,2,3", "2,3,1", "3,1,2"],
    ],
    [
      [1, 2, 3, 4, 5, 6, 7, 8, 9],
      ["1,2,3", "4,5,6", "7,8,9"],
    ],
  ])("three groups are spread over the nodes %j", (members, expected) => {
    expect([...placed(members).values()].map((nodes) => nodes.join())).toEqual(expected);
  });

  test("active groups get a later epoch, and the id of a group that was being founded is not used again", () => {
    const layout = restoredLayout(OLD, placed([1]));
    const fresh = { epoch: 5, state: "active", nodes: [1], leaving: [], lastIncarnation: 0 };
    const groups = GROUPS.map((id) => ({ id, ...fresh }));
    expect(layout).toMatchObject({ version: 21, nextGroup: 6, groups });
  });

  test("there is no layout if the snapshots and the active groups differ", () => {
    const more = [...OLD.groups, placement(6, "active")];
    expect(restoredLayout({ ...OLD, groups: more }, placed([1]))).toBeUndefined();
    expect(restoredLayout({ ...OLD, groups: OLD.groups.slice(1) }, placed([1]))).toBeUndefined();
  });
});
