/** Tests the lifecycle of the cluster's access keys and the encryption of their secrets. */

import { wallTime } from "@kqueuey/base";
import { expect, test } from "vitest";
import { clusterKeysDefaults } from "../../../test/default-deps.ts";
import { type ClusterSettings, memorySettings } from "../../broker/settings/cluster-settings.ts";
import { nodeHost } from "../../host/node-host.ts";
import { SealingKey } from "../../host/sealing-key.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { ClusterKeys } from "./cluster-keys.ts";
import { KeyAdmin } from "./key-admin.ts";
import { hasSecret, loadKey, validSecrets } from "./loaded-key.ts";

const OPERATOR_KEY = new SealingKey("the operator's current sealing key, for tests");
const NEXT_KEY = new SealingKey("the operator's next sealing key, from today");

function setUp(
  sealingKeys: readonly SealingKey[] = [],
  settings: ClusterSettings = memorySettings(),
) {
  const time = { nowMs: 1_000 };
  const undecryptable: string[] = [];
  const keys = new ClusterKeys({
    ...clusterKeysDefaults(),
    settings,
    sealingKeys,
    onUndecryptable: (id) => undecryptable.push(id),
  });
  const fileKeys = new Map([["ops", loadKey("ops", "s")]]);
  const admin = new KeyAdmin({
    settings,
    keys,
    fileKeys,
    host: { ...nodeHost, wallMs: () => wallTime(time.nowMs) },
    requireSecurable: () => undefined,
  });
  const accepts = (id: string, secret: string): boolean =>
    hasSecret(validSecrets(keys.get(id), time.nowMs), secret);
  const stored = (): string => JSON.stringify(settings.list(""));
  return { settings, keys, admin, time, unopened: undecryptable, opens: accepts, stored };
}

test("a secret is returned once and is never listed or stored in plaintext", async () => {
  const { admin, opens: accepts, stored } = setUp([OPERATOR_KEY]);
  const { secret, ...info } = await admin.create("shop", ["send:orders-*"], "ops");
  expect(info).toEqual({
    id: "shop",
    allow: ["send:orders-*"],
    createdAt: "1970-01-01T00:00:01.000Z",
    createdBy: "ops",
    sealed: true,
  });
  expect([accepts("shop", secret), accepts("shop", "guessed"), accepts("other", secret)]).toEqual([
    true,
    false,
    false,
  ]);
  const shown = JSON.stringify([admin.list(), await admin.show("shop"), stored()]);
  expect(shown).not.toContain(secret);
  expect(shown).not.toContain(Buffer.from(secret).toString("base64"));
});

test("the old secret of a rotated key works until its grace period ends", async () => {
  const { admin, opens: accepts, time } = setUp();
  const { secret: first } = await admin.create("shop", ["all"], "ops");
  const { secret: second, oldSecretUntil } = await admin.rotate("shop", 5_000);
  expect(oldSecretUntil).toBe("1970-01-01T00:00:06.000Z");
  expect([accepts("shop", first), accepts("shop", second)]).toEqual([true, true]);
  time.nowMs += 5_000;
  expect([accepts("shop", first), accepts("shop", second)]).toEqual([false, true]);
  expect(await admin.show("shop")).not.toHaveProperty("oldSecretUntil");
  const { secret: third } = await admin.rotate("shop", 0);
  expect([first, second, third].map((secret) => accepts("shop", secret))).toEqual([
    false,
    false,
    true,
  ]);
});

test("repeating a rotation after a lost response keeps the secret that clients still use", async () => {
  const { admin, opens: accepts, time } = setUp();
  const { secret: used } = await admin.create("shop", ["all"], "ops");
  const { secret: lost } = await admin.rotate("shop", 86_400_000);
  time.nowMs += 10_000;
  const { secret: returned } = await admin.rotate("shop", 86_400_000);
  expect([used, lost, returned].map((secret) => accepts("shop", secret))).toEqual([
    true,
    false,
    true,
  ]);
  time.nowMs += 60_000;
  await admin.rotate("shop", 86_400_000);
  expect([used, returned].map((secret) => accepts("shop", secret))).toEqual([false, true]);
});

test("a revoked key stops working immediately, and its id can be reused", async () => {
  const { admin, opens: accepts } = setUp();
  const { secret } = await admin.create("shop", ["all"], "ops");
  await admin.revoke("shop");
  expect(accepts("shop", secret)).toBe(false);
  await expect(admin.revoke("shop")).rejects.toThrow("the cluster has no access key shop");
  await admin.create("shop", ["all"], "ops");
  expect(accepts("shop", secret)).toBe(false);
});

test("when all administrator keys are revoked concurrently, at least one remains", async () => {
  const { admin, opens: accepts } = setUp([OPERATOR_KEY], new MemoryCluster().node.settings);
  const one = await admin.secure("one", "ops");
  const two = await admin.create("two", ["admin"], "one");
  const revoked = await Promise.allSettled([admin.revoke("one"), admin.revoke("two")]);
  const kept = [one, two].filter(({ id, secret }) => accepts(id, secret));
  expect(kept.length).toBeGreaterThan(0);
  expect(revoked.filter(({ status }) => status === "rejected")).toHaveLength(kept.length);
});

