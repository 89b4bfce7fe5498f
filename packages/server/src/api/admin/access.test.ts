/** Tests the HTTP endpoints that create, rotate and revoke access keys. */
import { expect, test } from "vitest";
import { ClusterKeys } from "../../auth/cluster-keys.ts";
import { KeyAdmin } from "../../auth/key-admin.ts";
import { HangUp } from "../../broker/call-signal.ts";
import { memorySettings } from "../../broker/cluster-settings.ts";
import { createAccessHandler } from "./access.ts";

function setUp() {
  const settings = memorySettings();
  const keys = new ClusterKeys({ settings, sealingKeys: [], onSealed: () => undefined });
  const admin = new KeyAdmin({ settings, keys, fileKeys: new Map(), wallMs: () => 1_000 });
  const handler = createAccessHandler(admin, { auth: "all", identify: () => "ops" });
  const ask = (method: string, path: string, body: object = {}) =>
    handler.handle({
      method,
      path: `/access/${path}`,
      query: "",
      header: (name) => (name === "content-type" ? "application/json" : undefined),
      body: new TextEncoder().encode(JSON.stringify(body)),
      origin: "http://node:9324",
      signal: new HangUp(),
    });
  return { admin, ask };
}

test("a key is made, given a new secret and taken away", async () => {
  const { admin, ask } = setUp();
  const limits = { callsPerSecond: 10 };
  const made = await ask("POST", "keys", { id: "shop", allow: ["all"], limits });
  expect(made.status).toBe(201);
  expect(admin.show("shop").limits).toEqual(limits);
  expect((await ask("POST", "keys/shop/rotate")).status).toBe(201);
  expect((await ask("DELETE", "keys/shop")).status).toBe(200);
  expect(admin.list()).toEqual([]);
});

test("an address that is none changes no key", async () => {
  const { admin, ask } = setUp();
  await admin.create("shop", ["all"], "ops");
  const before = admin.list();
  for (const path of [
    "keys/shop/rotate/now",
    "keys/shop/rotate/",
    "keys/shop/",
    "keys/shop/turn",
  ]) {
    const { status, body } = await ask("POST", path);
    expect([path, status]).toEqual([path, 501]);
    expect(String(body)).toContain("POST /access/keys/ID/rotate");
  }
  expect(admin.list()).toEqual(before);
});

test("a key whose limits can't be read is not made without", async () => {
  const { admin, ask } = setUp();
  for (const limits of [5, "10", [], [10], { callsPerSecond: "10" }, { calls: 10 }]) {
    const { status, body } = await ask("POST", "keys", { id: "shop", allow: ["all"], limits });
    expect([limits, status]).toEqual([limits, 400]);
    expect(String(body)).toContain("callsPerSecond");
  }
  expect(admin.list()).toEqual([]);
});

test("who closes the cluster may say which secret he will show", async () => {
  const { ask } = setUp();
  const order = { id: "admin", secret: "s".repeat(40) };
  for (let times = 0; times < 2; times++) {
    const { status, body } = await ask("POST", "secure", order);
    expect(status).toBe(201);
    expect(JSON.parse(String(body))).toMatchObject({ ...order, allow: ["all"] });
  }
  expect((await ask("POST", "secure", { id: "admin", secret: 5 })).status).toBe(400);
});
