/** Tests the membership operations in a cluster with data groups. */
import { logIndex, monotonic, must, nodeId } from "@kqueuey/base";
import { LEVEL_MAX } from "@kqueuey/queue";
import { LEAVING, REMOVED } from "@kqueuey/replica";
import { expect, test } from "vitest";
import { putZone } from "../broker/settings/zone-settings.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { groupsOn, spreadOverZones } from "./group-members.ts";
import { Invitations } from "./invitations.ts";
import { MemberChanges } from "./member-changes.ts";
import { Members } from "./members.ts";

function membersOf(cluster: MemoryCluster): Members {
  const { engine, settings } = cluster.leader;
  return new Members({
    clusterId: "prod",
    engine,
    settings,
    security: {
      isAdministrator: () => true,
      joinProblems: () => [],
      joinFlags: () => [],
      requireGrowable: () => undefined,
    },
    monotonicMs: () => monotonic(cluster.time.nowMs),
    wallMs: () => cluster.nowMs(),
  });
}

function replicasOn(cluster: MemoryCluster, id: number): number {
  return groupsOn(must(cluster.leader.engine.layout, "a layout"), id).length;
}

/** Runs the leader's periodic check until it has removed the node. */
async function finishRemoval(cluster: MemoryCluster, id: number): Promise<void> {
  cluster.advanceUntil("the node is empty", () => replicasOn(cluster, id) === 0);
  await expect
    .poll(() => {
      cluster.advance(500);
      return membersOf(cluster).removals.advance();
    })
    .toBe(id);
  expect(cluster.leader.settings.get(REMOVED + id)).toBe("yes");
  expect(cluster.leader.settings.get(LEAVING + id)).toBeUndefined();
}

test.each(["follower", "leader"] as const)(
  "a healthy %s is removed only after its replicas have moved",
  async (role) => {
    const cluster = new MemoryCluster({ nodes: 4 });
    const { id } = cluster[role];
    const members = membersOf(cluster);
    await expect(members.removals.remove(id)).rejects.toMatchObject({
      code: "UNAVAILABLE",
      // Released clients match the start of this message.
      message: expect.stringMatching(
        `^node ${id} is being removed, but it still has replicas of 3 groups`,
      ),
      details: { reason: "removal-pending" },
    });
    expect(await members.removals.advance()).toBeUndefined();
    expect(members.removals.plan(id)).toMatchObject({ votersAfter: 3, mayFailAfter: 1 });
    await finishRemoval(cluster, id);
    const sizes = cluster.leader.engine.layout?.groups.map(({ nodes }) => nodes.length);
    expect(sizes).toEqual([3, 3, 3, 3]);
  },
);

test.each([100, 3_000])(
  "a node that a data group needs for its quorum cannot be removed %i ms after it crashed, although group 0 does not need it",
  async (downMs) => {
    const cluster = new MemoryCluster({ nodes: 4 });
    const added = cluster.addNode();
    cluster.advanceUntil("the new node votes and has replicas", () => {
      const role = membersOf(cluster).list()[added.id - 1]?.role;
      return role === "voter" && cluster.leader.engine.layout?.groups[4]?.state === "active";
    });
    const { nodes } = must(cluster.leader.engine.layout?.groups[0], "a group");
    const [one = 0, other = 0] = nodes.filter((id) => id !== cluster.leader.id);
    for (const node of cluster.nodes) if (node.id === one || node.id === other) cluster.crash(node);
    cluster.advance(downMs);
    await expect(membersOf(cluster).removals.remove(one)).rejects.toMatchObject({
      code: "UNSAFE",
      message: expect.stringMatching(/voters of group.*kqueuey recover --group/),
    });
  },
);

test("a refused removal suggests recovery even before the group's surviving leader has stepped down", async () => {
  const cluster = new MemoryCluster({ nodes: 4 });
  cluster.addNode();
  cluster.advanceUntil("the replicas are spread over five nodes", () => {
    const { engine } = cluster.leader;
    const plan = engine.plan();
    return (
      engine.layout?.groups.length === 5 && plan?.running.length === 0 && plan.next.length === 0
    );
  });
  const { engine, id: metadataLeader } = cluster.leader;
  const { id: group, nodes } = must(engine.layout?.groups[0], "a group");
  const followers: readonly number[] = nodes.filter((id) => id !== engine.leaderOf(group));
  expect(followers).not.toContain(metadataLeader);
  for (const node of cluster.nodes) if (followers.includes(node.id)) cluster.crash(node);
  cluster.advance(100);
  expect(engine.groups.leaderOf(group)).toBeDefined();
  await expect(membersOf(cluster).removals.remove(followers[0] ?? 0)).rejects.toThrow(
    `kqueuey recover --group ${group}`,
  );
});

test("a transfer to a node that does not vote in group 0 is rejected, and the error lists the voters", async () => {
  const cluster = new MemoryCluster({ nodes: 5 });
  const { id } = cluster.addNode();
  await expect(membersOf(cluster).transfer(id)).rejects.toMatchObject({
    code: "INVALID_ARGUMENT",
    message: expect.stringContaining("choose one of nodes 1, 2, 3, 4, 5"),
  });
});

