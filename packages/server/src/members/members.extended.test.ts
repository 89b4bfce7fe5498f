/** Tests the membership operations, mainly under concurrent and repeated requests. */
import { monotonic, must, nodeId } from "@kqueuey/base";
import { LEVEL_MAX, LEVEL_MIN } from "@kqueuey/queue";
import { LEAVING, REMOVED } from "@kqueuey/replica";
import { expect, test, vi } from "vitest";
import { BEFORE_GROUPS, migrate } from "../../test/old-data.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { groupsOn } from "./group-members.ts";
import { Invitations } from "./invitations.ts";
import { MemberChanges } from "./member-changes.ts";
import { Members } from "./members.ts";
import { Replacements } from "./replacements.ts";

function membersOf(cluster: MemoryCluster): Members {
  const { engine, settings } = cluster.leader;
  return new Members({
    clusterId: "prod",
    engine,
    settings,
    security: {
      isAdministrator: (principal) => principal !== "revoked",
      joinProblems: (_id, { auth }) => (auth === "off" ? ["set --auth"] : []),
      joinFlags: () => [],
      requireGrowable: () => undefined,
    },
    monotonicMs: () => monotonic(cluster.time.nowMs),
    wallMs: () => cluster.nowMs(),
  });
}

/** Starts the removal of a node, and waits until it holds no replica of a data group. */
async function moveReplicasFrom(cluster: MemoryCluster, id: number): Promise<void> {
  await cluster.leader.settings.put(LEAVING + id, "yes");
  const layout = () => must(cluster.leader.engine.layout, "a layout");
  cluster.advanceUntil("the node is empty", () => groupsOn(layout(), id).length === 0);
}

test("concurrent invitations get distinct node ids", async () => {
  const members = membersOf(new MemoryCluster({ nodes: 3 }));
  const invite = (): Promise<{ readonly nodeId: number }> =>
    members.admissions.invite({ lastsMs: 60_000 });
  const invited = await Promise.all([invite(), invite(), invite()]);
  expect([...invited, await invite()].map(({ nodeId }) => nodeId)).toEqual([4, 5, 6, 7]);
});

test("a node removed by two concurrent requests stays marked as removed", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const members = membersOf(cluster);
  const { id } = cluster.follower;
  await moveReplicasFrom(cluster, id);
  await Promise.all([members.removals.remove(id), members.removals.remove(id)]);
  expect(cluster.leader.settings.get(REMOVED + id)).toBe("yes");
});

test("when all nodes are drained concurrently, the last drain is rejected", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const members = membersOf(cluster);
  const drains = await Promise.allSettled([1, 2, 3].map((id) => members.drain(id, true)));
  expect(drains.map(({ status }) => status)).toEqual(["fulfilled", "fulfilled", "rejected"]);
  expect(members.list().map(({ drained }) => drained)).toEqual([true, true, false]);
  await members.drain(1, false);
  await members.drain(3, true);
});

test("the only undrained node cannot be removed", async () => {
  const members = membersOf(new MemoryCluster({ nodes: 3 }));
  await members.drain(1, true);
  await members.drain(2, true);
  await expect(members.removals.remove(3)).rejects.toMatchObject({ code: "UNSAFE" });
  await members.drain(2, false);
  expect(members.removals.plan(3).votersAfter).toBe(2);
});

/** Returns a three-node cluster and the join request of a fourth node that is invited to replace one of them. */
async function inviteFourth() {
  const cluster = new MemoryCluster({ nodes: 4 });
  const { engine, settings } = cluster.leader;
  const others = cluster.nodes.filter(({ leads }) => !leads);
  const [newcomer, replaced] = others.map(({ id }) => id);
  if (newcomer === undefined || replaced === undefined)
    throw new Error("the cluster has four nodes");
  await moveReplicasFrom(cluster, newcomer);
  await new MemberChanges(engine).apply([{ kind: "remove", id: nodeId(newcomer) }]);
  await settings.delete(LEAVING + newcomer);
  const endsMs = cluster.nowMs() + 60_000;
  const invitations = new Invitations({ clusterId: "prod", settings, wallMs: () => 0 });
  const token = await invitations.create({ node: newcomer, replaces: replaced, endsMs });
  const request = { token, directory: "a", peerAddress: "10.0.0.4:9325", level: LEVEL_MAX };
  return { cluster, newcomer, replaced, request };
}

test("replacing a dead node clears its drain and zone settings, also when the join is retried", async () => {
  const { cluster, newcomer, replaced, request } = await inviteFourth();
  cluster.nodes.find(({ id }) => id === replaced)?.crash();
  cluster.advance(5_000);
  const { settings } = cluster.leader;
  const settingNames = [`drained/${replaced}`, `zones/${replaced}`];
  const members = membersOf(cluster);
  for (let attempt = 0; attempt < 2; attempt++) {
    for (const name of settingNames) await settings.put(name, "yes");
    expect(await members.admissions.join(request)).toMatchObject({ nodeId: newcomer });
    expect(settingNames.map((name) => settings.get(name))).toEqual([undefined, undefined]);
  }
});

test("a healthy node is not removed while its successor has not started", async () => {
  const { cluster, newcomer, replaced, request } = await inviteFourth();
  cluster.nodes.find(({ id }) => id === newcomer)?.crash();
  const members = membersOf(cluster);
  await members.admissions.join(request);
  cluster.advance(5_000);
  await new Replacements(members, { info: () => undefined, warn: () => undefined }).check();
  const roleOf = (node: number) => members.list().find(({ id }) => id === node)?.role;
  expect([roleOf(replaced), roleOf(newcomer)]).toEqual(["leaving", "joining"]);
  for (const { raft } of cluster.leader.engine.replicas()) {
    const voters = raft.membership.membership.members.filter(({ role }) => role === "voter");
    expect(voters.map(({ id }) => id)).toContain(replaced);
  }
});

