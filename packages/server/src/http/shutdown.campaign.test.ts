/** Tests that stalled clients do not delay the listener's shutdown. */
import net from "node:net";
import { expect, test } from "vitest";
import { listenerDefaults } from "../../test/default-deps.ts";
import { createListener } from "./listener.ts";

const REQUEST = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
const HTTP2_PREFACE = Buffer.concat([
  Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  // An empty SETTINGS frame (RFC 9113, section 6.5).
  Buffer.from("000000040000000000", "hex"),
]);

test.each([
  ["sends incomplete request headers", `${REQUEST}GET / HTTP/1.1\r\nHo`],
  ["never closes its side of an HTTP/2 connection", HTTP2_PREFACE],
])(
  "a client that %s does not block shutdown",
  async (_title, bytes) => {
    const handler = { handle: async () => ({ status: 200, headers: {}, body: "ok" }) };
    const listener = createListener(
      { ...listenerDefaults(), host: "127.0.0.1", port: 0 },
      { requests: [{ kind: "plain", matches: () => true, handler }], upgrades: [] },
    );
    const { port } = await listener.listen();
    const client = net.connect({ host: "127.0.0.1", port, allowHalfOpen: true });
    client.on("error", () => undefined);
    client.write(bytes);
    // Once data comes back, the server has read everything.
    await new Promise((resolve) => client.once("data", resolve));
    await listener.stop(60_000);
    while (listener.connections > 0) await new Promise((resolve) => setImmediate(resolve));
    expect(client.writable).toBe(true);
    client.destroy();
  },
  20_000,
);
