/**
 * What the client APIs of one process call. A node and an edge each provide a backend. `ClientApis` serves it on
 * sockets, and tests and simulations serve it in memory.
 */

import type { AccessControl } from "../auth/access-control.ts";
import type { Broker } from "../broker/broker.ts";
import { createUuidSource } from "../broker/uuids.ts";
import type { ServerConfig } from "../config/spec.ts";
import type { Digests } from "../host/digest-port.ts";
import type { Host } from "../host/host-port.ts";
import type { PlainHandler } from "../http/exchange.ts";
import type { RequestCredentials } from "../http/guard.ts";
import { WriteBudget } from "../http/write-budget.ts";
import type { LogFields } from "../observe/log.ts";
import type { OnRefusal } from "../observe/recent-refusals.ts";
import { createAwsApi } from "./aws-api.ts";
import type { Caller } from "./rpc/caller.ts";
import type { StreamNode, StreamOptions } from "./rpc/stream/stream-context.ts";
import { SQS_LIMITS } from "./sqs/limits.ts";

type Identity = Omit<Caller, "signal">;

/** The broker and the access control of a process, and the facts that it reports to clients. */
export interface ApiBackend {
  readonly config: ServerConfig;
  readonly host: Host;
  /** A broker that authorizes and measures its calls. */
  readonly broker: Broker;
  readonly access: Pick<AccessControl, "auth" | "authenticate">;
  readonly digests: Digests;
  readonly node: Omit<StreamNode, "clusterId" | "nodeId">;
  /** Aborted when the node begins to stop. */
  readonly stopping: AbortSignal;
  /** Authenticates a caller of the native API, or fails with UNAUTHENTICATED. */
  readonly identify: (credentials: RequestCredentials) => Identity | Promise<Identity>;
  /** Returns the cluster's identity, if the node knows it. */
  readonly identity: () => string | undefined;
  /** Reports a call that a transport has refused. `broker` reports its own. An in-process node has none. */
  readonly onRefusal: OnRefusal | undefined;
  /** Logs an internal error. */
  readonly onFault: (event: string, fields: LogFields) => void;
}

/** Returns the options that the native API's stream and its HTTP calls have in common. */
export function nativeOptionsOf({
  config,
  host,
  node,
  onFault,
  onRefusal,
}: ApiBackend): Omit<StreamOptions, "limits" | "writeBudget"> {
  return {
    host,
    onRefusal,
    node: { clusterId: config.clusterId, nodeId: config.nodeId, ...node },
    onFault: (error, method, requestId) => onFault("rpc.fault", { requestId, method, error }),
  };
}

/** Returns the options of a stream that has the default limits and shares its write budget with no other transport. */
export function standaloneStreamOptionsOf(backend: ApiBackend): StreamOptions {
  return { ...nativeOptionsOf(backend), limits: {}, writeBudget: new WriteBudget(backend.host) };
}

/** Creates the handler of the AWS APIs, which checks signatures while authentication is on. */
export function awsApiOf({
  config,
  host,
  access,
  broker,
  digests,
  onFault,
}: ApiBackend): PlainHandler {
  return createAwsApi(
    {
      broker,
      digests,
      newRequestId: createUuidSource(host),
      get authenticate() {
        return access.authenticate;
      },
      onFault: (error, requestId) => onFault("sqs.fault", { requestId, error }),
    },
    {
      account: config.sqsAccount,
      region: config.sqsRegion,
      publicUrl: config.sqsUrl,
      createsQueuesOnUse: config.createQueuesOnUse,
      limits: SQS_LIMITS[config.limits],
    },
  );
}
