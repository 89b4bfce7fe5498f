/**
 * Makes every call, through every API, with every kind of credential, and checks the outcome. An SQS action or native
 * method without a row in the permission table fails the test. `mutants.test.ts` verifies that the shared checks notice
 * when a guard is removed from the code.
 */
import type { JsonObject } from "@bufbuild/protobuf";
import { METHOD, type MethodName } from "@kqueuey/contract";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ACTION_NAMES } from "../api/sqs/actions/registry.ts";
import {
  askStream,
  connect,
  firstOfWatch,
  lastingCalls,
  openStream,
  path,
  sqsJson,
  sqsQuery,
  stream,
  WATCHED,
  watch,
} from "../testing/door-calls.ts";
import { CHECKS, Doors } from "../testing/door-checks.ts";
import { NATIVE, type Needs, PATHS, type Row, SQS } from "../testing/door-table.ts";
import { startGuardedNode } from "../testing/guarded-node.ts";
import { PATH_NEEDS } from "./needs.ts";

let doors: Doors;

beforeAll(async () => {
  doors = await Doors.open();
});
afterAll(() => doors[Symbol.asyncDispose]());

test("every call has a row", () => {
  expect(Object.keys(SQS).sort()).toEqual([...ACTION_NAMES].sort());
  expect(Object.keys(NATIVE).sort()).toEqual(Object.keys(METHOD).sort());
  expect(Object.keys(WATCHED).sort()).toEqual(lastingCalls().toSorted());
  expect(Object.keys(PATHS)).toEqual(Object.keys(PATH_NEEDS));
});

describe.each([
  ["SQS over JSON", SQS, sqsJson],
  ["SQS over Query", SQS, sqsQuery],
])("%s", (_door, rows, open) => {
  beforeAll(() => doors.prepare());
  test.each(listed(rows))("$call needs $needs", async ({ call, needs, input = {} }) => {
    await doors.check(open(call, input), needs);
  });
});

function listed(
  rows: Readonly<Record<string, Row>>,
): readonly { readonly call: string; readonly needs: Needs; readonly input?: JsonObject }[] {
  return Object.entries(rows).map(([call, [needs, input]]) => ({
    call,
    needs,
    ...(input === undefined ? {} : { input }),
  }));
}

const METHODS = Object.keys(METHOD).filter((name): name is MethodName =>
  Object.hasOwn(METHOD, name),
);

describe.each([
  ["Connect", connect],
  ["the stream", stream],
])("%s", (_door, open) => {
  beforeAll(() => doors.prepare());
  // deleteQueue runs last, because the other calls need the queue.
  const last = METHODS.filter((name) => name === "deleteQueue");
  test.each([...METHODS.filter((name) => name !== "deleteQueue"), ...last])("%s", async (name) => {
    const [needs, body = {}] = NATIVE[name];
    await doors.check(open(name, body), needs);
  });
});

test.each(["watchQueueFigures", "watchStatus"] as const)("%s", async (call) => {
  await doors.check(firstOfWatch(call), NATIVE[WATCHED[call]][0]);
});

test("an answer that goes on ends with the secret of who gets it", async () => {
  await using node = await startGuardedNode();
  const { secret } = await node.keys.create("watcher", ["watch"], "test");
  const parts = watch("watchStatus", node.url, { id: "watcher", secret });
  expect((await parts.next()).value).toBe("passes");
  await node.keys.rotate("watcher", 0);
  expect((await parts.next()).value).toBe("who");
  expect((await parts.next()).done).toBe(true);
});

test.each(listed(PATHS))("GET $call needs $needs", async ({ call, needs }) => {
  // The parameter is invalid on purpose, so that /backup does not create a backup.
  await doors.check(path(`${call}?from=-1`), needs);
});

describe("at all doors", () => {
  beforeAll(() => doors.prepare());
  test.each(Object.entries(CHECKS))("%s", (_what, check) => check(doors));
});

test("an open node asks everybody once its cluster is closed, also on streams that are open", async () => {
  await using open = await startGuardedNode({ auth: "off" });
  const socket = await openStream(open.url, undefined);
  if (socket === undefined) throw new Error("nobody opened a stream");
  expect(await askStream(socket, "listQueues", {})).toBe("passes");
  await open.keys.secure("admin", "test");
  expect(await askStream(socket, "listQueues", {})).toBe("who");
  expect(await connect("listQueues", {})(open.url, undefined)).toBe("who");
  socket.terminate();
});
