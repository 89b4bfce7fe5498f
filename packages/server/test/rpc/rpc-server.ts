/** A test server that serves the native API for a broker on a free loopback port. */

import { monotonic } from "@kqueuey/base";
import { STREAM_PATH } from "@kqueuey/contract";
import { createConnectHandler, RPC_PATH_PREFIX } from "../../src/api/rpc/connect-handler.ts";
import type { StreamLimits, StreamNode } from "../../src/api/rpc/stream/stream-context.ts";
import { StreamEndpoint } from "../../src/api/rpc/stream/stream-endpoint.ts";
import type { Broker } from "../../src/broker/broker.ts";
import { nodeHost } from "../../src/host/node-host.ts";
import { createListener } from "../../src/http/listener.ts";
import { pathPrefix } from "../../src/http/router.ts";
import { WriteBudget } from "../../src/http/write-budget.ts";
import type { OnRefusal } from "../../src/observe/recent-refusals.ts";
import { connectDefaults, listenerDefaults } from "../default-deps.ts";

export interface RpcServer extends AsyncDisposable {
  readonly host: string;
  readonly port: number;
  readonly url: string;
  readonly stream: StreamEndpoint;
  /** The internal errors that the handlers reported. */
  readonly faults: unknown[];
  /** The messages of the refusals that the transports reported. */
  readonly refusals: string[];
  /** The leader URL that the stream reports to clients. */
  leaderUrl: string | undefined;
  /** The feature level that the stream reports to clients. */
  featureLevel: number;
}

export interface RpcServerOptions {
  readonly limits?: Partial<StreamLimits>;
  readonly bodyBytesInFlightMax?: number;
  readonly monotonicMs?: () => number;
  /** Replaces the server's fixed `leaderUrl`. */
  readonly leaderUrl?: StreamNode["leaderUrl"];
  readonly partitionsOf?: StreamNode["partitionsOf"];
}

/** Starts a server for `broker`. Dispose of it with `await using`. */
export async function startRpcServer(
  broker: Broker,
  options: RpcServerOptions = {},
): Promise<RpcServer> {
  const faults: unknown[] = [];
  const onFault = (error: unknown): void => {
    faults.push(error);
  };
  const refusals: string[] = [];
  const onRefusal: OnRefusal = ({ message }) => refusals.push(message);
  const node = {
    clusterId: "memory",
    nodeId: 1,
    clientUrl: () => server.url,
    leaderUrl: options.leaderUrl ?? (() => server.leaderUrl),
    partitionsOf: options.partitionsOf ?? (() => 0),
    featureLevel: () => server.featureLevel,
    directory: undefined,
    whenResponsive: undefined,
  };
  const { monotonicMs = nodeHost.monotonicMs } = options;
  const streamHost = { ...nodeHost, monotonicMs: () => monotonic(monotonicMs()) };
  const stream = new StreamEndpoint(broker, {
    limits: options.limits ?? {},
    writeBudget: new WriteBudget(streamHost),
    connectionLimit: undefined,
    host: streamHost,
    node,
    onFault,
    onRefusal,
  });
  const rpc = createConnectHandler(broker, {
    ...connectDefaults(),
    host: nodeHost,
    bodyBytesMax: 8 * 1_048_576,
    bodyBytesInFlightMax: options.bodyBytesInFlightMax ?? 64 * 1_048_576,
    onFault,
    onRefusal,
  });
  const listener = createListener(
    { ...listenerDefaults(), host: "127.0.0.1", port: 0 },
    {
      requests: [pathPrefix(RPC_PATH_PREFIX, rpc)],
      upgrades: [
        {
          path: STREAM_PATH,
          handle: (request, socket, head) => stream.upgrade(request, socket, head),
        },
      ],
    },
  );
  const { host, port } = await listener.listen();
  const server: RpcServer = {
    host,
    port,
    url: `http://${host}:${port}`,
    stream,
    faults,
    refusals,
    leaderUrl: undefined,
    featureLevel: 9,
    async [Symbol.asyncDispose]() {
      await stream.stop(0);
      await listener.stop(0);
    },
  };
  server.leaderUrl = server.url;
  return server;
}
