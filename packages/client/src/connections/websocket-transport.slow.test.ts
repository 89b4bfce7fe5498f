/** Tests the production transport over real loopback sockets, with a test cluster node as the server. */
import { type AddressInfo, Socket } from "node:net";
import os from "node:os";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { type WebSocket, WebSocketServer } from "ws";
import type { ClusterClient } from "../api/client-types.ts";
import { createClient } from "../client.ts";
import { createTestCluster, type TestCluster } from "../testing/index.ts";
import { webSocketTransport } from "./websocket-transport.ts";

let cluster: TestCluster;
let server: WebSocketServer;
let client: ClusterClient;
const sockets = new Set<WebSocket>();

/** Connects a real WebSocket to the test node. */
function bridge(socket: WebSocket): void {
  sockets.add(socket);
  const link = cluster.nodes[0]?.connect({
    opened: () => {},
    received: (bytes) => socket.send(bytes),
    ponged: () => {},
    closed: () => socket.close(),
  });
  socket.on("message", (data: Buffer) => link?.send(new Uint8Array(data)));
  socket.on("close", () => {
    sockets.delete(socket);
    link?.terminate();
  });
}

beforeEach(async () => {
  cluster = createTestCluster();
  server = new WebSocketServer({ host: "127.0.0.1", port: 0, maxPayload: 16_777_216 });
  server.on("connection", bridge);
  await new Promise<void>((resolve) => server.once("listening", resolve));
  const { port } = server.address() as AddressInfo;
  client = createClient({ endpoints: [`http://127.0.0.1:${port}`], discover: false });
});

afterEach(async () => {
  await client.close();
  for (const socket of sockets) socket.terminate();
  await new Promise((resolve) => server.close(resolve));
});

test("messages of every frame size are sent and received intact", async () => {
  await client.createQueue("q");
  const queue = client.queue("q");
  const bodies = [1, 125, 126, 65_535, 65_536, 1_048_576].map((size) =>
    new Uint8Array(size).fill(size & 0xff),
  );
  await queue.sendBatch(bodies);
  const messages = await queue.receive({ maxMessages: 10, waitMs: 0 });
  expect(messages.map(({ body }) => body.length)).toEqual(bodies.map(({ length }) => length));
  expect(messages.every(({ body }, i) => Buffer.from(bodies[i] ?? []).equals(body))).toBe(true);
  expect(await Promise.all(messages.map((message) => message.ack()))).toEqual(
    bodies.map(() => true),
  );
});

test("later requests and responses never overwrite queued requests or received messages", async () => {
  await client.createQueue("q");
  const queue = client.queue("q");
  const bodyOf = (id: unknown) => Buffer.alloc(300_000, `${String(id)},`);
  const received = [];
  for (const round of ["a", "b", "c"]) {
    const ids = [1, 2, 3].map((number) => round + number);
    await Promise.all(ids.map((id) => queue.sendBatch([{ body: bodyOf(id), attributes: { id } }])));
    received.push(...(await queue.receive({ maxMessages: 10, waitMs: 0 })));
  }
  const intact = received.filter(({ body, attributes }) => bodyOf(attributes["id"]).equals(body));
  expect(new Set(intact.map(({ attributes }) => attributes["id"])).size).toBe(9);
});

test("frames of one event-loop iteration are sent in one write", async () => {
  await client.createQueue("q");
  const { port } = server.address() as AddressInfo;
  const writes = vi.spyOn(Socket.prototype, "_writev");
  const sends = ["q", "none", "neither"].map((name) => client.queue(name).send("a"));
  await Promise.allSettled(sends);
  const ofClient = writes.mock.contexts.filter(
    (socket) => socket instanceof Socket && socket.remotePort === port,
  );
  writes.mockRestore();
  expect(ofClient.length).toBe(1);
});

test("a broken connection is reopened and its call completes", async () => {
  await client.createQueue("q");
  const queue = client.queue("q");
  const receiving = queue.receive({ waitMs: 20_000 });
  await expect.poll(() => sockets.size).toBe(1);
  for (const socket of sockets) socket.terminate();
  await queue.send("after the break");
  expect((await receiving)[0]?.text).toBe("after the break");
});

test("a worker processes 2,000 messages over a real socket", async () => {
  await client.createQueue("q");
  const queue = client.queue("q");
  await queue.sendBatch(Array.from({ length: 2_000 }, (_, i) => `${i}`));
  const seen = new Set<string>();
  await new Promise<void>((resolve) => {
    queue.work(
      (message) => {
        seen.add(message.text);
        if (seen.size === 2_000) resolve();
      },
      { concurrency: 500 },
    );
  });
  await client.close();
  expect(seen.size).toBe(2_000);
});

test("a worker notices that its leases expired while the machine was suspended", async () => {
  await client.createQueue("q");
  const queue = client.queue("q");
  await queue.sendBatch(["runs", "also runs"]);
  const started: string[] = [];
  const worker = queue.work(
    (message, { signal }) => {
      started.push(`${message.text} ${message.attempt}`);
      return new Promise((resolve) => signal.addEventListener("abort", () => resolve()));
    },
    {
      concurrency: 2,
      visibilityTimeoutMs: 600_000,
      stopTimeoutMs: 0,
      onError: () => {},
    },
  );
  await expect.poll(() => started).toEqual(["runs 1", "also runs 1"]);
  await expect.poll(async () => (await client.describeQueue("q")).inFlight).toBe(2);
  const [now, uptime] = [Date.now, os.uptime];
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(Date, "now").mockImplementation(() => now() + 3_600_000);
  vi.spyOn(os, "uptime").mockImplementation(() => uptime() + 3_600);
  await expect.poll(() => worker.stats().lost).toBe(2);
});

test("the error for a closed port names the address and the reason", async () => {
  const unreachable = createClient({ endpoints: ["http://127.0.0.1:1"] });
  await expect(unreachable.clusterStatus({ timeoutMs: 200 })).rejects.toMatchObject({
    code: "UNAVAILABLE",
    message: expect.stringMatching(/127\.0\.0\.1:1.*ECONNREFUSED/),
  });
  await unreachable.close();
});

test("a timer with an infinite delay does not fire immediately", () => {
  vi.useFakeTimers();
  try {
    const ended = vi.fn();
    const cancel = webSocketTransport.timers.schedule(Number.POSITIVE_INFINITY, ended);
    vi.advanceTimersByTime(3_600_000);
    expect(ended).not.toHaveBeenCalled();
    cancel();
  } finally {
    vi.useRealTimers();
  }
});
