/** Tests rejected WebSocket upgrades from clients that keep their side of the connection open. */
import net from "node:net";
import { afterEach, expect, test } from "vitest";
import { listenerDefaults } from "../../test/default-deps.ts";
import { guardUpgrade } from "./guard.ts";
import { createListener, type Listener } from "./listener.ts";

const open: Listener[] = [];
afterEach(async () => {
  await Promise.all(open.splice(0).map((listener) => listener.stop(0)));
});

test.each([
  ["/nothing", "404 Not Found"],
  ["/guarded", "500 Internal Server Error"],
])(
  "a rejected upgrade of %s gets a response, and the server closes the connection",
  async (path, status) => {
    const guarded = guardUpgrade(
      "/guarded",
      () => {
        throw new Error("authentication failed");
      },
      () => undefined,
    );
    const options = { host: "127.0.0.1", port: 0 };
    const listener = createListener(
      { ...listenerDefaults(), ...options },
      { requests: [], upgrades: [guarded] },
    );
    open.push(listener);
    const { port } = await listener.listen();
    const client = net.connect({ ...options, port, allowHalfOpen: true });
    client.write(
      `GET ${path} HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n`,
    );
    let response = "";
    client.on("data", (chunk) => {
      response += String(chunk);
    });
    await new Promise((resolve) => client.once("end", resolve));
    expect(response).toContain(status);
    while (listener.connections > 0) await new Promise((resolve) => setImmediate(resolve));
    client.destroy();
  },
);
