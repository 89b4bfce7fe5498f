/** Tests when a client leaves a silent node, and when it stays. */
import { expect, test, vi } from "vitest";
import type { Transport } from "../api/transport.ts";
import { createClient } from "../client.ts";
import { createTestCluster } from "../testing/index.ts";

async function connectToThree() {
  const cluster = createTestCluster({ time: "manual", nodes: 3 });
  const seen = { bytes: 0, disconnects: 0, isSent: false };
  const connect: Transport["connect"] = (url, events) => {
    const socket = cluster.transport.connect(url, events);
    return {
      send: (bytes) => socket.send(bytes),
      ping: () => socket.ping(),
      bufferedBytes: () => 0,
      receivedBytes: () => seen.bytes,
      terminate: () => {
        seen.disconnects += 1;
        socket.terminate();
      },
    };
  };
  const transport = { ...cluster.transport, connect };
  const client = createClient({ endpoints: cluster.endpoints, transport });
  await client.createQueue("q");
  await cluster.settle();
  return { cluster, seen, queue: client.queue("q") };
}

/** Pauses the leader of three nodes, and starts a send that waits for it. */
async function sendToPausedLeader() {
  const { cluster, seen, queue } = await connectToThree();
  cluster.nodes[0]?.pause();
  void queue.send("x").then(() => {
    seen.isSent = true;
  });
  const resume = async (): Promise<void> => {
    for (const node of cluster.nodes) node.resume();
    await cluster.advance(100);
  };
  return { cluster, seen, resume };
}

test("a call leaves a silent node after 1.25 to 1.5 seconds", async () => {
  const { cluster, seen } = await sendToPausedLeader();
  await cluster.advance(1_240);
  expect(seen).toMatchObject({ disconnects: 0, isSent: false });
  await cluster.advance(270);
  expect(seen).toMatchObject({ disconnects: 1, isSent: true });
});

test("a wait for a result leaves a node that falls silent soon after the send within two seconds", async () => {
  const { cluster, seen, queue } = await connectToThree();
  // These calls show the client which node leads the queue.
  for (const _ of cluster.nodes) {
    await queue.send("x");
    await cluster.advance(5_000);
  }
  const failed = vi.fn();
  queue.call("x").catch(failed);
  await cluster.advance(100);
  expect(failed.mock.calls).toEqual([]);
  seen.disconnects = 0;
  cluster.nodes[0]?.pause();
  await cluster.advance(2_000);
  expect(seen.disconnects).toBe(1);
});

test("a silent node keeps its connection for six seconds while no other node responds", async () => {
  const { cluster, seen, resume } = await sendToPausedLeader();
  for (const node of cluster.nodes) node.pause();
  await cluster.advance(6_000);
  await resume();
  expect(seen).toMatchObject({ disconnects: 0, isSent: true });
});

test("a node keeps its connection for as long as the bytes of a large frame arrive", async () => {
  const { cluster, seen, resume } = await sendToPausedLeader();
  for (let step = 0; step < 20; step++) {
    await cluster.advance(900);
    seen.bytes += 1_000;
  }
  await resume();
  expect(seen).toMatchObject({ disconnects: 0, isSent: true });
});

test("the time for which the client's event loop is blocked is not held against a node", async () => {
  const { cluster, seen, resume } = await sendToPausedLeader();
  await cluster.advance(800);
  cluster.jump(5_000);
  await cluster.advance(0);
  await resume();
  expect(seen).toMatchObject({ disconnects: 0, isSent: true });
});
