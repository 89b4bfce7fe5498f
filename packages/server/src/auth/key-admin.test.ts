/** Tests the lifecycle of the cluster's access keys and the encryption of their secrets. */
import { expect, test } from "vitest";
import { type ClusterSettings, memorySettings } from "../broker/cluster-settings.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { ClusterKeys } from "./cluster-keys.ts";
import { goodSecrets, hasSecret, holdKey } from "./held-key.ts";
import { KeyAdmin } from "./key-admin.ts";
import { SealingKey } from "./sealing.ts";

const OPERATORS = new SealingKey("the operator's sealing key, kept by him");
const NEXT = new SealingKey("the operator's next sealing key, from today");

function setUp(
  sealingKeys: readonly SealingKey[] = [],
  settings: ClusterSettings = memorySettings(),
) {
  const time = { nowMs: 1_000 };
  const unopened: string[] = [];
  const keys = new ClusterKeys({ settings, sealingKeys, onSealed: (id) => unopened.push(id) });
  const fileKeys = new Map([["ops", holdKey("ops", "s")]]);
  const admin = new KeyAdmin({ settings, keys, fileKeys, wallMs: () => time.nowMs });
  const opens = (id: string, secret: string): boolean =>
    hasSecret(goodSecrets(keys.get(id), time.nowMs), secret);
  const stored = (): string => JSON.stringify(settings.list(""));
  return { settings, keys, admin, time, unopened, opens, stored };
}

test("a secret is told once, and is in clear nowhere", async () => {
  const { admin, opens, stored } = setUp([OPERATORS]);
  const { secret, ...facts } = await admin.create("shop", ["send:orders-*"], "ops");
  expect(facts).toEqual({
    id: "shop",
    allow: ["send:orders-*"],
    createdAt: "1970-01-01T00:00:01.000Z",
    createdBy: "ops",
    sealed: true,
  });
  expect([opens("shop", secret), opens("shop", "guessed"), opens("other", secret)]).toEqual([
    true,
    false,
    false,
  ]);
  const shown = JSON.stringify([admin.list(), admin.show("shop"), stored()]);
  expect(shown).not.toContain(secret);
  expect(shown).not.toContain(Buffer.from(secret).toString("base64"));
});

test("the old secret of a key that is rotated works as long as was said", async () => {
  const { admin, opens, time } = setUp();
  const { secret: first } = await admin.create("shop", ["all"], "ops");
  const { secret: second, oldSecretUntil } = await admin.rotate("shop", 5_000);
  expect(oldSecretUntil).toBe("1970-01-01T00:00:06.000Z");
  expect([opens("shop", first), opens("shop", second)]).toEqual([true, true]);
  time.nowMs += 5_000;
  expect([opens("shop", first), opens("shop", second)]).toEqual([false, true]);
  expect(admin.show("shop")).not.toHaveProperty("oldSecretUntil");
  const { secret: third } = await admin.rotate("shop", 0);
  expect([first, second, third].map((secret) => opens("shop", secret))).toEqual([
    false,
    false,
    true,
  ]);
});

test("programs keep their secret when a rotation is repeated whose answer was lost", async () => {
  const { admin, opens, time } = setUp();
  const { secret: used } = await admin.create("shop", ["all"], "ops");
  const { secret: lost } = await admin.rotate("shop", 86_400_000);
  time.nowMs += 10_000;
  const { secret: told } = await admin.rotate("shop", 86_400_000);
  expect([used, lost, told].map((secret) => opens("shop", secret))).toEqual([true, false, true]);
  time.nowMs += 60_000;
  await admin.rotate("shop", 86_400_000);
  expect([used, told].map((secret) => opens("shop", secret))).toEqual([false, true]);
});

test("a key that is revoked is gone at once, and its name is free", async () => {
  const { admin, opens } = setUp();
  const { secret } = await admin.create("shop", ["all"], "ops");
  await admin.revoke("shop");
  expect(opens("shop", secret)).toBe(false);
  await expect(admin.revoke("shop")).rejects.toThrow("the cluster has no access key shop");
  await admin.create("shop", ["all"], "ops");
  expect(opens("shop", secret)).toBe(false);
});

test("of the last administrators one stays, though all are revoked at once", async () => {
  const { admin, opens } = setUp([OPERATORS], new MemoryCluster().node.settings);
  const one = await admin.secure("one", "ops");
  const two = await admin.create("two", ["admin"], "one");
  const revoked = await Promise.allSettled([admin.revoke("one"), admin.revoke("two")]);
  const kept = [one, two].filter(({ id, secret }) => opens(id, secret));
  expect(kept.length).toBeGreaterThan(0);
  expect(revoked.filter(({ status }) => status === "rejected")).toHaveLength(kept.length);
});