test("an administrator key remains when writes fail during concurrent revocations", async () => {
  const { settings } = new MemoryCluster().node;
  const { admin } = setUp([OPERATOR_KEY], settings);
  await admin.secure("one", "ops");
  await admin.create("two", ["admin"], "one");
  const put = settings.put.bind(settings);
  settings.put = (name, ...rest) =>
    name.startsWith("access/key/") ? Promise.reject(new Error("no leader")) : put(name, ...rest);
  await Promise.allSettled([admin.revoke("one"), admin.revoke("two")]);
  expect(admin.list()).toHaveLength(1);
});

test("an administrator key remains when two callers secure the cluster concurrently and both keys are revoked", async () => {
  const { admin, settings } = setUp([OPERATOR_KEY]);
  const { put, delete: remove } = settings;
  let unblock = (): void => undefined;
  const blocked = new Promise<void>((resolve) => {
    unblock = resolve;
  });
  settings.put = async (name, value, only) => {
    if (name === "access/closed" && value.includes("slow")) await blocked;
    return put(name, value, only);
  };
  const second = admin.secure("two", "slow");
  await admin.secure("one", "ops");
  settings.delete = async (name) => {
    settings.delete = remove;
    unblock();
    await second;
    await admin.revoke("two").catch(() => undefined);
    return remove(name);
  };
  await admin.revoke("one");
  expect(admin.list()).toHaveLength(1);
});

test("secrets can be re-encrypted from any sealing key to another", async () => {
  const { admin, keys, opens: accepts, settings } = setUp();
  const { secret, sealed } = await admin.create("shop", ["all"], "ops");
  const { secret: old } = await admin.rotate("shop", 60_000);
  expect(sealed).toBe(false);
  keys.setSealingKeys([OPERATOR_KEY]);
  expect(await admin.reseal()).toBe(1);
  keys.setSealingKeys([NEXT_KEY, OPERATOR_KEY]);
  expect(await admin.reseal()).toBe(1);
  keys.setSealingKeys([NEXT_KEY]);
  expect([accepts("shop", secret), accepts("shop", old)]).toEqual([true, true]);
  const without = setUp([OPERATOR_KEY], settings);
  // Every lookup reports the undecryptable key, because the node's warning clears once the reports stop.
  expect([without.opens("shop", secret), without.opens("shop", secret)]).toEqual([false, false]);
  expect(without.unopened).toEqual(["shop", "shop"]);
  await expect(without.admin.reseal()).rejects.toThrow("no sealing key of this node can decrypt");
});

test("securing the cluster creates an administrator key, and the last such key cannot be revoked", async () => {
  const { admin, settings } = setUp();
  expect(await admin.secure("admin", "anonymous")).toMatchObject({ id: "admin", allow: ["all"] });
  expect(settings.get("access/closed")).toBeDefined();
  await expect(admin.secure("boss", "admin")).rejects.toThrow("already secured");
  await admin.create("shop", ["send"], "admin");
  await expect(admin.revoke("admin")).rejects.toThrow("the last access key with the right admin");
  await admin.create("second", ["admin"], "admin");
  await admin.revoke("admin");
  expect(admin.list().map(({ id }) => id)).toEqual(["second", "shop"]);
});

test("securing the cluster with a supplied secret can be repeated after a failure or a lost response", async () => {
  const { admin, opens: accepts, settings } = setUp();
  const { put } = settings;
  settings.put = async (name, ...rest) => {
    if (name === "access/closed") throw new Error("no leader");
    return put(name, ...rest);
  };
  const supplied = "a-secret_of_40_characters-drawn_by_chance";
  await expect(admin.secure("admin", "anonymous", supplied)).rejects.toThrow("no leader");
  settings.put = put;
  const responses = [
    await admin.secure("admin", "anonymous", supplied),
    await admin.secure("admin", "admin", supplied),
  ];
  expect(responses).toMatchObject([{ secret: supplied }, { secret: supplied }]);
  expect([accepts("admin", supplied), settings.get("access/closed") !== undefined]).toEqual([
    true,
    true,
  ]);
  for (const other of [undefined, supplied.replace("a", "b")]) {
    await expect(admin.secure("admin", "x", other)).rejects.toThrow("already secured");
  }
});

test("securing the cluster with a malformed or short secret is rejected", async () => {
  const { admin } = setUp();
  for (const supplied of ["", "short", `${"a".repeat(40)} `, "a".repeat(129)]) {
    await expect(admin.secure("admin", "anonymous", supplied)).rejects.toThrow(
      "40 to 128 random letters",
    );
  }
  expect(admin.list()).toEqual([]);
});

test.each([
  ["a b", ["all"], '"a b" is not a valid access key id'],
  ["anonymous", ["all"], "is not a valid access key id"],
  ["ops", ["all"], "the access key ops already exists in the node's accessKeysFile"],
  ["shop", [], "a key needs at least one right"],
  ["shop", ["fly"], '"fly" is not a valid right'],
  ["taken", ["all"], "the access key taken already exists in the cluster"],
])("creating the key %s with the rights %j is rejected", async (id, allow, expected) => {
  const { admin } = setUp();
  await admin.create("taken", ["all"], "ops");
  await expect(admin.create(id, allow, "ops")).rejects.toThrow(expected);
});

