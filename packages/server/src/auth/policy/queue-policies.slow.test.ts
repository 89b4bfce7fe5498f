/** Tests that a node enforces queue policies on all its APIs. */
import type { JsonObject } from "@bufbuild/protobuf";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import {
  type AccessOutcome,
  type ApiCall,
  connect,
  sqsJson,
  stream,
  type TestKey,
} from "../../../test/auth/api-calls.ts";
import { type GuardedNode, startGuardedNode, TOPOLOGIES } from "../../../test/auth/guarded-node.ts";

const QUEUE = { QueueUrl: "orders" };
const send = sqsJson("SendMessage", { ...QUEUE, MessageBody: "x" });
const receive = sqsJson("ReceiveMessage", QUEUE);
const getAttributes = sqsJson("GetQueueAttributes", QUEUE);

let node: GuardedNode;
const keys = new Map<string, TestKey>();

function callAs(id: string, call: ApiCall): Promise<AccessOutcome> {
  return call(node.url, keys.get(id));
}

async function setPolicy(...statements: readonly JsonObject[]): Promise<void> {
  const Policy = statements.length === 0 ? "" : JSON.stringify({ Statement: [...statements] });
  const set = sqsJson("SetQueueAttributes", { ...QUEUE, Attributes: { Policy } });
  expect(await callAs("owner", set)).toBe("allowed");
}

function user(name: string): JsonObject {
  return { AWS: `arn:aws:iam::000000000000:user/${name}` };
}

describe.each(TOPOLOGIES)("queue policies on %s", (topology) => {
  beforeAll(async () => {
    node = await startGuardedNode({}, topology);
    const all = {
      owner: ["all"],
      "222222222222": ["watch:none"],
      shop: ["watch:none"],
      scraper: ["metrics"],
      worker: ["receive:orders", "manage:orders"],
    };
    for (const [id, allow] of Object.entries(all)) {
      keys.set(id, { id, secret: (await node.keys.create(id, allow, "test")).secret });
    }
    await callAs("owner", connect("createQueue", { queue: "orders" }));
  });
  afterAll(() => node[Symbol.asyncDispose]());

  test("an Allow adds to a key's rights on every API until the policy is removed", async () => {
    const calls = [
      send,
      connect("send", { queue: "orders", messages: [{ text: "x" }] }),
      stream("send", { queue: "orders", messages: [{ text: "x" }] }),
      getAttributes,
    ];
    const outcomes = (): Promise<AccessOutcome[]> =>
      Promise.all(calls.map((call) => callAs("shop", call)));
    expect(new Set(await outcomes())).toEqual(new Set(["denied"]));
    await setPolicy({ Effect: "Allow", Principal: user("shop"), Action: "sqs:SendMessage" });
    expect(new Set(await outcomes())).toEqual(new Set(["allowed"]));
    expect(await callAs("shop", receive)).toBe("denied");
    await setPolicy();
    expect(new Set(await outcomes())).toEqual(new Set(["denied"]));
  });

  test("an Allow for all keys grants nothing to a key that can only read metrics", async () => {
    await setPolicy({ Effect: "Allow", Principal: "*", Action: "sqs:SendMessage" });
    expect(await callAs("shop", send)).toBe("allowed");
    expect(await callAs("scraper", send)).toBe("denied");
    await setPolicy();
  });

  test("AddPermission grants access to the key whose id is the given account number", async () => {
    const [id, Label] = ["222222222222", "l"];
    const add = { ...QUEUE, Label, AWSAccountIds: [id], Actions: ["ReceiveMessage"] };
    expect(await callAs(id, receive)).toBe("denied");
    expect(await callAs("worker", sqsJson("AddPermission", add))).toBe("allowed");
    expect([await callAs(id, receive), await callAs(id, send)]).toEqual(["allowed", "denied"]);
    expect(await callAs("owner", sqsJson("RemovePermission", { ...QUEUE, Label }))).toBe("allowed");
    expect(await callAs(id, receive)).toBe("denied");
  });

  test("a Deny overrides every right except `all`, and owner-only actions cannot be allowed", async () => {
    const plaintext = { Bool: { "aws:SecureTransport": "false" } };
    await setPolicy(
      { Effect: "Deny", Principal: "*", Action: "sqs:ReceiveMessage", Condition: plaintext },
      { Effect: "Allow", Principal: user("shop"), Action: "*" },
    );
    const purge = sqsJson("PurgeQueue", QUEUE);
    const remove = sqsJson("DeleteQueue", QUEUE);
    expect([await callAs("worker", receive), await callAs("worker", getAttributes)]).toEqual([
      "denied",
      "allowed",
    ]);
    expect([await callAs("shop", receive), await callAs("shop", purge)]).toEqual([
      "denied",
      "allowed",
    ]);
    expect([await callAs("shop", remove), await callAs("owner", receive)]).toEqual([
      "denied",
      "allowed",
    ]);
    await setPolicy({ Effect: "Deny", Principal: "*", Action: "*" });
    expect([await callAs("worker", getAttributes), await callAs("worker", remove)]).toEqual([
      "denied",
      "denied",
    ]);
    await setPolicy();
    expect(await callAs("worker", receive)).toBe("allowed");
  });
});
