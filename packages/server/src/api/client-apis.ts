/**
 * Assembles the listener and the APIs of the client port from the configuration. The node's own process and its edge
 * processes both use it, so a request takes the same route wherever it is served.
 */
import { randomUUID } from "node:crypto";
import type { AccessControl } from "../auth/access-control.ts";
import type { Broker } from "../broker/broker.ts";
import { isLoopback } from "../config/parse.ts";
import type { ServerConfig } from "../config/spec.ts";
import type { Digests } from "../host/digest-port.ts";
import { CrossOriginPolicy } from "../http/cross-origin.ts";
import type { PlainHandler } from "../http/exchange.ts";
import { HTTP_LIMITS } from "../http/limits.ts";
import {
  type AdoptingListener,
  type Certificate,
  createListener,
  type ListenerOptions,
} from "../http/listener.ts";
import { type PlainRoute, pathPrefix, type Routes } from "../http/router.ts";
import type { LogFields } from "../observe/log.ts";
import { type AdminRouteHandler, registerAdminService } from "./admin/admin-service.ts";
import { isConsoleRequest } from "./admin/console-handler.ts";
import { wrongClusterRoute } from "./admin/wrong-cluster-route.ts";
import { createAwsApi } from "./aws-api.ts";
import { withAwsRoutes } from "./aws-routes.ts";
import {
  type ConnectOptions,
  createConnectHandler,
  RPC_PATH_PREFIX,
} from "./rpc/connect-handler.ts";
import type { OnFault } from "./rpc/connect-services.ts";
import type { StreamNode } from "./rpc/stream/stream-context.ts";
import { STREAM_LIMITS } from "./rpc/stream/stream-context.ts";
import { StreamEndpoint } from "./rpc/stream/stream-endpoint.ts";
import { SQS_LIMITS } from "./sqs/limits.ts";

/** Dependencies of `ClientApis`. */
export interface ClientApisDeps {
  /** A broker that authorizes its calls. */
  readonly broker: Broker;
  readonly access: Pick<AccessControl, "auth" | "authenticate">;
  readonly digests: Digests;
  /** The number of processes that share the node's memory limits for requests. The default is 1. */
  readonly processes?: number;
  /** Logs an internal error. */
  onFault(event: string, fields: LogFields): void;
}

/** What the routes need besides the broker. */
export interface RouteDeps extends Required<Pick<ConnectOptions, "identify" | "stopping">> {
  readonly adminRoute: AdminRouteHandler;
  /** Returns the cluster's identity, if the node knows it. */
  readonly identity: () => string | undefined;
}

/** How the listener accepts connections. */
export interface AcceptOptions
  extends Pick<ListenerOptions, "onConnectionRefused" | "onAcceptError"> {
  readonly certificate: Certificate | undefined;
  readonly connectionsMax: number;
}

/** The reason that a stopping node gives its stream clients. */
export const GO_AWAY_REASON = "this node is stopping";

/** Limit on the total size of native API request bodies being read at once. */
const RPC_BODY_BYTES_MAX = 256 * 1_048_576;

/** Creates the parts of the client port that do not depend on the engine. */
export class ClientApis {
  readonly #config: ServerConfig;
  readonly #deps: ClientApisDeps;

  constructor(config: ServerConfig, deps: ClientApisDeps) {
    this.#config = config;
    this.#deps = deps;
  }

  /** Creates the endpoint of the native API's WebSocket stream. */
  stream(node: Omit<StreamNode, "clusterId" | "nodeId">): StreamEndpoint {
    const { clusterId, nodeId } = this.#config;
    return new StreamEndpoint(this.#deps.broker, {
      node: { clusterId, nodeId, ...node },
      limits: { partialMessageBytesMax: this.#shareOf(STREAM_LIMITS.partialMessageBytesMax) },
      onFault: this.#onRpcFault,
    });
  }

  /** Returns the routes of the native API, the AWS APIs and `others`, in the order in which they must be tried. */
  routes(deps: RouteDeps, others: Routes["requests"]): Routes["requests"] {
    const { adminRoute, identify, identity, stopping } = deps;
    const rpc = createConnectHandler(this.#deps.broker, {
      bodyBytesMax: this.#config.requestBodyBytesMax,
      bodyBytesInFlightMax: this.#shareOf(RPC_BODY_BYTES_MAX),
      stopping,
      registerMore: (router, run) => registerAdminService(router, run, adminRoute),
      onFault: this.#onRpcFault,
      identify,
    });
    return [
      wrongClusterRoute(identity),
      pathPrefix(RPC_PATH_PREFIX, rpc),
      ...withAwsRoutes(this.#aws(), others),
    ];
  }

  /** Creates the listener, which does not listen yet. */
  listener(routes: Routes, options: AcceptOptions): AdoptingListener {
    const { clientListen, requestBodyBytesMax: bodyBytesMax, trustedProxies } = this.#config;
    const { certificate, connectionsMax, ...callbacks } = options;
    const bodyBytesInFlightMax = this.#shareOf(HTTP_LIMITS.bodyBytesInFlightMax);
    return createListener(
      {
        ...clientListen,
        trustedProxies,
        crossOrigin: this.#crossOriginPolicy(),
        ...(certificate === undefined ? {} : { certificate }),
        allowsPlaintext: this.#config.tlsOptional,
        limits: { connectionsMax, bodyBytesMax, bodyBytesInFlightMax },
        onFailure: (error, head) => this.#deps.onFault("http.fault", { path: head.path, error }),
        ...callbacks,
      },
      routes,
    );
  }

  readonly #onRpcFault: OnFault = (error, method, requestId) =>
    this.#deps.onFault("rpc.fault", { requestId, method, error });

  /** Returns this process's share of a node-wide limit. A share always holds four requests of the maximum size. */
  #shareOf(bytesMax: number): number {
    const share = Math.floor(bytesMax / (this.#deps.processes ?? 1));
    return Math.min(bytesMax, Math.max(share, 4 * this.#config.requestBodyBytesMax));
  }

  #crossOriginPolicy(): CrossOriginPolicy {
    const { allowedOrigins = [], clientListen, clientUrl, peers, sqsUrl } = this.#config;
    const urls = [clientUrl, sqsUrl, ...peers.map((peer) => peer.clientUrl)];
    return new CrossOriginPolicy({
      allowedOrigins,
      ownUrls: urls.filter((url) => url !== undefined),
      listensOnLoopback: isLoopback(clientListen.host),
      isOpen: () => this.#deps.access.auth !== "all",
    });
  }

  #aws(): PlainHandler {
    const { sqsAccount, sqsRegion, sqsUrl, limits, createQueuesOnUse } = this.#config;
    const { access, broker, digests } = this.#deps;
    return createAwsApi(
      {
        broker,
        digests,
        newRequestId: randomUUID,
        get authenticate() {
          return access.authenticate;
        },
        onFault: (error, requestId) => this.#deps.onFault("sqs.fault", { requestId, error }),
      },
      {
        account: sqsAccount,
        region: sqsRegion,
        publicUrl: sqsUrl,
        createsQueuesOnUse: createQueuesOnUse,
        limits: SQS_LIMITS[limits],
      },
    );
  }
}

/** Returns the route of the web console. */
export function consoleRoute(handler: PlainHandler): PlainRoute {
  return { kind: "plain", matches: isConsoleRequest, onGet: "static", handler };
}
