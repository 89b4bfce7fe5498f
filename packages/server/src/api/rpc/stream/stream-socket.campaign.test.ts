/** Tests which frames count as written when the server closes a connection whose client does not read. */
import { once } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { StreamSocket } from "./stream-socket.ts";

test("of the frames of an interrupted write, exactly those that can reach the client count as written", async () => {
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  onTestFinished(() => server.close());
  await once(server, "listening");
  const client = new WebSocket(`ws://127.0.0.1:${Object(server.address()).port}`);
  onTestFinished(() => client.terminate());
  const [[webSocket, request]] = await Promise.all([
    once(server, "connection"),
    once(client, "open"),
  ]);
  client.pause();
  const socket = new StreamSocket(webSocket, request.socket);
  const send = (bytes: number): Promise<boolean> =>
    new Promise((resolve) => socket.send(new Uint8Array(bytes), (error) => resolve(!error)));
  const outcomes = [send(100), send(64 * 1_048_576)];
  await vi.waitUntil(() => socket.pendingBytes > 0);
  outcomes.push(send(100));
  socket.terminate();
  client.resume();
  expect(await once(client, "message")).toMatchObject([{ length: 100 }, true]);
  expect(await Promise.all(outcomes)).toEqual([true, false, false]);
});
