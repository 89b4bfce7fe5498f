/** Tests the admin client against real nodes, through one follower. */
import { createAdminClient, createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { listAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { CURRENT_LEVEL } from "../versions/releases.ts";

test("one follower serves every administration call, also while the leader is replaced", async () => {
  const cluster = await startCluster();
  const leader = await cluster.leader();
  const [follower = 0, other = 0] = [1, 2, 3].filter((id) => id !== leader);
  const endpoints = [cluster.url(follower)];
  const accessKey = { id: "admin", secret: "s".repeat(40) };
  const admin = createAdminClient({ endpoints, accessKey });
  expect(await admin.upgradeCluster()).toMatchObject({ level: CURRENT_LEVEL });
  expect(await admin.secureCluster("admin", { secret: accessKey.secret })).toMatchObject({
    allow: ["all"],
    auth: "all",
  });

  const limits = { bytesPerSecond: 2 ** 32 };
  const shop = await admin.createKey("shop", { allow: ["send:orders"], limits });
  expect(await admin.getKey("shop")).toMatchObject({ limits, createdBy: "admin" });
  expect(await admin.listKeys({ limit: 1 })).toMatchObject({
    keys: [{ id: "admin" }],
    nextAfter: "admin",
  });
  const tenant = createAdminClient({ endpoints, accessKey: { id: "shop", secret: shop.secret } });
  await expect(tenant.listMembers()).rejects.toMatchObject({ code: "ACCESS_DENIED" });
  const allow = ["receive:orders"];
  await expect(tenant.updateKey("shop", { allow })).rejects.toMatchObject({
    code: "ACCESS_DENIED",
  });
  expect(await admin.updateKey("shop", { allow })).toMatchObject({ allow, limits, auth: "all" });
  expect((await admin.rotateKey("shop", { keepOldMs: 0 })).oldSecretUntil).toBeUndefined();
  expect(await admin.resealKeys()).toEqual({ resealed: 2, auth: "all" });
  await admin.revokeKey("shop");
  await expect(admin.getKey("shop")).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });

  const { nodeId } = await admin.inviteMember({ replaces: other });
  expect((await admin.listMembers()).invitations).toMatchObject([
    { node: nodeId, replaces: other, createdBy: "admin" },
  ]);
  await admin.revokeInvitation(nodeId);
  await admin.recordBackup("s3://backups/a b&c", 1);
  await admin.discardLostMessages([{ queue: "", messageId: "", entry: 1, offset: 0 }]);

  // A client with an access key checks the identity of the other members and then fails over to them.
  const client = createClient({ endpoints: [cluster.url(other)], accessKey });
  onTestFinished(() => client.close());
  await client.createQueue("orders");
  await admin.drainMember(follower);
  await until(async () => !(await cluster.ready(follower)), { what: "the drain to take effect" });
  const health: unknown = await (await fetch(`${cluster.url(follower)}/healthz`)).json();
  expect(listAt(health, "conditions")).not.toContain("node.unready");
  await admin.drainMember(follower, { undo: true });
  await admin.transferLeadership(other);
  await cluster.kill(other);
  const [lost] = await Promise.all([admin.listLostMessages(), admin.removeMember(other)]);
  expect(lost).toEqual({ count: 0, messages: [] });
  await until(async () => (await admin.listMembers()).nodes.length === 2, { what: "two members" });
  await client.queue("orders").send("after the failover");
});
