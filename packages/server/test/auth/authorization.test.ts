/**
 * Makes every call, through every API, with every kind of credential, and checks the outcome. An SQS action or native
 * method without a row in the permission table fails the test. `mutants.test.ts` verifies that the shared checks notice
 * when a guard is removed from the code.
 */
import type { JsonObject } from "@bufbuild/protobuf";
import { METHOD, type MethodName } from "@kqueuey/contract";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ACTION_NAMES } from "../../src/api/sqs/actions/registry.ts";
import { PATH_PERMISSIONS } from "../../src/auth/required-permissions.ts";
import { AccessFixture, CHECKS } from "./access-checks.ts";
import {
  callOnStream,
  connect,
  firstOfWatch,
  openStream,
  path,
  sqsJson,
  sqsQuery,
  stream,
  streamingMethods,
  WATCHED,
  watch,
} from "./api-calls.ts";
import { startGuardedNode, TOPOLOGIES } from "./guarded-node.ts";
import { type ExpectedPermission, NATIVE, PATHS, type Row, SQS } from "./permission-table.ts";

test("the permission table has a row for every call and path", () => {
  expect(Object.keys(SQS).sort()).toEqual([...ACTION_NAMES].sort());
  expect(Object.keys(NATIVE).sort()).toEqual(Object.keys(METHOD).sort());
  expect(Object.keys(WATCHED).sort()).toEqual(streamingMethods().toSorted());
  expect(Object.keys(PATHS)).toEqual(Object.keys(PATH_PERMISSIONS));
});

function listed(rows: Readonly<Record<string, Row>>): readonly {
  readonly call: string;
  readonly needs: ExpectedPermission;
  readonly input?: JsonObject;
}[] {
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
  ...TOPOLOGIES.map((topology) => [topology, 1] as const),
  ["a single node", 3] as const,
])("on %s, with %i partitions per queue", (topology, partitions) => {
  let fixture: AccessFixture;

  beforeAll(async () => {
    fixture = await AccessFixture.open(topology, partitions);
  });
  afterAll(() => fixture[Symbol.asyncDispose]());

  describe.each([
    ["SQS over JSON", SQS, sqsJson],
    ["SQS over Query", SQS, sqsQuery],
  ])("%s", (_api, rows, open) => {
    beforeAll(() => fixture.prepare());
    test.each(listed(rows))(
      "$call requires the permission: $needs",
      async ({ call, needs, input = {} }) => {
        await fixture.check(open(call, input), needs);
      },
    );
  });

  describe.each([
    ["Connect", connect],
    ["the WebSocket stream", stream],
  ])("%s", (_api, open) => {
    beforeAll(() => fixture.prepare());
    // deleteQueue runs last, because the other calls need the queue.
    const last = METHODS.filter((name) => name === "deleteQueue");
    test.each([...METHODS.filter((name) => name !== "deleteQueue"), ...last])(
      "the native method %s requires its documented permission",
      async (name) => {
        const [needs, body = {}] = NATIVE[name];
        await fixture.check(open(name, body), needs);
      },
    );
  });

  test.each(["watchQueueStats", "watchQueueFigures", "watchStatus"] as const)(
    "the streaming method %s requires the same permission as its unary form",
    async (call) => {
      await fixture.check(firstOfWatch(call), NATIVE[WATCHED[call]][0]);
    },
  );

  test.each(listed(PATHS))("GET $call requires the permission: $needs", async ({ call, needs }) => {
    // The parameter is invalid on purpose, so that /backup does not create a backup.
    await fixture.check(path(`${call}?from=-1`), needs);
  });

  describe("access control on all endpoints", () => {
    beforeAll(() => fixture.prepare());
    test.each(Object.entries(CHECKS))("%s", (_what, check) => check(fixture));
  });
});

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
