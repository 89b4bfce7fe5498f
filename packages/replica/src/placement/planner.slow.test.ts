/** Tests the planner's rules on a model cluster. */
import { groupId, nodeId } from "@kqueuey/base";
import { bootstrapMembership } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import {
  DEAD,
  DOWN,
  PlacementModel,
  STALLED,
  type Step,
  settledModel,
  UP,
} from "../../test/placement-model.ts";
import { isVoter } from "../layout/cluster-view.ts";
import { describePlan } from "./plan.ts";
import { firstLayout } from "./planner.ts";
import { applyStep, type MoveStep } from "./steps.ts";

function movesOf(steps: readonly Step[]): MoveStep[] {
  return steps.filter((step) => step.kind === "move");
}

/** Returns four settled nodes. Group 1, on nodes 1, 2 and 3, is about to move a replica from node 3 to node 4. */
function movingModel(): PlacementModel {
  const model = settledModel("abcd");
  const move = { group: groupId(1), from: nodeId(3), to: nodeId(4), reason: "balance" } as const;
  model.layout = applyStep(model.layout, { kind: "move", ...move });
  return model;
}

describe("founding", () => {
  test.each([
    [1, true, 3],
    [4, true, 3],
    [5, true, 5],
    [9, true, 5],
    [1, false, 3],
    [4, false, 4],
    [7, false, 7],
  ])("%i voters (new cluster: %s) get replication factor %i", (voters, isNew, replicas) => {
    expect(firstLayout(voters, isNew).replicas).toBe(replicas);
  });

  test.each([
    ["aaa", 3],
    ["aaaa", 3],
    ["abcde", 5],
    ["abcdefg", 5],
    ["abcabcabc", 3],
    ["abcdefghi", 5],
  ])("nodes in zones %s found all groups at once and need no move", (zones, replicas) => {
    const model = new PlacementModel(zones, replicas);
    expect(model.plan().filter(({ kind }) => kind === "found")).toHaveLength(zones.length);
    expect(new Set(model.converge().map(({ kind }) => kind))).toEqual(new Set(["activate"]));
    expect(new Set(model.counts(1))).toEqual(new Set([1]));
  });

  test("a group is not active until it has applied its placement, which follows the secret and the level", () => {
    const model = new PlacementModel("a");
    model.plan();
    model.progress();
    for (const [id, group] of model.groups) model.groups.set(id, { ...group, epoch: 0 });
    expect(model.plan()).toEqual([]);
    model.progress();
    expect(model.plan()).toEqual([{ kind: "activate", group: 1 }]);
  });

  test("a group whose founder restarts is abandoned, and its id is not used again", () => {
    const model = new PlacementModel("abc");
    model.plan();
    model.set(2, { boot: 2 });
    expect(model.plan()).toMatchObject([
      { kind: "abandon", group: 2 },
      { kind: "found", group: 4, founder: { node: 2, boot: 2 } },
    ]);
  });

  test("a new group that stays without a leader is abandoned, although all its nodes are up", () => {
    const model = new PlacementModel("abc");
    model.plan();
    const { id } = model.placement(2);
    model.leaderlessMs.set(id, 9_000);
    expect(model.plan()).toEqual([]);
    model.leaderlessMs.set(id, 10_000);
    expect(model.plan()).toMatchObject([
      { kind: "abandon", group: 2 },
      { kind: "found", group: 4 },
    ]);
  });

  test("no group is founded with fewer replicas while a node is down", () => {
    const model = new PlacementModel("abc");
    model.plan();
    model.set(3, DEAD);
    model.converge();
    expect(model.layout.groups).toEqual([]);
  });
});

