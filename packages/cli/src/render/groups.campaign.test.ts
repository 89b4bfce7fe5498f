/** Tests how `cluster status`, `top`, `doctor` and `queue show` present data groups. */
import type { GroupStatus } from "@kqueuey/client";
import { expect, test } from "vitest";
import { type CommandLine, setUp } from "../testing/command-line.ts";

const GROUP: GroupStatus = {
  id: 0,
  leader: 1,
  replicas: [1, 2, 3],
  ready: [1, 2, 3],
  joining: [],
  leaving: [],
  replicasWanted: 3,
  hasQuorum: true,
  failuresTolerated: 1,
  isFounding: false,
};
const MOVING = { replicas: [1, 2, 3, 4], joining: [4], leaving: [3] };
const LOST = { leader: undefined, ready: [2], hasQuorum: false };

function withGroups(nodes: number, ...groups: Partial<GroupStatus>[]): CommandLine {
  const t = setUp();
  t.spy.stubStatus(
    Array.from({ length: nodes }, () => ({})),
    {
      // The leader is not among the nodes, so `cluster status` has no address to ask for the feature level.
      leader: 9,
      failuresTolerated: 1,
      groups: [{}, ...groups].map((group, id) => ({ ...GROUP, id, ...group })),
    },
  );
  return t;
}

test("no command mentions groups while every node holds every queue", async () => {
  const t = withGroups(3, {}, {}, {});
  for (const args of [["cluster", "status"], ["top"], ["doctor"]]) {
    expect((await t.run(...args)).out).not.toMatch(/group|^$/i);
  }
  expect((await t.run("cluster", "status")).out).toContain("tolerates 1 node failure now\n");
});

test("cluster status lists the groups, and --check fails if one has no leader", async () => {
  const t = withGroups(4, MOVING, LOST);
  const { code, out } = await t.run("cluster", "status", "--check");
  expect(code).toBe(4);
  expect(out.split("\n").slice(-4)).toEqual([
    "GROUP  LEADER  REPLICAS  STATE",
    "    1       1  1 2 3 4   moving from node 3 to node 4",
    "    2    none  1 2 3     quorum lost; 1 of 3 replicas ready",
    "",
  ]);
  expect(JSON.parse((await t.run("cluster", "status", "--json")).out)).toMatchObject({
    groups: [{ id: 0, leader: 1 }, { id: 1 }, { id: 2, leader: null, replicas: [1, 2, 3] }],
  });
});

test("top and doctor show moves and groups that have lost their quorum", async () => {
  const t = withGroups(4, MOVING, LOST);
  const top = await t.run("top");
  expect(top.out).toMatch(/^ +1 +follower +0 +yes +1 +1 2 +none$/m);
  const doctor = await t.run("doctor");
  expect(doctor.code).toBe(4);
  for (const { out } of [top, doctor]) {
    expect(out).toContain("group 1: moving from node 3 to node 4");
    expect(out).toContain("group 2: quorum lost");
  }
});

test("queue show names the queue's group, leader and replicas", async () => {
  const t = withGroups(4, { leader: 2 });
  const description = await (await t.client("orders")).describeQueue("orders");
  t.spy.stubs.describeQueue = async () => ({ ...description, raftGroup: 1 });
  expect((await t.run("queue", "show", "orders")).out).toMatch(
    /^raft group +1 \(healthy\)\nleader +node 2\nreplicas +nodes 1, 2, 3$/m,
  );
});
