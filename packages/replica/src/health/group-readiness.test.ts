/** Tests the readiness rules for data groups that a running cluster passes through too quickly to observe. */
import { groupId, incarnation, logIndex, nodeId, term } from "@kqueuey/base";
import { bootstrapMembership } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import { groupReadinessDefaults } from "../../test/default-deps.ts";
import type { GroupPlacement } from "../layout/layout.ts";
import { GroupReadiness } from "./group-readiness.ts";

const SELF = nodeId(1);
const BOOT = 7;

function placementOf(state: GroupPlacement["state"]): GroupPlacement {
  const founder = { node: SELF, boot: BOOT };
  const members = { nodes: [SELF], leaving: [], lastIncarnation: incarnation(0) };
  return { id: groupId(1), epoch: 1, state, founder, ...members };
}

/** Returns the check of a node that has only a replica of group 0, and the state that the check reads. */
function nodeWithoutDataReplicas(otherVoters = [2, 3, 4]) {
  const groups: GroupPlacement[] = [];
  const state = { commit: logIndex(10), applied: logIndex(10), groups };
  const lag = { group: 1, isGroupStopped: false };
  const own = { id: SELF, incarnation: incarnation(1), probation: false };
  const membership = bootstrapMembership([SELF]);
  const metadata = {
    role: { role: "leader", leader: SELF, term: term(1) } as const,
    isNewCluster: false,
    raft: { recordedMatches: () => [], status: () => ({ membership, ...own, ...state }) },
  };
  const readiness = new GroupReadiness({
    ...groupReadinessDefaults(),
    id: SELF,
    whyReplicaIsBehind: (group) => (group === lag.group ? "behind" : undefined),
    isGroupStopped: () => lag.isGroupStopped,
    replica: (group) => (group === 0 ? metadata : undefined),
    layout: () => ({ version: 1, replicas: 3, isStopped: false, nextGroup: 2, groups }),
    membershipOf: () => bootstrapMembership(otherVoters.map((id) => nodeId(id))),
    areAllConnected: () => true,
  });
  return {
    state,
    lag,
    whyBehind: () => readiness.whyBehind(),
    why: () => readiness.whyUnready(BOOT),
  };
}

describe("GroupReadiness", () => {
  test("a node is not ready while it applies the metadata that was committed before it counted", () => {
    const { state, why } = nodeWithoutDataReplicas();
    state.applied = logIndex(9);
    expect(why()).toMatch("applying the cluster's metadata");
    state.applied = logIndex(10);
    state.commit = logIndex(20);
    expect(why()).toBeUndefined();
  });

  test("a leaving node that has lost its replica is not ready until the group has removed it", () => {
    const { state, why } = nodeWithoutDataReplicas();
    const moved = { ...placementOf("active"), nodes: [nodeId(2)] };
    state.groups.push({ ...moved, leaving: [SELF] });
    expect(why()).toMatch("group 1: being removed");
    state.groups[0] = moved;
    expect(why()).toBeUndefined();
  });

  test("a ready node stays ready while it receives a new replica, but a starting node does not", () => {
    const { state, why } = nodeWithoutDataReplicas();
    state.groups.push({ ...placementOf("active"), nodes: [nodeId(2)] });
    expect(why()).toBeUndefined();
    state.groups[0] = placementOf("active");
    expect(why()).toBeUndefined();
    const restarted = nodeWithoutDataReplicas();
    restarted.state.groups.push(placementOf("active"));
    expect(restarted.why()).toBe("group 1: opening the replica");
  });

  test("a node is not ready while it copies a group that needs it to tolerate a restart", () => {
    const { state, why } = nodeWithoutDataReplicas([2, 3]);
    state.groups.push({ ...placementOf("active"), nodes: [nodeId(2), nodeId(3)] });
    expect(why()).toBeUndefined();
    state.groups[0] = placementOf("active");
    expect(why()).toBe("group 1: opening the replica");
  });

  test("a node stops being ready if the group that it copies loses a voter", () => {
    const voters = [2, 3, 4];
    const { state, why } = nodeWithoutDataReplicas(voters);
    state.groups.push({ ...placementOf("active"), nodes: [nodeId(2)] });
    expect(why()).toBeUndefined();
    state.groups[0] = placementOf("active");
    expect(why()).toBeUndefined();
    voters.pop();
    expect(why()).toBe("group 1: opening the replica");
  });

  test("an upgraded node stays ready until a group that lists it becomes active", () => {
    const { state, why } = nodeWithoutDataReplicas();
    state.groups.push(placementOf("founding"));
    expect(why()).toBeUndefined();
    state.groups[0] = placementOf("active");
    expect(why()).toBe("group 1: opening the replica");
  });
});

describe("the lag in GroupReadiness", () => {
  test("a replica that is behind counts unless its group is being founded or has stopped", () => {
    const { state, lag, whyBehind } = nodeWithoutDataReplicas();
    state.groups.push(placementOf("founding"));
    expect(whyBehind()).toBeUndefined();
    state.groups[0] = placementOf("active");
    expect(whyBehind()).toBe("group 1: behind");
    lag.isGroupStopped = true;
    expect(whyBehind()).toBeUndefined();
    lag.group = 0;
    expect(whyBehind()).toBe("behind");
  });

  test("a new replica may be behind for as long as its group has three other voters", () => {
    const voters = [2, 3, 4];
    const { state, why, whyBehind } = nodeWithoutDataReplicas(voters);
    state.groups.push({ ...placementOf("active"), nodes: [nodeId(2)] });
    expect(why()).toBeUndefined();
    state.groups[0] = placementOf("active");
    expect(whyBehind()).toBeUndefined();
    voters.pop();
    expect(whyBehind()).toBe("group 1: behind");
  });

  test("a leaving replica that is behind counts only while it is a voter", () => {
    const voters = [2, 3, 1];
    const { state, whyBehind } = nodeWithoutDataReplicas(voters);
    state.groups.push({ ...placementOf("active"), nodes: [nodeId(2)], leaving: [SELF] });
    expect(whyBehind()).toBe("group 1: behind");
    voters.pop();
    expect(whyBehind()).toBeUndefined();
  });
});
