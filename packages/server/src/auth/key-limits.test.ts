/** Tests the per-key limits on connections and queues. */
import { EventEmitter } from "node:events";
import { Agent, request } from "node:http";
import { authorizationOf } from "@kqueuey/contract";
import { expect, test, vi } from "vitest";
import { CallAborter } from "../broker/call-signal.ts";
import { connect, openStream, type Shown, sqsJson } from "../testing/door-calls.ts";
import { type GuardedNode, startGuardedNode } from "../testing/guarded-node.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { guardBroker } from "./guarded-broker.ts";
import { KeyConnections } from "./key-connections.ts";
import type { KeyLimits } from "./throttle.ts";

async function makeKey(
  node: GuardedNode,
  allow: readonly string[],
  limits: KeyLimits,
): Promise<Shown> {
  return { id: "shop", secret: (await node.keys.create("shop", allow, "test", limits)).secret };
}

class Fake extends EventEmitter {
  destroyed = false;
  destroy(): void {
    this.destroyed = true;
    this.emit("close");
  }
}

test("a connection counts for each key that was shown on it, until it closes", () => {
  const connections = new KeyConnections();
  const [one, two, three] = [new Fake(), new Fake(), new Fake()];
  const enter = (id: string, connection: Fake): string | undefined =>
    connections.enter(id, 2, connection)?.code;
  expect([enter("shop", one), enter("shop", one), enter("shop", two)]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
  expect([enter("shop", three), enter("other", three)]).toEqual(["THROTTLED", undefined]);
  two.emit("close");
  expect([enter("shop", three), enter("shop", new Fake())]).toEqual([undefined, "THROTTLED"]);
});

test("a connection that closed before its key was known takes no place from later ones", () => {
  const connections = new KeyConnections();
  const gone = new Fake();
  gone.destroy();
  const codes = [gone, new Fake(), new Fake()].map(
    (connection) => connections.enter("shop", 1, connection)?.code,
  );
  expect(codes).toEqual([undefined, undefined, "THROTTLED"]);
});

/** Makes a request through `agent`. Returns the status and a promise that resolves when the connection closes. */
async function ask(
  url: string,
  key: Shown,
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

test("past its connections a key is throttled at every door, and the new connection is closed", async () => {
  await using node = await startGuardedNode();
  const key = await makeKey(node, ["all"], { connections: 1 });
  const socket = await openStream(node.url, key);
  if (socket === undefined) throw new Error("the key opened no stream");
  const agent = new Agent({ keepAlive: true });
  const refused = await ask(node.url, key, agent);
  expect(refused.status).toBe(429);
  expect(await sqsJson("ListQueues", {})(node.url, key)).toBe("throttled");
  await expect(openStream(node.url, key)).rejects.toThrow("429");
  await refused.closed;
  const ended = new Promise((resolve) => {
    socket.once("close", resolve);
  });
  socket.terminate();
  await ended;
  await expect.poll(async () => (await ask(node.url, key, agent)).status).toBe(200);
  agent.destroy();
});

test("a key makes queues while there are fewer that it may manage", async () => {
  await using node = await startGuardedNode();
  const key = await makeKey(node, ["manage:shop-*"], { queues: 2 });
  const owner = { id: "owner", secret: (await node.keys.create("owner", ["all"], "test")).secret };
  const make = async (queue: string, who = key): Promise<unknown> => {
    const url = `${node.url}/kqueuey.v1.QueueService/CreateQueue`;
    const headers = { "content-type": "application/json", authorization: authorizationOf(who) };
    const response = await fetch(url, { method: "POST", headers, body: JSON.stringify({ queue }) });
    return response.json();
  };
  for (const queue of ["bills", "shop-1"]) await make(queue, owner);
  expect(await make("shop-2")).not.toHaveProperty("code");
  expect(await make("shop-3")).toMatchObject({
    code: "resource_exhausted",
    message:
      "the access key shop may have 2 queues, and there are 2 that it may manage: delete one, or use a key with a higher limit",
  });
  expect(await make("shop-1")).not.toHaveProperty("code");
  await connect("deleteQueue", { queue: "shop-1" })(node.url, key);
  expect(await make("shop-3")).not.toHaveProperty("code");
});

test("a key that makes many queues at once gets no more than it may have", async () => {
  const { broker } = new MemoryCluster();
  const list = broker.listQueues;
  vi.spyOn(broker, "listQueues").mockImplementation(async (...asked) => {
    const names = await list(...asked);
    // Give the concurrent calls time to list the queues as well.
    await new Promise((resolve) => setImmediate(resolve));
    return names;
  });
  const guarded = guardBroker(broker, {
    pending: undefined,
    refusal: () => undefined,
    throttled: () => undefined,
    told: () => undefined,
    sight: () => undefined,
    roomOf: () => ({ id: "shop", most: 2, manages: () => true }),
  });
  const context = { principal: "shop", signal: new CallAborter() };
  const options = { attributes: {}, extra: {}, tags: {} };
  const made = await Promise.allSettled(
    ["a", "b", "c", "d", "a"].map((queue) => guarded.createQueue(context, queue, options)),
  );
  expect(made.map(({ status }) => status === "fulfilled")).toEqual([
    true,
    true,
    false,
    false,
    true,
  ]);
});
