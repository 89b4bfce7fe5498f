/** Tests the per-key limits on connections and queues. */
import { EventEmitter } from "node:events";
import { Agent, request } from "node:http";
import { authorizationOf } from "@kqueuey/contract";
import { expect, test, vi } from "vitest";
import { connect, openStream, sqsJson, type TestKey } from "../../../test/auth/api-calls.ts";
import { type GuardedNode, startGuardedNode, TOPOLOGIES } from "../../../test/auth/guarded-node.ts";
import { CallAborter } from "../../broker/call-signal.ts";
import { nodeHost } from "../../host/node-host.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { guardBroker } from "../guarded-broker.ts";
import { ConnectionLimiter } from "./connection-limiter.ts";
import type { KeyLimits } from "./rate-limiter.ts";

async function makeKey(
  node: GuardedNode,
  allow: readonly string[],
  limits: KeyLimits,
): Promise<TestKey> {
  return { id: "shop", secret: (await node.keys.create("shop", allow, "test", limits)).secret };
}

class FakeConnection extends EventEmitter {
  destroyed = false;
  destroy(): void {
    this.destroyed = true;
    this.emit("close");
  }
}

test("a connection counts for every key that was presented on it, until it closes", () => {
  const connections = new ConnectionLimiter(nodeHost);
  const [one, two, three] = [new FakeConnection(), new FakeConnection(), new FakeConnection()];
  const enter = (id: string, connection: FakeConnection): string | undefined =>
    connections.admit(id, 2, connection)?.code;
  expect([enter("shop", one), enter("shop", one), enter("shop", two)]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
  expect([enter("shop", three), enter("other", three)]).toEqual(["THROTTLED", undefined]);
  two.emit("close");
  expect([enter("shop", three), enter("shop", new FakeConnection())]).toEqual([
    undefined,
    "THROTTLED",
  ]);
});

test("a connection that closed before authentication finished does not count against the limit", () => {
  const connections = new ConnectionLimiter(nodeHost);
  const closed = new FakeConnection();
  closed.destroy();
  const codes = [closed, new FakeConnection(), new FakeConnection()].map(
    (connection) => connections.admit("shop", 1, connection)?.code,
  );
  expect(codes).toEqual([undefined, undefined, "THROTTLED"]);
});

/** Makes a request through `agent`. Returns the status and a promise that resolves when the connection closes. */
async function getStatus(
  url: string,
  key: TestKey,
  agent: Agent,
): Promise<{ readonly status: number | undefined; readonly closed: Promise<void> }> {
  return new Promise((resolve, reject) => {
    const headers = { authorization: authorizationOf(key) };
    const call = request(`${url}/clusterz`, { agent, headers }, (response) => {
      const closed = new Promise<void>((end) => {
        response.socket.once("close", () => end());
      });
      response.resume().once("end", () => resolve({ status: response.statusCode, closed }));
    });
    call.once("error", reject).end();
  });
}

test("a key at its connection limit is throttled on every API, and the new connection is closed", async () => {
  await using node = await startGuardedNode();
  const key = await makeKey(node, ["all"], { connections: 1 });
  const socket = await openStream(node.url, key);
  if (socket === undefined) throw new Error("the key could not open a stream");
  const agent = new Agent({ keepAlive: true });
  const rejected = await getStatus(node.url, key, agent);
  expect(rejected.status).toBe(429);
  expect(await sqsJson("ListQueues", {})(node.url, key)).toBe("throttled");
  await expect(openStream(node.url, key)).rejects.toThrow("429");
  await rejected.closed;
  const ended = new Promise((resolve) => {
    socket.once("close", resolve);
  });
  socket.terminate();
  await ended;
  await expect.poll(async () => (await getStatus(node.url, key, agent)).status).toBe(200);
  agent.destroy();
});

test.each(TOPOLOGIES)(
  "on %s, a key can create queues only while it manages fewer than its quota",
  async (topology) => {
    await using node = await startGuardedNode({}, topology);
    const key = await makeKey(node, ["manage:shop-*"], { queues: 2 });
    const owner = {
      id: "owner",
      secret: (await node.keys.create("owner", ["all"], "test")).secret,
    };
    const make = async (queue: string, caller = key): Promise<unknown> => {
      const url = `${node.url}/kqueuey.v1.QueueService/CreateQueue`;
      const headers = {
        "content-type": "application/json",
        authorization: authorizationOf(caller),
      };
      const response = await fetch(url, {
        method: "POST",
        headers,
        body: JSON.stringify({ queue }),
      });
      return response.json();
    };
    for (const queue of ["bills", "shop-1"]) await make(queue, owner);
    expect(await make("shop-2")).not.toHaveProperty("code");
    expect(await make("shop-3")).toMatchObject({
      code: "resource_exhausted",
      message:
        "the access key shop has a limit of 2 queues and already manages 2: delete one, or use a key with a higher limit",
    });
    expect(await make("shop-1")).not.toHaveProperty("code");
    await connect("deleteQueue", { queue: "shop-1" })(node.url, key);
    expect(await make("shop-3")).not.toHaveProperty("code");
  },
);

test("concurrent CreateQueue calls cannot exceed a key's quota", async () => {
  const { broker } = new MemoryCluster();
  const list = broker.listQueues;
  vi.spyOn(broker, "listQueues").mockImplementation(async (...args) => {
    const names = await list(...args);
    // Give the concurrent calls time to list the queues as well.
    await new Promise((resolve) => setImmediate(resolve));
    return names;
  });
  const guarded = guardBroker(broker, {
    host: nodeHost,
    pending: undefined,
    authorize: () => undefined,
    findDenial: () => undefined,
    hasRight: () => true,
    hasClusterWideRight: () => true,
    inspectsOnly: () => false,
    scopeOf: () => undefined,
    isRateLimited: () => false,
    creditLeases: () => undefined,
    admitMoveTask: () => Promise.resolve(undefined),
    consumeRateLimit: () => undefined,
    audit: { recordAction: () => undefined, recordAccess: () => undefined },
    recordAudit: () => undefined,
    visibilityFilter: () => undefined,
    topicFilter: () => () => true,
    policyAllowsCopies: () => false,
    queueQuotaOf: () => ({
      id: "shop",
      max: 2,
      manages: () => true,
      topics: () => [],
      partitionsOf: () => undefined,
      exclusively: (create) => create(),
    }),
  });
  const context = { principal: "shop", signal: new CallAborter() };
  const options = { attributes: {}, extra: {}, tags: {} };
  const results = await Promise.allSettled(
    ["a", "b", "c", "d", "a"].map((queue) => guarded.createQueue(context, queue, options)),
  );
  expect(results.map(({ status }) => status === "fulfilled")).toEqual([
    true,
    true,
    false,
    false,
    true,
  ]);
});