test.each(["follower", "leader"] as const)(
  "the replacement of a %s that was pending before a migration is completed",
  async (role) => {
    const cluster = new MemoryCluster({ nodes: 4, ...BEFORE_GROUPS });
    const { settings } = cluster.leader;
    const replaces = cluster[role].id;
    const node = cluster.nodes.find(({ id, leads }) => !leads && id !== replaces)?.id ?? 0;
    const invitations = new Invitations({ clusterId: "prod", settings, wallMs: () => 0 });
    await invitations.redeem(await invitations.create({ node, replaces, endsMs: 1 }), "a");
    const logger = { info: () => undefined, warn: () => undefined };
    migrate(cluster);
    await expect
      .poll(async () => {
        await new Replacements(membersOf(cluster), logger).check();
        cluster.advance(5_000);
        return cluster.leader.settings.get(REMOVED + replaces);
      })
      .toBe("yes");
  },
);

test("a node with mismatched security settings is not admitted, and its token stays valid", async () => {
  const { cluster, newcomer, request } = await inviteFourth();
  const members = membersOf(cluster);
  const security = { clientTls: "off", peerTls: "off", auth: "off", sealingKeys: [] } as const;
  await expect(members.admissions.join({ security, ...request })).rejects.toThrow("set --auth");
  expect(await members.admissions.join({ ...request, directory: "b" })).toMatchObject({
    nodeId: newcomer,
  });
});

test("an invitation is listed until it is revoked, and is void without its creator's key", async () => {
  const members = membersOf(new MemoryCluster({ nodes: 3 }));
  const first = await members.admissions.invite({ lastsMs: 60_000, replaces: 3, createdBy: "ops" });
  const second = await members.admissions.invite({ lastsMs: 60_000, createdBy: "revoked" });
  expect(members.admissions.invitations()).toEqual([
    { node: 4, replaces: 3, endsMs: first.endsMs, createdBy: "ops" },
  ]);
  await members.admissions.revoke(4);
  expect(members.admissions.invitations()).toEqual([]);
  const join = (token: string) =>
    members.admissions.join({ token, directory: "a", peerAddress: "a:1" });
  await expect(join(first.token)).rejects.toThrow("is unknown");
  await expect(join(second.token)).rejects.toThrow("no longer has the right admin");
  await expect(members.admissions.revoke(3)).rejects.toThrow("has already joined");
});

test("a node that was removed cannot rejoin with its old invitation", async () => {
  const { cluster, newcomer, request } = await inviteFourth();
  const members = membersOf(cluster);
  await members.admissions.join(request);
  await members.removals.remove(newcomer);
  await expect(members.admissions.join(request)).rejects.toThrow("has since been removed");
  const { membership } = new MemberChanges(cluster.leader.engine).status();
  expect(membership.members.map(({ id }) => id)).not.toContain(newcomer);
});

test("of two concurrent joins with the same peer address, only one is admitted", async () => {
  const cluster = new MemoryCluster({ nodes: 5 });
  const { engine, settings } = cluster.leader;
  const invitations = new Invitations({ clusterId: "prod", settings, wallMs: () => 0 });
  const newcomers = cluster.nodes.filter(({ leads }) => !leads).slice(0, 2);
  const request = [];
  for (const { id } of newcomers) {
    await new MemberChanges(engine).apply([{ kind: "remove", id: nodeId(id) }]);
    const token = await invitations.create({ node: id, endsMs: cluster.nowMs() + 60_000 });
    request.push({
      token,
      directory: `of ${id}`,
      peerAddress: "127.0.0.4:9325",
      level: LEVEL_MAX,
    });
  }
  // Wait until the leader has dropped both removed nodes.
  cluster.advance(5_000);
  const members = membersOf(cluster);
  expect(
    await Promise.allSettled(request.map((each) => members.admissions.join(each))),
  ).toMatchObject([
    { value: { nodeId: newcomers[0]?.id } },
    {
      reason: {
        message: expect.stringContaining("already uses the peer address 127.0.0.4:9325"),
      },
    },
  ]);
});

test("until the cluster has a layout, a removal gets a retryable error and changes nothing", async () => {
  const cluster = new MemoryCluster({ nodes: 3, placement: { isDisabled: true } });
  const members = membersOf(cluster);
  await expect(members.removals.remove(cluster.follower.id)).rejects.toMatchObject({
    code: "UNAVAILABLE",
  });
  expect(
    members
      .list()
      .map(({ role }) => role)
      .sort(),
  ).toEqual(["leader", "voter", "voter"]);
});

test("a node below the lowest served level is refused, even before the cluster has reached that level", async () => {
  const { admissions } = membersOf(new MemoryCluster(BEFORE_GROUPS));
  const { token } = await admissions.invite({ lastsMs: 60_000 });
  for (const level of [undefined, LEVEL_MIN - 1]) {
    await expect(
      admissions.join({ token, directory: "a", peerAddress: "127.0.0.4:9325", level }),
    ).rejects.toThrow(`feature level ${LEVEL_MIN}: upgrade it`);
  }
});

test("an upgrade names the members that lack the next level", async () => {
  const cluster = new MemoryCluster({ nodes: 3, pinnedLevel: LEVEL_MAX - 1 });
  const { id } = cluster.follower;
  const members = membersOf(cluster);
  const understands = vi.spyOn(cluster.leader.engine, "understands").mockReturnValue(true);
  expect(members.level()).toEqual({ level: LEVEL_MAX - 1, next: LEVEL_MAX, missing: [] });
  understands.mockImplementation((peer) => peer !== id);
  await expect(members.upgrade()).rejects.toThrow(`node ${id} runs an older version`);
});
