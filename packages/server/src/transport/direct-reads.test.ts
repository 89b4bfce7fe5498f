/** Tests direct reads on accepted sockets. They fail if a version of Node changes the fields that they rely on. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, Socket } from "node:net";
import * as tls from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { readDirectly } from "./direct-reads.ts";

const HOST = "127.0.0.1";
/** A pre-shared key gives a TLS connection without certificates. */
const KEY = randomBytes(32);

function connectSecurely(port: number): Socket {
  return tls.connect({
    host: HOST,
    port,
    pskCallback: () => ({ psk: KEY, identity: "test" }),
    checkServerIdentity: () => undefined,
  });
}

test.each(["TCP", "TLS"])(
  "a %s socket switches to direct reads in mid-stream without losing a byte",
  async (kind) => {
    const sent = randomBytes(500_000);
    const received = Buffer.alloc(sent.length + 1);
    const switches: boolean[] = [];
    let filled = 0;
    const target = {
      nextBuffer: () => received.subarray(filled, filled + 5_000),
      onRead: (count: number) => {
        filled += count;
      },
    };
    const accept = (socket: Socket): void => {
      socket.on("data", (chunk: Buffer) => {
        filled += chunk.copy(received, filled);
        switches.push(readDirectly(socket, target));
      });
    };
    const server =
      kind === "TCP" ? createServer(accept) : tls.createServer({ pskCallback: () => KEY }, accept);
    await once(server.listen(0, HOST), "listening");
    onTestFinished(() => void server.close());
    const address = server.address();
    const port = typeof address === "object" && address !== null ? address.port : 0;
    const client = kind === "TCP" ? connect(port, HOST) : connectSecurely(port);
    // The client closes only after the server has seen the end of the stream.
    await once(client.resume().end(sent), "close");
    expect(switches.at(-1)).toBe(true);
    expect(received.subarray(0, filled).equals(sent)).toBe(true);
  },
);

test("a socket without the expected fields is left as a stream", () => {
  const target = { nextBuffer: () => new Uint8Array(1), onRead: () => undefined };
  expect(readDirectly(new Socket(), target)).toBe(false);
});