test("changing a key's rights keeps its limits and its secrets, also during a rotation", async () => {
  const { admin, keys, opens: accepts } = setUp([OPERATOR_KEY], new MemoryCluster().node.settings);
  const { secret } = await admin.create("shop", ["send:a"], "ops", { queues: 2 });
  const [rotated, changed] = await Promise.all([
    admin.rotate("shop", 5_000),
    admin.setRights("shop", ["send:b"]),
  ]);
  expect(changed).toMatchObject({ allow: ["send:b"], limits: { queues: 2 } });
  expect(changed).not.toHaveProperty("secret");
  expect([accepts("shop", secret), accepts("shop", rotated.secret)]).toEqual([true, true]);
  expect(["a", "b"].map((queue) => keys.get("shop")?.rights.allows("send", queue))).toEqual([
    false,
    true,
  ]);
});

test.each([
  ["shop", [], "a key needs at least one right"],
  ["shop", ["fly"], '"fly" is not a valid right'],
  ["shop", ["send", "admin"], "cannot gain the right admin"],
  ["shop", ["all"], "cannot gain the right admin"],
  ["shop", ["admin:*"], "admin:*"],
  ["root", ["manage"], "the last access key with the right admin"],
  ["ops", ["send"], "change it in each node's accessKeysFile"],
  ["nobody", ["send"], "the cluster has no access key nobody"],
])(
  "changing the rights of %s to %j is rejected and changes nothing",
  async (id, allow, expected) => {
    const { admin, stored } = setUp();
    await admin.secure("root", "ops");
    await admin.create("shop", ["send"], "root");
    const before = stored();
    await expect(admin.setRights(id, allow)).rejects.toThrow(expected);
    expect(stored()).toBe(before);
  },
);

test.each(["demoted", "revoked"])(
  "one of two administrator keys remains when one is demoted while the other is %s",
  async (how) => {
    const { admin } = setUp([OPERATOR_KEY], new MemoryCluster().node.settings);
    await admin.secure("one", "ops");
    await admin.setRights("one", ["admin"]);
    await admin.create("two", ["admin"], "one");
    await Promise.allSettled([
      admin.setRights("one", ["send"]),
      how === "demoted" ? admin.setRights("two", ["send"]) : admin.revoke("two"),
    ]);
    expect(admin.list().filter(({ allow }) => allow.includes("admin"))).toHaveLength(1);
  },
);

test("the right backup is refused without a sealing key, and also after resealing", async () => {
  const { admin, keys } = setUp();
  await expect(admin.create("job", ["backup"], "ops")).rejects.toThrow("sealingKeyFile");
  await admin.create("shop", ["send"], "ops");
  keys.setSealingKeys([OPERATOR_KEY]);
  await admin.reseal();
  await expect(admin.create("job", ["backup"], "ops")).rejects.toThrow("sealingKeyFile");
});

const SUPPORT = { allow: ["inspect"], createdBy: "ops" };

test("a key's expiry survives rotation, changes, resealing and a reload, and ends its old secret too", async () => {
  const { admin, keys, settings } = setUp([OPERATOR_KEY]);
  const first = await admin.createExpiring("support", SUPPORT, 5_000);
  const second = await admin.rotate("support", 60_000);
  await admin.setRights("support", ["receive"], { connections: 1 });
  await admin.setLimits("support", {});
  keys.setSealingKeys([NEXT_KEY, OPERATOR_KEY]);
  await admin.reseal();
  const reloaded = setUp([NEXT_KEY], settings);
  const accepted = () => [first, second].map(({ secret }) => reloaded.opens("support", secret));
  reloaded.time.nowMs = 5_999;
  expect(accepted()).toEqual([true, true]);
  reloaded.time.nowMs = 6_000;
  expect(accepted()).toEqual([false, false]);
  expect(reloaded.admin.list()).toMatchObject([{ expiresAt: "1970-01-01T00:00:06.000Z" }]);
  await expect(reloaded.admin.rotate("support", 0)).rejects.toThrow("has expired");
});

test.each(["admin", "all"])(
  "an expiring key can neither have nor gain the right %s",
  async (right) => {
    const { admin } = setUp();
    const allow = [right];
    await expect(admin.createExpiring("support", { ...SUPPORT, allow }, 1)).rejects.toThrow(
      "cannot expire",
    );
    const { secret } = await admin.createExpiring("support", SUPPORT, 1);
    await expect(admin.setRights("support", allow)).rejects.toThrow("cannot gain");
    await expect(admin.secure("support", "ops", secret)).rejects.toThrow("already exists");
  },
);

test.each([0, -1, 0.5, Number.NaN, 3_650 * 86_400_000 + 1])(
  "a key's lifetime cannot be %d ms",
  async (ms) => {
    await expect(setUp().admin.createExpiring("support", SUPPORT, ms)).rejects.toThrow(
      "3,650 days",
    );
  },
);
