/** Tests when a node in optional-TLS mode falls back to plaintext. */
import { lookup } from "node:dns";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { nodeId } from "@kqueuey/base";
import { expect, onTestFinished, test, vi } from "vitest";
import { OptionalTlsSockets, TlsSockets } from "./peer-sockets.ts";

const HOST = "127.0.0.1";

/** Starts a peer that handles each connection with `accept`. Returns a dial function and a counter of TLS attempts. */
async function startDialling(
  accept: (socket: Socket) => void,
): Promise<{ readonly dial: () => Socket; readonly tlsAttempts: () => number }> {
  const server = createServer((socket) => {
    socket.on("error", () => socket.destroy());
    onTestFinished(() => void socket.destroy());
    accept(socket);
  });
  await new Promise<void>((done) => server.listen(0, HOST, done));
  onTestFinished(() => void server.close());
  const address = server.address();
  const port = typeof address === "object" && address !== null ? address.port : 0;
  const noSecrets = (): never => {
    throw new Error("this test needs no certificates");
  };
  const secure = new TlsSockets(noSecrets, () => undefined);
  const dialSpy = vi.spyOn(secure, "dial").mockImplementation(() => {
    const socket = connect({ host: HOST, port });
    socket.write("hello");
    return socket;
  });
  const sockets = new OptionalTlsSockets(secure);
  return {
    dial: () => {
      const socket = sockets.dial({ to: nodeId(2), host: HOST, port, lookup });
      socket.on("error", () => socket.destroy());
      onTestFinished(() => void socket.destroy());
      return socket;
    },
    tlsAttempts: () => dialSpy.mock.calls.length,
  };
}

test("a TLS attempt abandoned by the dialler does not cause a fallback to plaintext", async () => {
  const { dial, tlsAttempts } = await startDialling(() => undefined);
  const slower = dial();
  await once(slower, "connect");
  slower.destroy();
  await once(slower, "close");
  dial();
  expect(tlsAttempts()).toBe(2);
});

test("a peer that resets the TLS handshake is dialled in plaintext next", async () => {
  const { dial, tlsAttempts } = await startDialling((socket) => {
    socket.once("data", () => socket.resetAndDestroy());
  });
  await new Promise((closed) => dial().once("close", closed));
  dial();
  expect(tlsAttempts()).toBe(1);
});
