/** The tests of the permission table: every call, through every API, with every kind of credential. */
import type { JsonObject } from "@bufbuild/protobuf";
import { METHOD, type MethodName } from "@kqueuey/contract";
import { afterAll, beforeAll, describe, test } from "vitest";
import { OPERATIONS } from "../../src/broker/operations.ts";
import { AccessFixture, CHECKS } from "./access-checks.ts";
import {
  type ApiCall,
  connect,
  firstOfWatch,
  path,
  sns,
  sqsJson,
  sqsQuery,
  stream,
  WATCHED,
} from "./api-calls.ts";
import { grpc, grpcWeb } from "./grpc-calls.ts";
import type { Topology } from "./guarded-node.ts";
import {
  NATIVE,
  NATIVE_VARIANTS,
  PATHS,
  permissionOf,
  type Row,
  SNS,
  SQS,
  SQS_VARIANTS,
} from "./permission-table.ts";

/** One way to reach an operation through an API. */
type Case = readonly [title: string, row: Row, call: ApiCall];

const METHODS = Object.keys(METHOD).filter((name): name is MethodName =>
  Object.hasOwn(METHOD, name),
);

type Transports = Readonly<Record<string, typeof connect>>;

const MAIN_TRANSPORTS: Transports = { Connect: connect, "the WebSocket stream": stream };
const ALL_TRANSPORTS: Transports = { ...MAIN_TRANSPORTS, gRPC: grpc, "gRPC-Web": grpcWeb };

/** Returns the cases of each API, in the order of the operation table. */
export function casesOf(transports: Transports): readonly Case[] {
  const sqs = [...Object.entries(SQS), ...SQS_VARIANTS];
  const native = [...METHODS.map((name) => [name, NATIVE[name]] as const), ...NATIVE_VARIANTS];
  return [
    ...casesOfApi("SQS over JSON", sqs, sqsJson),
    ...casesOfApi("SQS over Query", sqs, sqsQuery),
    ...casesOfApi("SNS", Object.entries(SNS), sns),
    ...Object.entries(transports).flatMap(([api, open]) => casesOfApi(api, native, open)),
  ];
}

function casesOfApi<Name extends string>(
  api: string,
  rows: readonly (readonly [Name, Row])[],
  open: (name: Name, input: JsonObject) => ApiCall,
): readonly Case[] {
  return Object.keys(OPERATIONS).flatMap((operation) =>
    rows
      .filter(([, row]) => row[0] === operation)
      .map(
        ([name, row]): Case => [`${name} (${operation}) through ${api}`, row, open(name, row[1])],
      ),
  );
}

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
  test.each(casesOf(transports))("%s requires its permission", async (_title, row, call) => {
    await current().check(call, permissionOf(row));
    if (row[0] === "deleteQueue") await current().prepare();
  });

  test.each(["watchQueueStats", "watchStatus"] as const)(
    "the streaming method %s requires the same permission as its unary form",
    async (call) => {
      await current().check(firstOfWatch(call), permissionOf(NATIVE[WATCHED[call]]));
    },
  );

  test.each(Object.entries(PATHS))("GET %s requires the permission: %s", async (call, needs) => {
    // The parameter is invalid on purpose, so that /backup does not create a backup.
    await current().check(path(`${call}?from=-1`), needs);
  });
}
