/** Tests the node-wide limit on the memory of incomplete WebSocket messages. */
import { FRAME_KIND } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { startRpcServer } from "../../../../test/rpc/rpc-server.ts";
import { TestClient } from "../../../../test/rpc/stream-client.ts";
import { MemoryCluster } from "../../../testing/memory-cluster.ts";

async function setUp() {
  const clock = { nowMs: 0 };
  const { broker } = new MemoryCluster();
  const limits = { partialMessageBytesMax: 1_000_000 };
  const server = await startRpcServer(broker, { limits, monotonicMs: () => clock.nowMs });
  onTestFinished(() => server[Symbol.asyncDispose]());
  const context = { principal: "test", signal: new AbortController().signal };
  await broker.createQueue(context, "q", { attributes: {}, extra: {}, tags: {} });
  const connect = async (): Promise<TestClient> => {
    const client = new TestClient(server);
    onTestFinished(() => client.socket.terminate());
    await client.hello();
    return client;
  };
  return { clock, connect };
}

/** Resolves once the node has read everything that the client has sent. */
function roundTrip({ socket }: TestClient): Promise<unknown> {
  socket.ping();
  return new Promise((resolve) => socket.once("pong", resolve));
}

async function stall(client: TestClient): Promise<void> {
  client.socket.send(new Uint8Array(700_000), { fin: false });
  await roundTrip(client);
}

async function expectSend(client: TestClient, bytes: number): Promise<void> {
  client.send(1, [new Uint8Array(bytes)]);
  expect((await client.next()).kind).toBe(FRAME_KIND.response);
}

test("a client whose message arrives slowly gets a ping as a sign of life", async () => {
  const { clock, connect } = await setUp();
  const { socket } = await connect();
  const pinged = new Promise((resolve) => socket.once("ping", resolve));
  clock.nowMs += 250;
  socket.send(new Uint8Array(1_000), { fin: false });
  expect(await pinged).toHaveLength(0);
});

test("a stalled message is evicted to make room for another client, and idle clients stay connected", async () => {
  const { clock, connect } = await setUp();
  const [idle, stalled, active] = [await connect(), await connect(), await connect()];
  for (const bytes of [1, 200, 70_000]) await expectSend(idle, bytes);
  await roundTrip(idle);
  await stall(stalled);
  clock.nowMs += 1_000;
  for (let round = 0; round < 3; round++) await expectSend(active, 700_000);
  expect(await stalled.closed).toBe(1006);
  await expectSend(idle, 1);
});

test("a message that does not fit next to recent messages closes its own connection and frees its bytes", async () => {
  const { connect } = await setUp();
  const [first, second, third] = [await connect(), await connect(), await connect()];
  await stall(first);
  second.socket.send(new Uint8Array(700_000), { fin: false });
  expect(await second.closed).toBe(1006);
  await expectSend(third, 250_000);
  await roundTrip(first);
});
