/** Tests that `AdminService` applies the authorization and the auditing of the HTTP routes. */
import { type AccessKey, AdminService, authorizationOf } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { startGuardedNode } from "../../../test/auth/guarded-node.ts";

async function call(url: string, method: string, key?: AccessKey, body = {}): Promise<number> {
  const response = await fetch(`${url}/${AdminService.typeName}/${method}`, {
    method: "POST",
    headers: {
      "content-type": "application/json",
      ...(key && { authorization: authorizationOf(key) }),
    },
    body: JSON.stringify(body),
  });
  await response.arrayBuffer();
  return response.status;
}

test("every method of the admin service requires the right admin", async () => {
  await using node = await startGuardedNode({});
  const key = await node.keys.create("shop", ["send", "receive", "manage", "watch"], "test");
  for (const { name } of AdminService.methods) {
    const statuses = [await call(node.url, name), await call(node.url, name, key)];
    expect(statuses, name).toEqual([401, 403]);
  }
});

test("changes through the admin service are audited under their routes, and reads are not audited", async () => {
  await using node = await startGuardedNode({});
  const key = await node.keys.create("ops", ["admin"], "test");
  expect(await call(node.url, "CreateKey", key, { id: "shop", allow: ["send"] })).toBe(200);
  const update = { id: "shop", allow: ["send:a", "watch"] };
  expect(await call(node.url, "UpdateKey", key, update)).toBe(200);
  expect(await call(node.url, "UpdateKey", key, { id: "shop" })).toBe(400);
  expect(await call(node.url, "ListKeys", key)).toBe(200);
  expect(await call(node.url, "ListKeys", key, { limit: 1_001 })).toBe(400);
  await call(node.url, "RecordBackup", key, { place: "disk", madeAtMs: "1" });
  expect(node.lines.map((line): unknown => JSON.parse(line))).toMatchObject([
    { who: "ops", from: "127.0.0.1", what: "POST /access/keys", on: "shop", answer: "done" },
    { what: "POST /access/keys/shop/update", on: "shop", allow: "send:a,watch", answer: "done" },
    { what: "POST /access/keys/shop/update", answer: "400" },
    { who: "ops", what: "POST /backup" },
  ]);
});

test("UpdateKey changes the rights and the limits independently", async () => {
  await using node = await startGuardedNode({});
  const key = await node.keys.create("ops", ["admin"], "test");
  await node.keys.create("shop", ["send"], "test", { queues: 1 });
  const update = async (changes: object) => {
    const status = await call(node.url, "UpdateKey", key, { id: "shop", ...changes });
    const { allow, limits } = await node.keys.show("shop");
    return [status, allow, limits];
  };
  expect(await update({ limits: { queues: 2 } })).toEqual([200, ["send"], { queues: 2 }]);
  expect(await update({ allow: ["watch"] })).toEqual([200, ["watch"], { queues: 2 }]);
  expect(await update({ limits: { queues: 0 } })).toEqual([400, ["watch"], { queues: 2 }]);
  expect(await update({ allow: ["send"], limits: {} })).toEqual([200, ["send"], undefined]);
});