describe("moving replicas", () => {
  test("a single node that grows to nine in three zones ends with three replicas and one leader on each", () => {
    const model = settledModel("a");
    for (const zone of "bcabcabc") model.add(zone);
    model.converge();
    expect(model.counts()).toEqual(new Array(9).fill(3));
    expect(model.counts(1)).toEqual(new Array(9).fill(1));
  });

  test("a node loses its replicas only when it is dead, and one copy at a time goes to each other node", () => {
    const model = settledModel("aaaaa");
    model.set(5, STALLED);
    expect(model.converge()).toEqual([]);
    model.set(5, DEAD);
    const targets = movesOf(model.plan()).map(({ to }) => to);
    expect(targets.length).toBeGreaterThan(1);
    expect(new Set(targets).size).toBe(targets.length);
    model.converge();
    expect(model.counts()[4]).toBe(0);
  });

  test.each([
    ["aaa", 3],
    ["aaaaaa", 3],
    ["aaaaaa", 5],
  ])(
    "a node that joins %s (%i replicas) while another is down takes over work from it",
    (zones, replicas) => {
      const model = settledModel(zones, replicas);
      model.set(2, DOWN);
      const added = model.add("a");
      model.onChange = (_, before, after) =>
        expect(model.spareVoters(after)).toBeGreaterThanOrEqual(model.spareVoters(before));
      expect(movesOf(model.converge())[0]).toMatchObject({ from: 2, to: added, reason: "balance" });
      expect(model.counts().at(-1)).toBeGreaterThanOrEqual(Math.floor(replicas / 2));
      expect(model.counts(1).at(-1)).toBe(1);
    },
  );

  test("a dead node keeps its place while no node with free space can replace it", () => {
    const model = settledModel("abcd");
    model.set(4, { isFull: true });
    model.set(3, DEAD);
    model.converge();
    expect(model.placement(1).nodes).toEqual([1, 2, 3]);
  });

  test("a group without a quorum keeps its placement", () => {
    const model = settledModel("abcde");
    model.set(1, DEAD);
    model.set(2, DEAD);
    model.converge();
    expect(model.placement(1)).toMatchObject({ epoch: 1, nodes: [1, 2, 3] });
  });

  test.each([
    ["stays down", STALLED],
    ["runs out of space", { isFull: true }],
  ])("a move is cancelled if its target %s", (_, state) => {
    const model = movingModel();
    model.set(4, state);
    expect(model.plan()).toMatchObject([{ kind: "move", from: 4, to: 3, reason: "cancel" }]);
    model.converge();
    expect(model.placement(1)).toMatchObject({ nodes: [1, 2, 3], leaving: [] });
  });

  test("a removal is not confirmed by a report from before the group knew of it", () => {
    const model = movingModel();
    model.progress();
    model.set(4, STALLED);
    // The group has not added node 4 yet, but its placement still tells it to.
    model.plan();
    expect(model.placement(1).leaving).toEqual([4]);
  });

  test("a removal is confirmed only when the node has left, with an incarnation that covers its replica", () => {
    const model = movingModel();
    const isMember = (): boolean =>
      model.groups.get(groupId(1))?.membership.members.some(({ id }) => id === 3) === true;
    for (; isMember(); model.progress()) expect(model.plan()).toEqual([]);
    expect(model.plan()[0]).toEqual({ kind: "confirm", group: 1, lastIncarnation: 4 });
  });

  test("a removal that leaves two voters is confirmed only when the new node votes", () => {
    const model = movingModel();
    const { epoch } = model.placement(1);
    // Node 3 has lost its replica, so the group has removed it without waiting for node 4.
    const two = bootstrapMembership([nodeId(1), nodeId(2)]);
    model.groups.set(groupId(1), { epoch, membership: two });
    const isVoting = (): boolean => isVoter(model.groups.get(groupId(1))?.membership, nodeId(4));
    for (; !isVoting(); model.progress()) expect(model.plan()).toEqual([]);
    expect(model.plan()[0]).toMatchObject({ kind: "confirm", group: 1 });
  });

  test("a drained node keeps its replicas and leads nothing, until the drain is undone", () => {
    const model = settledModel("abcd");
    model.set(2, { isDrained: true });
    expect(movesOf(model.converge())).toEqual([]);
    expect(model.counts(1)[1]).toBe(0);
    model.set(2, { isDrained: false });
    model.converge();
    expect(model.counts(1)).toEqual([1, 1, 1, 1]);
  });

  test.each(["abc", "abcd"])("a leaving node of %s is emptied", (zones) => {
    const model = settledModel(zones);
    model.set(1, { isLeaving: true });
    model.converge();
    expect(
      model.layout.groups.flatMap(({ nodes, leaving }) => [...nodes, ...leaving]),
    ).not.toContain(1);
  });

  test("a stopped planner finishes its move and founds groups, but starts no other move", () => {
    const model = movingModel();
    model.layout = { ...model.layout, isStopped: true };
    model.add("e");
    expect(
      model
        .converge()
        .map(({ kind }) => kind)
        .sort(),
    ).toEqual(["activate", "confirm", "found"]);
  });
});

