/** Tests a listener that serves connections which another socket has accepted, as it does in an edge process. */
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { listenerDefaults } from "../../test/default-deps.ts";
import type { PlainHandler } from "./exchange.ts";
import type { HttpLimits } from "./limits.ts";
import { createListener, type Listener } from "./listener.ts";
import { exactPath } from "./router.ts";

async function connectTo(
  handle: PlainHandler["handle"],
  limits: Partial<HttpLimits> = {},
): Promise<{ readonly listener: Listener; readonly client: Socket }> {
  const routes = { requests: [exactPath("/", { handle })], upgrades: [] };
  const listener = createListener(
    { ...listenerDefaults(), host: "127.0.0.1", port: 0, limits },
    routes,
  );
  const server = createServer({ pauseOnConnect: true }, (socket) => listener.adopt(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => listener.stop(0).finally(() => server.close()));
  return { listener, client: connect(Object(server.address()).port, "127.0.0.1") };
}

test("an adopted connection is closed if its request headers stay incomplete", async () => {
  const unused = (): never => expect.unreachable();
  const { client } = await connectTo(unused, { headersTimeoutMs: 500 });
  client.write("GET / HTTP/1.1\r\n");
  expect(await text(client)).not.toContain("200 OK");
});

test("a stopping listener waits for the request in progress on an adopted connection", async () => {
  const events: string[] = [];
  let stopped: Promise<unknown> | undefined;
  const { client, listener } = await connectTo(async () => {
    stopped = listener.stop(60_000).then(() => events.push("stopped"));
    await new Promise((resolve) => setTimeout(resolve, 120));
    events.push("handled");
    return { status: 200, headers: {}, body: "done" };
  });
  client.write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
  expect(await text(client)).toMatch(/Connection: close.*done$/s);
  await stopped;
  expect(events).toEqual(["handled", "stopped"]);
});
