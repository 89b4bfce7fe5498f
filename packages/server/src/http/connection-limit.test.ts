/** Tests the reserve for connections beyond the limit. */
import { once } from "node:events";
import { connect, Socket } from "node:net";
import type { Writable } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { listenerDefaults } from "../../test/default-deps.ts";
import { ConnectionLimit } from "./connection-limit.ts";
import { createListener } from "./listener.ts";
import { pathPrefix } from "./router.ts";

test("silent connections beyond the limit displace each other, and neither a health check nor a backup", async () => {
  const requests = [
    pathPrefix("/backup", (_, response) => {
      const body: Writable = response;
      body.write("first part");
    }),
    pathPrefix("/", (_, response) => void response.end()),
  ];
  const connectionLimit = new ConnectionLimit(1, 4, () => undefined);
  const options = { host: "127.0.0.1", port: 0, connectionLimit };
  const listener = createListener(
    { ...listenerDefaults(), ...options },
    { requests, upgrades: [] },
  );
  const { port } = await listener.listen();
  onTestFinished(() => listener.stop(0));
  const open = async (): Promise<Socket> => {
    const socket = connect(port, "127.0.0.1").on("error", () => undefined);
    await once(socket, "connect");
    return socket;
  };
  const [regular, backup] = [await open(), await open()];
  backup.write("GET /backup HTTP/1.1\r\nHost: a\r\n\r\n");
  await once(backup, "data");
  const silent = [await open(), await open(), await open()];
  const url = `http://127.0.0.1:${port}`;
  expect((await fetch(`${url}/healthz`)).headers.get("connection")).toBe("close");
  await expect.poll(() => silent.map(({ closed }) => closed)).toEqual([true, true, false]);
  expect([regular.closed, backup.closed]).toEqual([false, false]);

  const send = async () => (await fetch(`${url}/kqueuey.v1.QueueService/Send`)).status;
  expect(await send()).toBe(503);
  regular.destroy();
  for (const socket of silent) socket.destroy();
  await expect.poll(() => listener.connections).toBe(1);
  // The backup takes the free place before any newcomer.
  expect(await send()).toBe(503);
  backup.destroy();
  await expect.poll(send).toBe(200);
});

test("other admitted connections are displaced before a worker that holds leases", () => {
  const limit = new ConnectionLimit(0, 4, () => undefined);
  const sockets = [true, false, false].map((holdsLeases, open) => {
    const socket = Object.defineProperty(new Socket(), "remotePort", { value: open + 1 });
    limit.accept(socket, open);
    limit.admit(socket, holdsLeases);
    return socket;
  });
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([false, true, false]);
});
