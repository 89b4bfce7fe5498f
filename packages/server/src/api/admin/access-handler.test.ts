/** Tests the HTTP endpoints that create, rotate and revoke access keys. */

import { wallTime } from "@kqueuey/base";
import { expect, test } from "vitest";
import { clusterKeysDefaults } from "../../../test/default-deps.ts";
import { ClusterKeys } from "../../auth/keys/cluster-keys.ts";
import { KeyAdmin } from "../../auth/keys/key-admin.ts";
import { CallAborter } from "../../broker/call-signal.ts";
import { memorySettings } from "../../broker/settings/cluster-settings.ts";
import { nodeHost } from "../../host/node-host.ts";
import { createAccessHandler } from "./access-handler.ts";

function setUp() {
  const settings = memorySettings();
  const keys = new ClusterKeys({
    ...clusterKeysDefaults(),
    settings,
    sealingKeys: [],
    onUndecryptable: () => undefined,
  });
  const admin = new KeyAdmin({
    settings,
    keys,
    fileKeys: new Map(),
    host: { ...nodeHost, wallMs: () => wallTime(1_000) },
    requireSecurable: () => undefined,
  });
  const handler = createAccessHandler(admin, { auth: "all", identify: () => "ops" });
  const call = (method: string, path: string, body: object = {}) =>
    handler.handle({
      method,
      path: `/access/${path.split("?")[0]}`,
      query: path.split("?")[1] ?? "",
      header: (name) => (name === "content-type" ? "application/json" : undefined),
      body: new TextEncoder().encode(JSON.stringify(body)),
      origin: "http://node:9324",
      signal: new CallAborter(),
    });
  return { admin, ask: call };
}

test("an access key can be created, rotated and revoked over HTTP", async () => {
  const { admin, ask: call } = setUp();
  const limits = { callsPerSecond: 10 };
  const created = await call("POST", "keys", { id: "shop", allow: ["all"], limits });
  expect(created.status).toBe(201);
  expect((await admin.show("shop")).limits).toEqual(limits);
  expect((await call("POST", "keys/shop/rotate")).status).toBe(201);
  expect((await call("DELETE", "keys/shop")).status).toBe(200);
  expect(admin.list()).toEqual([]);
});

test("the key list is paged on request, and is complete otherwise", async () => {
  const { admin, ask: call } = setUp();
  const ids = Array.from({ length: 1_001 }, (_, at) => `key_${1_000 + at}`);
  for (const id of ids) await admin.create(id, ["all"], "ops");
  const list = async (query: string): Promise<unknown> =>
    JSON.parse(String((await call("GET", `keys?${query}`)).body));
  const keys = ids.map((id) => ({ id }));
  expect(await list("")).toMatchObject({ keys });
  expect(await list("limit=1000")).toMatchObject({
    keys: keys.slice(0, -1),
    nextAfter: "key_1999",
  });
  expect(await list("limit=1000&after=key_1999")).toMatchObject({ keys: keys.slice(-1) });
  expect(await list("limit=1000&after=key_1999")).not.toHaveProperty("nextAfter");
  for (const limit of ["0", "1001", "x"]) {
    expect(await list(`limit=${limit}`)).toMatchObject({ code: "INVALID_ARGUMENT" });
  }
});

test("a request to an unknown /access path returns 501 and changes no key", async () => {
  const { admin, ask: call } = setUp();
  await admin.create("shop", ["all"], "ops");
  const before = admin.list();
  for (const path of [
    "keys/shop/rotate/now",
    "keys/shop/rotate/",
    "keys/shop/",
    "keys/shop/turn",
  ]) {
    const { status, body } = await call("POST", path);
    expect([path, status]).toEqual([path, 501]);
    expect(String(body)).toContain("POST /access/keys/ID/rotate");
  }
  expect(admin.list()).toEqual(before);
});

test("a key with invalid limits is rejected instead of being created without limits", async () => {
  const { admin, ask: call } = setUp();
  for (const limits of [5, "10", [], [10], { callsPerSecond: "10" }, { calls: 10 }]) {
    const { status, body } = await call("POST", "keys", { id: "shop", allow: ["all"], limits });
    expect([limits, status]).toEqual([limits, 400]);
    expect(String(body)).toContain("callsPerSecond");
  }
  expect(admin.list()).toEqual([]);
});

test("POST /access/secure accepts a secret chosen by the caller and is idempotent", async () => {
  const { ask: call } = setUp();
  const payload = { id: "admin", secret: "s".repeat(40) };
  for (let times = 0; times < 2; times++) {
    const { status, body } = await call("POST", "secure", payload);
    expect(status).toBe(201);
    expect(JSON.parse(String(body))).toMatchObject({ ...payload, allow: ["all"] });
  }
  expect((await call("POST", "secure", { id: "admin", secret: 5 })).status).toBe(400);
});