describe("the voters of group 0", () => {
  test("nine founders keep five voters, spread over the zones and including the leader", () => {
    expect(settledModel("aaaaabbcc").voters).toEqual([1, 2, 6, 7, 8]);
  });

  test("an upgraded cluster keeps seven voters until the replication factor is lowered", () => {
    const model = settledModel("abcdefg", 7);
    expect(model.voters).toHaveLength(7);
    model.layout = { ...model.layout, replicas: 3 };
    model.converge();
    expect(model.voters).toHaveLength(5);
  });

  test("a learner is promoted before a dead voter is demoted", () => {
    const model = settledModel("abcdef");
    const changes = (): Step[] => model.converge().filter((step) => !("group" in step));
    model.set(2, DOWN);
    expect(changes()).toEqual([]);
    model.set(2, DEAD);
    expect(changes()).toEqual([
      { kind: "promote", node: 6 },
      { kind: "demote", node: 2 },
    ]);
    model.set(2, UP);
    expect(changes()).toEqual([]);
  });
});

describe("the plan", () => {
  test("lists the move in progress", () => {
    const { layout, view } = movingModel();
    expect(describePlan(layout, view).running).toEqual([
      { kind: "move", group: 1, from: 3, to: 4 },
    ]);
  });

  test("says when the replicas of a node that is down will move, and predicts those moves", () => {
    const model = settledModel("aaaaaa");
    model.set(2, DOWN);
    const { down, next, later } = describePlan(model.layout, model.view);
    expect(down).toEqual([{ node: 2, deadInMs: 599_000, outlook: "waiting" }]);
    expect(next).toEqual([]);
    model.set(2, DEAD);
    expect(describePlan(model.layout, model.view)).toMatchObject({
      down: [{ node: 2, deadInMs: 0, outlook: "moving" }],
      next: later,
      later: [],
    });
    expect(later.filter(({ kind }) => kind === "move")).toEqual(movesOf(model.converge()));
    expect(describePlan(model.layout, model.view).down).toEqual([]);
  });

  test("says that the replicas of a node that is down cannot move if no node can take them", () => {
    const model = settledModel("aaa");
    model.set(2, DOWN);
    expect(describePlan(model.layout, model.view).down).toMatchObject([{ outlook: "stuck" }]);
  });

  test("predicts the steps that a stopped planner takes when it is resumed", () => {
    const model = settledModel("abc");
    model.layout = { ...model.layout, isStopped: true };
    for (const zone of "abc") model.add(zone);
    model.converge();
    const { next, running } = describePlan(model.layout, model.view);
    model.layout = { ...model.layout, isStopped: false };
    const taken = model.converge().filter(({ kind }) => kind !== "confirm");
    expect(running).toEqual([]);
    expect(next.map(({ kind }) => kind)).toEqual(taken.map(({ kind }) => kind));
    expect(next.filter(({ kind }) => kind === "move")).toEqual(movesOf(taken));
    expect(describePlan(model.layout, model.view).next).toEqual([]);
  });
});

describe("spreading queues", () => {
  test("the group of a drained leader goes to the node that leads the fewest queues", () => {
    const model = settledModel("abc");
    model.setQueues([8, 8, 0]);
    model.set(1, { isDrained: true });
    model.converge();
    expect(model.queueCounts(1)).toEqual([0, 8, 8]);
  });

  test("a few queues in the new groups do not keep the old nodes full", () => {
    const model = settledModel("aaa");
    for (const [at, count] of [8, 8, 8, 1, 1, 1].entries())
      model.queues.set(groupId(at + 1), count);
    for (const zone of "aaa") {
      model.add(zone);
      model.converge();
    }
    expect(Math.max(...model.queueCounts())).toBe(17);
  });
});
