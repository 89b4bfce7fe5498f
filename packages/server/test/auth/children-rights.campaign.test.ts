/** Tests that the calls on a parent's children reveal and change only what the caller's rights cover. */
import type { JsonObject } from "@bufbuild/protobuf";
import { authorizationOf } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { childOf, FlowBench } from "../flow-bench.ts";
import { context } from "../partition-bench.ts";
import { pathOf } from "./api-calls.ts";
import { startGuardedNode } from "./guarded-node.ts";

const DENIED = { code: "permission_denied" };

/** The parent has dead letters from `own` and `secret` in `own-failed`, and a live child in `secret`. */
async function open() {
  const node = await startGuardedNode();
  onTestFinished(() => node[Symbol.asyncDispose]());
  const bench = new FlowBench(node.cluster);
  await bench.create("own-parents");
  await bench.share("own-failed", ["own", "secret"]);
  const root = await bench.parent("own-parents", 3);
  await bench.send("own", [childOf(root, 0)]);
  await bench.send("secret", [childOf(root, 1)]);
  for (const queue of ["own", "secret"]) await bench.failAll(queue);
  await bench.send("secret", [childOf(root, 2)]);
  let keys = 0;
  const withRights = async (...rights: string[]) => {
    const key = await node.keys.create(`key${keys++}`, rights, "test");
    return async (method: string, body: JsonObject = { ...root }): Promise<JsonObject> => {
      const response = await fetch(node.url + pathOf(method), {
        method: "POST",
        headers: { "content-type": "application/json", authorization: authorizationOf(key) },
        body: JSON.stringify(body),
      });
      return Object(await response.json());
    };
  };
  return { node, bench, root, withRights };
}

test("a listing only counts the children in queues that the key may not inspect", async () => {
  const { withRights } = await open();
  expect(await (await withRights("watch:*"))("ListChildren")).toMatchObject(DENIED);
  const listed = await (await withRights("inspect:own*"))("ListChildren");
  expect(listed).toMatchObject({
    children: [{ queue: "own-failed", source: "own" }, { queue: "own-failed" }],
    forbidden: 1,
  });
  expect(JSON.stringify(listed)).not.toContain("secret");
  const withoutStore = await (await withRights("inspect:own-parents", "inspect:own"))(
    "ListChildren",
  );
  expect(withoutStore).toMatchObject({ forbidden: 3 });
  expect(JSON.stringify(withoutStore)).not.toContain("own-failed");
});

test("a redrive leaves the letters that the key may not retry singly, and is audited", async () => {
  const { node, bench, root, withRights } = await open();
  expect(await (await withRights("receive:*"))("RedriveChildren")).toMatchObject(DENIED);
  const withoutStore = await withRights("manage:own-parents", "manage:own", "inspect:*");
  expect(await withoutStore("RedriveChildren")).toMatchObject({
    left: [{ reason: "not_allowed", count: "2" }],
  });
  const denial = { Effect: "Deny", Principal: "*", Action: "sqs:SendMessage", Resource: "*" };
  const extra = { Policy: JSON.stringify({ Statement: [denial] }) };
  await bench.run((broker) =>
    broker.setQueueAttributes(context(), "secret", { attributes: {}, extra }),
  );
  expect(await (await withRights("manage:own*"))("RedriveChildren")).toMatchObject({
    redriven: 1,
    left: [{ reason: "not_allowed", count: "1" }],
  });
  expect(await bench.stored("own-failed")).toEqual(["1"]);
  const audited = new RegExp(`"redriveChildren".*"own-parents".*${root.messageId}.*"done"`);
  expect(node.lines.filter((line) => audited.test(line))).toHaveLength(2);
});

test("a count names only the parents that the key may inspect", async () => {
  const { root, withRights } = await open();
  const request = { queue: "secret" };
  expect(await (await withRights("inspect:own*"))("CountChildren", request)).toMatchObject(DENIED);
  const counted = await (await withRights("manage:secret"))("CountChildren", request);
  expect(counted).toMatchObject({ count: 1 });
  expect(JSON.stringify(counted)).not.toContain("own-parents");
  expect(await (await withRights("inspect:*"))("CountChildren", request)).toMatchObject({
    parents: [{ queue: root.queue, id: root.messageId }],
  });
});
