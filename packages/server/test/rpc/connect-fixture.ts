/** A single-node in-memory cluster behind the Connect handler, with a typed client and a raw JSON client. */
import { type Client, createClient } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-node";
import { QueueService } from "@kqueuey/contract";
import type { Broker } from "../../src/broker/broker.ts";
import { MemoryCluster } from "../../src/testing/memory-cluster.ts";
import type { MemoryNode } from "../../src/testing/memory-node.ts";
import { type RpcServer, type RpcServerOptions, startRpcServer } from "./rpc-server.ts";

interface ConnectFixture extends AsyncDisposable {
  readonly broker: Broker;
  readonly node: MemoryNode;
  /** The cluster, through which the test advances time. */
  readonly clock: MemoryCluster;
  readonly server: RpcServer;
  readonly queues: Client<typeof QueueService>;
  /** Posts `body` to a method of the queue service: a string as it is, anything else as JSON. */
  post(method: string, body: unknown, headers?: Record<string, string>): Promise<Response>;
}

/** Starts the server. Dispose of it with `await using`. */
export async function startConnectFixture(options: RpcServerOptions = {}): Promise<ConnectFixture> {
  const clock = new MemoryCluster();
  const { broker, node } = clock;
  const server = await startRpcServer(broker, options);
  const transport = createConnectTransport({ baseUrl: server.url, httpVersion: "1.1" });
  const queues = createClient(QueueService, transport);
  const post = (method: string, body: unknown, headers: Record<string, string> = {}) =>
    fetch(`${server.url}/kqueuey.v1.QueueService/${method}`, {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: typeof body === "string" ? body : JSON.stringify(body),
    });
  return {
    broker,
    node,
    clock,
    queues,
    post,
    server,
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}
