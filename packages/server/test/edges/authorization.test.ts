/** Runs the permission table and the access control checks against a node whose connections are served by edges. */
import { describe, expect, test } from "vitest";
import { callOnStream, connect, openStream, sqsJson, watch } from "../auth/api-calls.ts";
import { testAuthorization } from "../auth/authorization-cases.ts";
import { startGuardedNode } from "../auth/guarded-node.ts";

describe("on a node with edges", () => testAuthorization("a node with edges"));

test("securing a node applies to the open streams and the watches of its edges", async () => {
  await using node = await startGuardedNode({ auth: "off" }, "a node with edges");
  await connect("createQueue", { queue: "q" })(node.url, undefined);
  const socket = await openStream(node.url, undefined);
  if (socket === undefined) throw new Error("the anonymous caller could not open a stream");
  const receive = { queue: "q", maxMessages: 1 };
  expect(await callOnStream(socket, "receive", receive)).toBe("allowed");
  const { secret } = await node.keys.secure("admin", "test");
  expect(await callOnStream(socket, "receive", receive)).toBe("unauthenticated");
  expect(await sqsJson("ListQueues", {})(node.url, undefined)).toBe("unauthenticated");
  socket.terminate();

  const parts = watch("watchStatus", node.url, { id: "admin", secret });
  expect((await parts.next()).value).toBe("allowed");
  await node.keys.rotate("admin", 0);
  expect((await parts.next()).value).toBe("unauthenticated");
});