test("an administrator stays though the leader goes while the last ones are revoked", async () => {
  const { settings } = new MemoryCluster().node;
  const { admin } = setUp([OPERATORS], settings);
  await admin.secure("one", "ops");
  await admin.create("two", ["admin"], "one");
  const put = settings.put.bind(settings);
  settings.put = (name, ...rest) =>
    name.startsWith("access/key/") ? Promise.reject(new Error("no leader")) : put(name, ...rest);
  await Promise.allSettled([admin.revoke("one"), admin.revoke("two")]);
  expect(admin.list()).toHaveLength(1);
});

test("an administrator stays though two secure the cluster at once, and both keys are revoked then", async () => {
  const { admin, settings } = setUp([OPERATORS]);
  const { put, delete: remove } = settings;
  let letIn = (): void => undefined;
  const isLate = new Promise<void>((resolve) => {
    letIn = resolve;
  });
  settings.put = async (name, value, only) => {
    if (name === "access/closed" && value.includes("slow")) await isLate;
    return put(name, value, only);
  };
  const second = admin.secure("two", "slow");
  await admin.secure("one", "ops");
  settings.delete = async (name) => {
    settings.delete = remove;
    letIn();
    await second;
    await admin.revoke("two").catch(() => undefined);
    return remove(name);
  };
  await admin.revoke("one");
  expect(admin.list()).toHaveLength(1);
});

test("every sealing key can be changed for another", async () => {
  const { admin, keys, opens, settings } = setUp();
  const { secret, sealed } = await admin.create("shop", ["all"], "ops");
  const { secret: old } = await admin.rotate("shop", 60_000);
  expect(sealed).toBe(false);
  keys.renew([OPERATORS]);
  expect(await admin.reseal()).toBe(1);
  keys.renew([NEXT, OPERATORS]);
  expect(await admin.reseal()).toBe(1);
  keys.renew([NEXT]);
  expect([opens("shop", secret), opens("shop", old)]).toEqual([true, true]);
  const without = setUp([OPERATORS], settings);
  // Reported on every lookup, because the node condition clears when it is no longer reported.
  expect([without.opens("shop", secret), without.opens("shop", secret)]).toEqual([false, false]);
  expect(without.unopened).toEqual(["shop", "shop"]);
  await expect(without.admin.reseal()).rejects.toThrow("no sealing key of this node opens");
});

test("who secures the cluster has the administrator's key, which can't be the last to go", async () => {
  const { admin, settings } = setUp();
  expect(await admin.secure("admin", "anonymous")).toMatchObject({ id: "admin", allow: ["all"] });
  expect(settings.get("access/closed")).toBeDefined();
  await expect(admin.secure("boss", "admin")).rejects.toThrow("asks for access keys already");
  await admin.create("shop", ["send"], "admin");
  await expect(admin.revoke("admin")).rejects.toThrow("the last access key with the right admin");
  await admin.create("second", ["admin"], "admin");
  await admin.revoke("admin");
  expect(admin.list().map(({ id }) => id)).toEqual(["second", "shop"]);
});

test("who secures the cluster with a secret of his own comes in though the answer was lost", async () => {
  const { admin, opens, settings } = setUp();
  const { put } = settings;
  settings.put = async (name, ...rest) => {
    if (name === "access/closed") throw new Error("no leader");
    return put(name, ...rest);
  };
  const own = "a-secret_of_40_characters-drawn_by_chance";
  await expect(admin.secure("admin", "anonymous", own)).rejects.toThrow("no leader");
  settings.put = put;
  const answers = [
    await admin.secure("admin", "anonymous", own),
    await admin.secure("admin", "admin", own),
  ];
  expect(answers).toMatchObject([{ secret: own }, { secret: own }]);
  expect([opens("admin", own), settings.get("access/closed") !== undefined]).toEqual([true, true]);
  for (const other of [undefined, own.replace("a", "b")]) {
    await expect(admin.secure("admin", "x", other)).rejects.toThrow("asks for access keys already");
  }
});

test("a secret that could be guessed secures no cluster", async () => {
  const { admin } = setUp();
  for (const own of ["", "short", `${"a".repeat(40)} `, "a".repeat(129)]) {
    await expect(admin.secure("admin", "anonymous", own)).rejects.toThrow("40 to 128 letters");
  }
  expect(admin.list()).toEqual([]);
});

test.each([
  ["a b", ["all"], '"a b" can\'t name an access key'],
  ["anonymous", ["all"], "can't name an access key"],
  ["ops", ["all"], "there is an access key ops in the node's accessKeysFile"],
  ["shop", [], "a key without rights is of no use"],
  ["shop", ["fly"], '"fly" is no right'],
  ["taken", ["all"], "there is an access key taken already"],
])("no key %s with the rights %j", async (id, allow, why) => {
  const { admin } = setUp();
  await admin.create("taken", ["all"], "ops");
  await expect(admin.create(id, allow, "ops")).rejects.toThrow(why);
});
