/**
 * Assembles the listener and the APIs of the client port from the configuration. The node's own process and its edge
 * processes both use it, so a request takes the same route wherever it is served.
 */

import { isLoopback } from "../config/parse.ts";
import type { ServerConfig } from "../config/spec.ts";
import type { ConnectionLimit } from "../http/connection-limit.ts";
import { CrossOriginPolicy } from "../http/cross-origin.ts";
import type { PlainHandler } from "../http/exchange.ts";
import { HTTP_LIMITS } from "../http/limits.ts";
import { type AdoptingListener, createListener, type ListenerOptions } from "../http/listener.ts";
import { type PlainRoute, pathPrefix, type Routes } from "../http/router.ts";
import { WriteBudget } from "../http/write-budget.ts";
import { type AdminRouteHandler, registerAdminService } from "./admin/admin-service.ts";
import { isConsoleRequest } from "./admin/console-handler.ts";
import { wrongClusterRoute } from "./admin/wrong-cluster-route.ts";
import { type ApiBackend, awsApiOf, nativeOptionsOf } from "./api-backend.ts";
import { withAwsRoutes } from "./aws-routes.ts";
import { budgetedBroker } from "./budgeted-broker.ts";
import {
  type ConnectOptions,
  createConnectHandler,
  RPC_PATH_PREFIX,
} from "./rpc/connect-handler.ts";
import { STREAM_LIMITS } from "./rpc/stream/stream-context.ts";
import { StreamEndpoint } from "./rpc/stream/stream-endpoint.ts";

/** What the routes need besides the backend. */
export interface RouteDeps extends Pick<ConnectOptions, "identify"> {
  readonly adminRoute: AdminRouteHandler;
}

/** How the listener accepts connections. */
export type AcceptOptions = Pick<
  ListenerOptions,
  "certificate" | "connectionLimit" | "onAcceptError"
>;

/** The reason that a stopping node gives its stream clients. */
export const GO_AWAY_REASON = "this node is stopping";

/** Limit on the total size of native API request bodies being read at once. */
const RPC_BODY_BYTES_MAX = 256 * 1_048_576;

/** Creates the parts of the client port that use sockets. */
export class ClientApis {
  readonly #config: ServerConfig;
  readonly #backend: ApiBackend;
  readonly #processes: number;
  readonly #writeBudget: WriteBudget;

  /** `processes` is the number of processes that share the node's memory limits for requests. */
  constructor(backend: ApiBackend, processes = 1) {
    this.#config = backend.config;
    this.#backend = { ...backend, broker: budgetedBroker(backend.broker, backend.onRefusal) };
    this.#writeBudget = new WriteBudget(backend.host);
    this.#processes = processes;
  }

  /** Creates the endpoint of the native API's WebSocket stream. */
  stream(connectionLimit: ConnectionLimit | undefined): StreamEndpoint {
    return new StreamEndpoint(this.#backend.broker, {
      ...nativeOptionsOf(this.#backend),
      writeBudget: this.#writeBudget,
      limits: { partialMessageBytesMax: this.#shareOf(STREAM_LIMITS.partialMessageBytesMax) },
      connectionLimit,
    });
  }

  /** Returns the routes of the native API, the AWS APIs and `others`, in the order in which they must be tried. */
  routes(deps: RouteDeps, others: Routes["requests"]): Routes["requests"] {
    const { adminRoute, identify } = deps;
    const { identity, stopping } = this.#backend;
    const rpc = createConnectHandler(this.#backend.broker, {
      ...nativeOptionsOf(this.#backend),
      writeBudget: this.#writeBudget,
      bodyBytesMax: this.#config.requestBodyBytesMax,
      bodyBytesInFlightMax: this.#shareOf(RPC_BODY_BYTES_MAX),
      stopping,
      registerMore: (router, run) => registerAdminService(router, run, adminRoute),
      identify,
    });
    return [
      wrongClusterRoute(identity),
      pathPrefix(RPC_PATH_PREFIX, rpc),
      ...withAwsRoutes(awsApiOf(this.#backend), others),
    ];
  }

  /** Creates the listener, which does not listen yet. */
  listener(routes: Routes, options: AcceptOptions): AdoptingListener {
    const { clientListen, requestBodyBytesMax: bodyBytesMax, trustedProxies } = this.#config;
    const bodyBytesInFlightMax = this.#shareOf(HTTP_LIMITS.bodyBytesInFlightMax);
    return createListener(
      {
        ...clientListen,
        trustedProxies,
        writeBudget: this.#writeBudget,
        crossOrigin: this.#crossOriginPolicy(),
        ...options,
        allowsPlaintext: this.#config.tlsOptional,
        limits: { bodyBytesMax, bodyBytesInFlightMax },
        onFailure: (error, head) => this.#backend.onFault("http.fault", { path: head.path, error }),
        onRefusal: this.#backend.onRefusal,
      },
      routes,
    );
  }

  /** Returns this process's share of a node-wide limit. A share always holds four requests of the maximum size. */
  #shareOf(bytesMax: number): number {
    const share = Math.floor(bytesMax / this.#processes);
    return Math.min(bytesMax, Math.max(share, 4 * this.#config.requestBodyBytesMax));
  }

  #crossOriginPolicy(): CrossOriginPolicy {
    const { allowedOrigins = [], clientListen, clientUrl, peers, sqsUrl } = this.#config;
    const urls = [clientUrl, sqsUrl, ...peers.map((peer) => peer.clientUrl)];
    return new CrossOriginPolicy({
      allowedOrigins,
      ownUrls: urls.filter((url) => url !== undefined),
      listensOnLoopback: isLoopback(clientListen.host),
      isOpen: () => this.#backend.access.auth !== "all",
    });
  }
}

/** Returns the route of the web console. */
export function consoleRoute(handler: PlainHandler): PlainRoute {
  return { kind: "plain", matches: isConsoleRequest, onGet: "static", handler };
}