test("a node joins as a learner, and only if it supports the cluster's level", async () => {
  const cluster = new MemoryCluster({ nodes: 4 });
  const members = membersOf(cluster);
  const { id } = cluster.follower;
  await members.removals.remove(id).catch(() => undefined);
  await finishRemoval(cluster, id);
  // The in-memory network has no further node, so the removed one joins again.
  const { settings } = cluster.leader;
  await settings.delete(REMOVED + id);
  const replaces = must(
    cluster.nodes.findLast((node) => node.id !== id && !node.leads),
    "a follower",
  ).id;
  const invitations = new Invitations({ clusterId: "prod", settings, wallMs: () => 0 });
  const token = await invitations.create({ node: id, replaces, endsMs: cluster.nowMs() + 60_000 });
  const request = { token, directory: "a", peerAddress: "127.0.0.4:9325" };
  await expect(members.admissions.join(request)).rejects.toThrow(`feature level ${LEVEL_MAX}`);
  await expect(members.admissions.join({ level: LEVEL_MAX - 1, ...request })).rejects.toThrow(
    `feature level ${LEVEL_MAX}`,
  );
  await members.admissions.join({ level: LEVEL_MAX, ...request });
  const { membership } = new MemberChanges(cluster.leader.engine).status();
  expect(membership.members.find((member) => member.id === id)?.role).toBe("learner");
  expect(members.list().find((member) => member.id === replaces)?.role).toBe("leaving");
});

test("the successor of a dead node is listed as a voter only when it votes in every data group", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const members = membersOf(cluster);
  const { engine, settings } = cluster.leader;
  const dead = cluster.follower;
  const invitations = new Invitations({ clusterId: "prod", settings, wallMs: () => 0 });
  const token = await invitations.create({ node: 4, replaces: dead.id, endsMs: 1 });
  await invitations.redeem(token, "a");
  cluster.crash(dead);
  cluster.advance(3_000);
  await members.removals.remove(dead.id);
  const added = cluster.addNode();
  const roles = new Set<string | undefined>();
  cluster.advanceUntil("the successor is a voter", () => {
    const member = members.list().find(({ id }) => id === added.id);
    if (member?.healthy === true) roles.add(member.role);
    return member?.role === "voter";
  });
  expect([...roles]).toEqual(["joining", "voter"]);
  for (const { id } of must(engine.layout, "a layout").groups) {
    const membership = engine.groups.leaderOf(id)?.membership;
    expect(membership?.members).toContainEqual(expect.objectContaining({ id: 4, role: "voter" }));
  }
});

test("a node that is added to a cluster of one is listed as a voter only when it votes in every data group", async () => {
  const cluster = new MemoryCluster({ nodes: 1 });
  const members = membersOf(cluster);
  const { engine, settings } = cluster.leader;
  const invitations = new Invitations({ clusterId: "prod", settings, wallMs: () => 0 });
  await invitations.redeem(await invitations.create({ node: 2, endsMs: 1 }), "a");
  cluster.addNode();
  cluster.advanceUntil("the new node has joined", () => {
    return ["voter", "learner"].includes(members.list()[1]?.role ?? "");
  });
  expect(members.list()[1]?.role).toBe("voter");
  const first = must(engine.layout?.groups[0], "a group").id;
  const { membership } = must(engine.replica(first), "a replica").raft.status();
  const roles = membership.members.map(({ role }) => role);
  expect(roles).toEqual(["voter", "voter"]);
});

test("the zone risk names a data group whose voters share a zone, although group 0's do not", async () => {
  const cluster = new MemoryCluster({ nodes: 4 });
  const added = cluster.addNode();
  cluster.advanceUntil("the new node votes", () => {
    return membersOf(cluster).list()[added.id - 1]?.role === "voter";
  });
  const [one = 0, other = 0] = cluster.leader.engine.layout?.groups[0]?.nodes ?? [];
  for (const id of [one, other]) await putZone(cluster.leader.settings, id, "a");
  expect(membersOf(cluster).risk()).toContain("in zone a: if it fails, group 1 loses its quorum");
});

test("spreadOverZones takes one node of each zone before a second of any", () => {
  const nodes = ["a", "a", "a", "b", "", ""].map((zone, at) => ({ id: at + 1, zone }));
  expect(spreadOverZones(nodes, 5).map(({ id }) => id)).toEqual([1, 4, 5, 6, 2]);
});

test("a node that is copying a data group is behind by the entries that it lacks", () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  cluster.advance(2_000);
  const { groups } = cluster.leader.engine;
  const id = nodeId(cluster.follower.id);
  const behind = (): number | undefined =>
    membersOf(cluster)
      .list()
      .find((each) => each.id === id)?.behind;
  expect(behind()).toBe(0);
  const report = must(groups.reportOf(id), "the follower's report");
  const followed = must(
    report.replicas.find(({ leader }) => leader === undefined),
    "a follower",
  );
  const copying = { ...followed, applied: logIndex(0), isCounted: false };
  const replicas = report.replicas.map((each) => (each === followed ? copying : each));
  groups.record(id, { ...report, replicas });
  expect(followed.applied).toBeGreaterThan(0);
  expect(behind()).toBe(followed.applied);
});
