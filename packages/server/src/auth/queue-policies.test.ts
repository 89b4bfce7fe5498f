/** Tests that a node enforces queue policies on all its APIs. */
import type { JsonObject } from "@bufbuild/protobuf";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  connect,
  type Door,
  type Shown,
  sqsJson,
  stream,
  type Verdict,
} from "../testing/door-calls.ts";
import { type GuardedNode, startGuardedNode } from "../testing/guarded-node.ts";

const QUEUE = { QueueUrl: "orders" };
const send = sqsJson("SendMessage", { ...QUEUE, MessageBody: "x" });
const receive = sqsJson("ReceiveMessage", QUEUE);
const look = sqsJson("GetQueueAttributes", QUEUE);

let node: GuardedNode;
const keys = new Map<string, Shown>();

beforeAll(async () => {
  node = await startGuardedNode();
  const all = {
    owner: ["all"],
    "222222222222": ["watch:none"],
    shop: ["watch:none"],
    worker: ["receive:orders", "manage:orders"],
  };
  for (const [id, allow] of Object.entries(all)) {
    keys.set(id, { id, secret: (await node.keys.create(id, allow, "test")).secret });
  }
  await ask("owner", connect("createQueue", { queue: "orders" }));
});
afterAll(() => node[Symbol.asyncDispose]());

function ask(id: string, door: Door): Promise<Verdict> {
  return door(node.url, keys.get(id));
}

async function setPolicy(...statements: readonly JsonObject[]): Promise<void> {
  const Policy = statements.length === 0 ? "" : JSON.stringify({ Statement: [...statements] });
  const set = sqsJson("SetQueueAttributes", { ...QUEUE, Attributes: { Policy } });
  expect(await ask("owner", set)).toBe("passes");
}

function user(name: string): JsonObject {
  return { AWS: `arn:aws:iam::000000000000:user/${name}` };
}

test("an Allow adds to a key's rights, at every door, until it is taken away", async () => {
  const doors = [
    send,
    connect("send", { queue: "orders", messages: [{ text: "x" }] }),
    stream("send", { queue: "orders", messages: [{ text: "x" }] }),
    look,
  ];
  const verdicts = (): Promise<Verdict[]> => Promise.all(doors.map((door) => ask("shop", door)));
  expect(new Set(await verdicts())).toEqual(new Set(["denied"]));
  await setPolicy({ Effect: "Allow", Principal: user("shop"), Action: "sqs:SendMessage" });
  expect(new Set(await verdicts())).toEqual(new Set(["passes"]));
  expect(await ask("shop", receive)).toBe("denied");
  await setPolicy();
  expect(new Set(await verdicts())).toEqual(new Set(["denied"]));
});

test("AddPermission lets in the key that is named by an account's number", async () => {
  const [id, Label] = ["222222222222", "l"];
  const add = { ...QUEUE, Label, AWSAccountIds: [id], Actions: ["ReceiveMessage"] };
  expect(await ask(id, receive)).toBe("denied");
  expect(await ask("worker", sqsJson("AddPermission", add))).toBe("passes");
  expect([await ask(id, receive), await ask(id, send)]).toEqual(["passes", "denied"]);
  expect(await ask("owner", sqsJson("RemovePermission", { ...QUEUE, Label }))).toBe("passes");
  expect(await ask(id, receive)).toBe("denied");
});

test("a Deny beats every right but `all`, and what stays with the owner can't be allowed", async () => {
  const clear = { Bool: { "aws:SecureTransport": "false" } };
  await setPolicy(
    { Effect: "Deny", Principal: "*", Action: "sqs:ReceiveMessage", Condition: clear },
    { Effect: "Allow", Principal: user("shop"), Action: "*" },
  );
  const purge = sqsJson("PurgeQueue", QUEUE);
  const remove = sqsJson("DeleteQueue", QUEUE);
  expect([await ask("worker", receive), await ask("worker", look)]).toEqual(["denied", "passes"]);
  expect([await ask("shop", receive), await ask("shop", purge)]).toEqual(["denied", "passes"]);
  expect([await ask("shop", remove), await ask("owner", receive)]).toEqual(["denied", "passes"]);
  await setPolicy({ Effect: "Deny", Principal: "*", Action: "*" });
  expect([await ask("worker", look), await ask("worker", remove)]).toEqual(["denied", "denied"]);
  await setPolicy();
  expect(await ask("worker", receive)).toBe("passes");
});
