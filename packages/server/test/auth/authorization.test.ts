/**
 * Makes every call, through every API, with every kind of credential, and checks the outcome. An SQS action or native
 * method without a row in the permission table fails the test. `mutants.test.ts` verifies that the shared checks notice
 * when a guard is removed from the code.
 */
import { METHOD } from "@kqueuey/contract";
import { describe, expect, test } from "vitest";
import { ACTION_NAMES } from "../../src/api/sqs/actions/registry.ts";
import { PATH_PERMISSIONS } from "../../src/auth/required-permissions.ts";
import {
  callOnStream,
  connect,
  openStream,
  streamingMethods,
  WATCHED,
  watch,
} from "./api-calls.ts";
import { testAuthorization } from "./authorization-cases.ts";
import { startGuardedNode, TOPOLOGIES } from "./guarded-node.ts";
import { NATIVE, PATHS, SQS } from "./permission-table.ts";

test("the permission table has a row for every call and path", () => {
  expect(Object.keys(SQS).sort()).toEqual([...ACTION_NAMES].sort());
  expect(Object.keys(NATIVE).sort()).toEqual(Object.keys(METHOD).sort());
  expect(Object.keys(WATCHED).sort()).toEqual(streamingMethods().toSorted());
  expect(Object.keys(PATHS)).toEqual(Object.keys(PATH_PERMISSIONS));
});

describe.each(TOPOLOGIES)("on %s", (topology) => testAuthorization(topology));
describe("on a single node, with 3 partitions per queue", () =>
  testAuthorization("a single node", 3));

test("a watch stream ends when the caller's secret expires", async () => {
  await using node = await startGuardedNode();
  const { secret } = await node.keys.create("watcher", ["watch"], "test");
  const parts = watch("watchStatus", node.url, { id: "watcher", secret });
  expect((await parts.next()).value).toBe("allowed");
  await node.keys.rotate("watcher", 0);
  expect((await parts.next()).value).toBe("unauthenticated");
  expect((await parts.next()).done).toBe(true);
});

test("securing an open cluster requires a key from every caller, including on streams that are already open", async () => {
  await using open = await startGuardedNode({ auth: "off" });
  const socket = await openStream(open.url, undefined);
  if (socket === undefined) throw new Error("the anonymous caller could not open a stream");
  expect(await callOnStream(socket, "listQueues", {})).toBe("allowed");
  await open.keys.secure("admin", "test");
  expect(await callOnStream(socket, "listQueues", {})).toBe("unauthenticated");
  expect(await connect("listQueues", {})(open.url, undefined)).toBe("unauthenticated");
  socket.terminate();
});
