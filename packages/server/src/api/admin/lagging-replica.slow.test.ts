/** Tests that administrative calls see the changes that were confirmed before them, whichever node serves them. */
import { setImmediate } from "node:timers/promises";
import { monotonic, must } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { clusterKeysDefaults } from "../../../test/default-deps.ts";
import { ClusterKeys } from "../../auth/keys/cluster-keys.ts";
import { KeyAdmin } from "../../auth/keys/key-admin.ts";
import { CallAborter } from "../../broker/call-signal.ts";
import { KEY_PREFIX } from "../../broker/settings/key-settings.ts";
import { SealingKey } from "../../host/sealing-key.ts";
import type { PlainHandler } from "../../http/exchange.ts";
import { Members } from "../../members/members.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { MemoryNode } from "../../testing/memory-node.ts";
import { createAccessHandler } from "./access-handler.ts";
import { createMembersHandler } from "./members-handler.ts";

const SEALING_KEY = new SealingKey("the operator's current sealing key, for tests");

/** Sends a request such as "GET /access/keys" to a handler. */
async function ask(handler: PlainHandler, route: string, body: object = {}) {
  const [method = "", path = ""] = route.split(" ");
  const response = await handler.handle({
    method,
    path,
    query: "",
    header: (name) => (name === "content-type" ? "application/json" : undefined),
    body: Buffer.from(JSON.stringify(body)),
    origin: "http://node:9324",
    signal: new CallAborter(),
  });
  const result: unknown = JSON.parse(Buffer.from(response.body).toString());
  return { status: response.status, result };
}

function keysAt({ host }: MemoryCluster, { settings }: MemoryNode): PlainHandler {
  const keys = new ClusterKeys({
    ...clusterKeysDefaults(),
    settings,
    sealingKeys: [SEALING_KEY],
    onUndecryptable: () => undefined,
  });
  const deps = { settings, keys, fileKeys: new Map(), host, requireSecurable: () => undefined };
  return createAccessHandler(new KeyAdmin(deps), { auth: "all", identify: () => "ops" });
}

/** Creates the key `shop` at the leader. No time passes, so the follower has not learned of the commit. */
async function createKeyAtLeader(cluster: MemoryCluster, allow = ["send"]) {
  const { leader, follower } = cluster;
  await ask(keysAt(cluster, leader), "POST /access/keys", { id: "shop", allow });
  expect(follower.settings.get(`${KEY_PREFIX}shop`)).toBeUndefined();
  return keysAt(cluster, follower);
}

describe("access keys", () => {
  test.each([
    ["DELETE /access/keys/shop", {}, { revoked: "shop" }],
    ["GET /access/keys/shop", {}, { id: "shop" }],
    ["GET /access/keys", {}, { keys: [{ id: "shop" }] }],
    ["POST /access/keys/shop/rotate", {}, { rotatedAt: expect.any(String) }],
    ["POST /access/keys/shop/update", { allow: ["receive"] }, { allow: ["receive"] }],
    ["POST /access/reseal", {}, { resealed: 1 }],
  ])("%s finds a key that another node has just created", async (route, body, result) => {
    const follower = await createKeyAtLeader(new MemoryCluster({ nodes: 3 }));
    expect(await ask(follower, route, body)).toMatchObject({ result });
  });

  test("an administrator key can be revoked just after another node has created its successor", async () => {
    const cluster = new MemoryCluster({ nodes: 3 });
    await ask(keysAt(cluster, cluster.leader), "POST /access/secure", { id: "first" });
    cluster.advance(1_000);
    const follower = await createKeyAtLeader(cluster, ["admin"]);
    expect(await ask(follower, "DELETE /access/keys/first")).toMatchObject({ status: 200 });
  });

  test("a node that cannot catch up fails with a retryable error instead of denying that a key exists", async () => {
    const cluster = new MemoryCluster({ nodes: 3, requestTimeoutMs: 1_000 });
    const survivor = cluster.follower;
    const follower = await createKeyAtLeader(cluster);
    for (const node of cluster.nodes) if (node !== survivor) cluster.crash(node);
    cluster.advance(5_000);
    const response = ask(follower, "DELETE /access/keys/shop");
    await setImmediate();
    cluster.advance(5_000);
    expect(await response).toMatchObject({ result: { code: "UNAVAILABLE", retryable: true } });
  });

  test("a follower rejects the revocation of a key that does not exist", async () => {
    const follower = await createKeyAtLeader(new MemoryCluster({ nodes: 3 }));
    expect(await ask(follower, "DELETE /access/keys/other")).toMatchObject({
      result: { code: "INVALID_ARGUMENT", message: expect.stringContaining("no access key other") },
    });
  });

  test("a node without a quorum still lists and shows the keys that it knows", async () => {
    const cluster = new MemoryCluster({ nodes: 3 });
    const survivor = cluster.follower;
    const follower = await createKeyAtLeader(cluster);
    cluster.advance(1_000);
    for (const node of cluster.nodes) if (node !== survivor) cluster.crash(node);
    cluster.advance(5_000);
    expect(await ask(follower, "GET /access/keys")).toMatchObject({ result: { keys: [{}] } });
    expect(await ask(follower, "GET /access/keys/shop")).toMatchObject({ status: 200 });
  });
});

function membersAt(cluster: MemoryCluster, { engine, settings }: MemoryNode) {
  const members = new Members({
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
  const handler = createMembersHandler({ members, planner: engine, leaderUrl: () => undefined });
  return { handler, invitations: () => members.admissions.invitations() };
}

test("a leader that has just been elected revokes the last invitation of its predecessor", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  await ask(membersAt(cluster, cluster.leader).handler, "POST /members", { action: "invite" });
  cluster.peerNetwork = (deliver) => cluster.time.after(1, deliver);
  cluster.crash(cluster.leader);
  const findLeader = () => cluster.nodes.find((node) => node.leads);
  cluster.advanceUntil("a leader is elected", () => findLeader() !== undefined);
  const { handler, invitations } = membersAt(cluster, must(findLeader(), "a leader"));
  expect(invitations()).toEqual([]);
  const revoked = ask(handler, "POST /members", { action: "revoke", node: 4 });
  await setImmediate();
  cluster.peerNetwork = undefined;
  cluster.advance(100);
  expect(await revoked).toMatchObject({ status: 200 });
  expect(invitations()).toEqual([]);
});
