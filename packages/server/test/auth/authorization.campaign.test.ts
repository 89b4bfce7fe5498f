/**
 * Makes every call, through every API, with every kind of credential, and checks the outcome. An operation, action or
 * native method without a row in the permission table fails the test. `mutants.campaign.test.ts` verifies that the shared checks
 * notice when a guard is removed from the code.
 */
import { METHOD } from "@kqueuey/contract";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { SNS_ACTIONS } from "../../src/api/sns/actions/registry.ts";
import { ACTION_NAMES } from "../../src/api/sqs/actions/registry.ts";
import { PATH_PERMISSIONS } from "../../src/auth/required-permissions.ts";
import { OPERATIONS } from "../../src/broker/operations.ts";
import { context } from "../partition-bench.ts";
import { AccessFixture } from "./access-checks.ts";
import {
  callOnStream,
  connect,
  openStream,
  stream,
  streamingMethods,
  WATCHED,
  watch,
} from "./api-calls.ts";
import { casesOf, testAuthorization } from "./authorization-cases.ts";
import { startGuardedNode } from "./guarded-node.ts";
import { NATIVE, PATHS, SNS, SQS } from "./permission-table.ts";

/** The native transports share their handlers, and only the stream passes a packed send on as it is. */
const CASES = casesOf({ "the WebSocket stream": stream });

test("the permission table has a row for every operation, call and path", () => {
  const reached = new Set(CASES.map(([, [operation]]) => operation));
  expect([...reached].sort()).toEqual(Object.keys(OPERATIONS).sort());
  expect([...Object.keys(SNS), "ConfirmSubscription"].sort()).toEqual(
    [...SNS_ACTIONS.keys()].sort(),
  );
  expect(Object.keys(SQS).sort()).toEqual([...ACTION_NAMES].sort());
  expect(Object.keys(NATIVE).sort()).toEqual(Object.keys(METHOD).sort());
  expect(Object.keys(WATCHED).sort()).toEqual(streamingMethods().toSorted());
  expect(Object.keys(PATHS)).toEqual(Object.keys(PATH_PERMISSIONS));
});

describe("the operation table", () => {
  let fixture: AccessFixture;
  beforeAll(async () => {
    fixture = await AccessFixture.open();
    await fixture.makeKey("holder", [
      "send",
      "receive",
      "manage",
      "publish",
      "subscribe",
      "manage-topics",
    ]);
  });
  afterAll(() => fixture[Symbol.asyncDispose]());

  async function setPolicy(on: string, Policy: string): Promise<void> {
    const { broker } = fixture.node.cluster;
    const extra = { Policy };
    if (on === "queue") await broker.setQueueAttributes(context(), "q", { attributes: {}, extra });
    for (const topic of on === "topic" ? ["q", "q-new"] : []) {
      await broker.createTopic(context(), topic, {});
      await broker.setTopicAttributes(context(), topic, { extra });
    }
  }

  test.each(CASES)(
    "%s reaches that operation unless a policy denies it",
    async (title, [operation], call) => {
      const { on, actions } = OPERATIONS[operation];
      const Sid = title.startsWith("RemovePermission") ? "l" : "other";
      const deny = (action: string, Principal: unknown): Promise<void> => {
        const Action = `${on === "topic" ? "sns" : "sqs"}:${action}`;
        return setPolicy(
          on,
          JSON.stringify({ Statement: { Sid, Effect: "Deny", Principal, Action } }),
        );
      };
      using spy = vi.spyOn(fixture.node.broker, operation);
      for (const action of actions) {
        await deny(action, "*");
        expect(await fixture.callAs(call, "holder"), action).toBe("denied");
      }
      expect(spy).not.toHaveBeenCalled();
      await deny("*", { AWS: "123456789012" });
      expect(await fixture.callAs(call, "holder")).toBe("allowed");
      expect(spy).toHaveBeenCalled();
      if (operation === "deleteQueue") await fixture.prepare();
    },
  );
});

describe("on a single node", () => testAuthorization("a single node"));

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
