/** Tests Connect calls whose clients do not read the response. */

import { connect } from "node:net";
import { expect, test } from "vitest";
import { connectDefaults, listenerDefaults } from "../../../test/default-deps.ts";
import { until } from "../../../test/until.ts";
import { nodeHost } from "../../host/node-host.ts";
import { createListener } from "../../http/listener.ts";
import { pathPrefix } from "../../http/router.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { createConnectHandler, RPC_PATH_PREFIX } from "./connect-handler.ts";

const CONTEXT = { principal: "native", signal: new AbortController().signal };
const MESSAGES = 4;

test("a client that does not read its response is disconnected, and its messages become available again", async () => {
  const { broker } = new MemoryCluster();
  await broker.createQueue(CONTEXT, "q", { attributes: {}, extra: {}, tags: {} });
  // Each byte takes six bytes in JSON, so the response exceeds the operating system's socket buffers.
  const message = { body: new Uint8Array(1_000_000).fill(1), attributes: [] };
  for (let sent = 0; sent < MESSAGES; sent++) await broker.send(CONTEXT, "q", [message]);
  const handler = createConnectHandler(broker, {
    ...connectDefaults(),
    host: nodeHost,
    bodyBytesMax: 1_048_576,
    bodyBytesInFlightMax: 1_048_576,
    writeTimeoutMs: 100,
    onFault: () => undefined,
  });
  const routes = { requests: [pathPrefix(RPC_PATH_PREFIX, handler)], upgrades: [] };
  const listener = createListener({ ...listenerDefaults(), host: "127.0.0.1", port: 0 }, routes);
  const { port } = await listener.listen();
  const client = connect(port, "127.0.0.1").pause();
  client.on("error", () => undefined);
  const body = JSON.stringify({ queue: "q", maxMessages: MESSAGES });
  const line = `POST ${RPC_PATH_PREFIX}QueueService/Receive HTTP/1.1\r\nHost: a`;
  const type = `Content-Type: application/json\r\nContent-Length: ${body.length}`;
  client.write(`${line}\r\n${type}\r\n\r\n${body}`);
  await until(async () => (await broker.describeQueue(CONTEXT, "q")).inFlight === MESSAGES);
  await until(async () => listener.connections === 0);
  await until(async () => (await broker.describeQueue(CONTEXT, "q")).inFlight === 0);
  expect((await broker.describeQueue(CONTEXT, "q")).available).toBe(MESSAGES);
  client.destroy();
  await listener.stop(0);
});
