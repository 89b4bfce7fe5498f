/** The tests of the permission table: every call, through every API, with every kind of credential. */
import type { JsonObject } from "@bufbuild/protobuf";
import { METHOD, type MethodName } from "@kqueuey/contract";
import { afterAll, beforeAll, describe, test } from "vitest";
import { AccessFixture, CHECKS } from "./access-checks.ts";
import {
  connect,
  firstOfWatch,
  look,
  path,
  sqsJson,
  sqsQuery,
  stream,
  WATCHED,
} from "./api-calls.ts";
import { grpc, grpcWeb } from "./grpc-calls.ts";
import type { Topology } from "./guarded-node.ts";
import {
  type ExpectedPermission,
  NATIVE,
  PACKED,
  PATHS,
  type Row,
  SQS,
} from "./permission-table.ts";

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

type Transports = Readonly<Record<string, typeof connect>>;

const MAIN_TRANSPORTS: Transports = { Connect: connect, "the WebSocket stream": stream };
const ALL_TRANSPORTS: Transports = { ...MAIN_TRANSPORTS, gRPC: grpc, "gRPC-Web": grpcWeb };

/** Declares the tests for a node of the given topology. */
export function testAuthorization(topology: Topology, partitions = 1): void {
  let fixture: AccessFixture;

  beforeAll(async () => {
    fixture = await AccessFixture.open(topology, partitions);
  });
  afterAll(() => fixture[Symbol.asyncDispose]());

  // gRPC differs from Connect only in the process that accepts the connection, so one layout of the queues suffices.
  const testsGrpc = topology !== "a node without replicas" && partitions === 1;
  testCalls(() => fixture, testsGrpc ? ALL_TRANSPORTS : MAIN_TRANSPORTS);

  describe("access control on all endpoints", () => {
    beforeAll(() => fixture.prepare());
    test.each(Object.entries(CHECKS))("%s", (_what, check) => check(fixture));
  });
}

function testCalls(current: () => AccessFixture, transports: Transports): void {
  describe.each([
    ["SQS over JSON", SQS, sqsJson],
    ["SQS over Query", SQS, sqsQuery],
  ])("%s", (_api, rows, open) => {
    beforeAll(() => current().prepare());
    test.each(listed(rows))(
      "$call requires the permission: $needs",
      async ({ call, needs, input = {} }) => {
        await current().check(open(call, input), needs);
      },
    );
  });

  describe.each(Object.entries(transports))("%s", (_api, open) => {
    beforeAll(() => current().prepare());
    test.each(PACKED)("a packed %s requires the same permission as a plain one", (name, body) =>
      current().check(open(name, body), NATIVE[name][0]),
    );
    // deleteQueue runs last, because the other calls need the queue.
    const last = METHODS.filter((name) => name === "deleteQueue");
    test.each([...METHODS.filter((name) => name !== "deleteQueue"), ...last])(
      "the native method %s requires its documented permission",
      async (name) => {
        const [needs, body = {}] = NATIVE[name];
        await current().check(open(name, body), needs);
      },
    );
  });

  test.each(["peekMessages", "explainMessage", "listQueueFigures"] as const)(
    "%s requires the same permission in the deprecated LookService",
    async (name) => {
      const [needs, body = {}] = NATIVE[name];
      await current().check(look(name, body), needs);
    },
  );

  test.each(["watchQueueStats", "watchQueueFigures", "watchStatus"] as const)(
    "the streaming method %s requires the same permission as its unary form",
    async (call) => {
      await current().check(firstOfWatch(call), NATIVE[WATCHED[call]][0]);
    },
  );

  test.each(listed(PATHS))("GET $call requires the permission: $needs", async ({ call, needs }) => {
    // The parameter is invalid on purpose, so that /backup does not create a backup.
    await current().check(path(`${call}?from=-1`), needs);
  });
}
