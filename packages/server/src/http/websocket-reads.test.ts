/** Tests direct reads of WebSocket frames over loopback sockets. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import type { Socket } from "node:net";
import { must } from "@kqueuey/base";
import { FRAME_BYTES_MAX } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { RESERVED_BYTES_MAX, WebSocketReads } from "./websocket-reads.ts";

/** Starts a server that echoes each message. */
async function start() {
  const reads = new WebSocketReads();
  const counted = { bytes: 0 };
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  server.on("connection", (webSocket, { socket }) => {
    reads.attach(socket, (bytes) => {
      counted.bytes += bytes;
    });
    webSocket.on("message", (data) => webSocket.send(data));
  });
  onTestFinished(() => server.close());
  await once(server, "listening");
  const address = server.address();
  const connect = async () => {
    const client = new WebSocket(`ws://127.0.0.1:${typeof address === "object" && address?.port}`);
    let socket: Socket | undefined;
    client.on("upgrade", (response) => {
      socket = response.socket;
    });
    await once(client, "open");
    onTestFinished(() => client.terminate());
    return { client, socket: must(socket, "an upgraded socket") };
  };
  return { reads, counted, server, connect };
}

async function expectEcho(client: WebSocket): Promise<void> {
  const bytes = randomBytes(300_000);
  client.send(bytes.subarray(0, 100_000), { fin: false });
  client.ping();
  client.send(bytes.subarray(100_000));
  const [echo] = await once(client, "message");
  expect(bytes.equals(echo)).toBe(true);
}

test("a paused connection reads nothing until it is resumed", async () => {
  const { server, connect } = await start();
  const [paused, other] = [await connect(), await connect()];
  const [accepted] = server.clients;
  let messages = 0;
  accepted?.once("message", () => accepted.pause()).on("message", () => messages++);
  await expectEcho(paused.client);
  const echoed = expectEcho(paused.client);
  await expectEcho(other.client);
  await expectEcho(other.client);
  expect(messages).toBe(1);
  accepted?.resume();
  await echoed;
});

test("stalled frames reserve limited memory until they are closed, and block no other client", async () => {
  const { reads, counted, connect } = await start();
  const header = Buffer.alloc(14);
  header.writeUInt16BE(0x82ff);
  header.writeUInt32BE(FRAME_BYTES_MAX, 6);
  const length = RESERVED_BYTES_MAX / FRAME_BYTES_MAX + 1;
  const stalled = await Promise.all(Array.from({ length }, connect));
  for (const { socket } of stalled) socket.write(header);
  await expect.poll(() => counted.bytes).toBe(length * header.length);
  expect(reads.reservedBytes).toBe(RESERVED_BYTES_MAX);
  await expectEcho((await connect()).client);
  for (const { client } of stalled) client.terminate();
  await expect.poll(() => reads.reservedBytes).toBe(0);
});
