/** The control calls between a node and its edges. docs/internals/edges.md explains how they work together. */

import type { AdminRoute } from "@kqueuey/contract";
import type { QueueAttributes, QueueId } from "@kqueuey/queue";
import type { AwsServiceName } from "../auth/policy/policy-document.ts";
import type { SignatureErrorKind } from "../auth/sigv4/signature-error.ts";
import type { Broker, CallContext, SendResult } from "../broker/broker.ts";
import type { ControlOperation } from "../broker/operations.ts";
import type { TopicRoute, TopicVersion } from "../broker/publish/topic-source.ts";
import type { AuthMode, ServerConfig } from "../config/spec.ts";
import type { PlainRequest, PlainResponse } from "../http/exchange.ts";
import type { RequestCredentials } from "../http/guard.ts";
import type { Certificate } from "../http/listener.ts";
import type { ClusterDirectory } from "../members/cluster-directory.ts";
import type { CompletedCall } from "../observe/call-log.ts";
import type { LogFields } from "../observe/log.ts";
import type { OperationCounts } from "../observe/metrics/call-metrics.ts";
import type { Refusal } from "../observe/recent-refusals.ts";
import type { PlainError } from "./rpc.ts";

/** The file descriptor of the pipe in an edge process. */
export const PIPE_FD = 3;

/** What an edge knows about its node. It may be stale, so no call is ever allowed because of it. */
export interface NodeState {
  /** Increases whenever a queue, a setting or an access key may have changed, which empties the edge's caches. */
  readonly revision: number;
  readonly auth: AuthMode;
  /** Whether SQS requests must be authenticated, or the node does not know that yet. */
  readonly verifiesSignatures: boolean;
  readonly identity: string | undefined;
  readonly directory: ClusterDirectory;
  readonly featureLevel: number;
  readonly clientUrl: string;
  /** The client URL of the leader of each Raft group. */
  readonly leaderUrls: readonly (readonly [group: number, url: string | undefined])[];
}

/** The caller of a broker call. The node authorizes every call against its own current state. */
export interface RemoteCaller extends Pick<CallContext, "principal" | "from" | "isEncrypted"> {
  /**
   * The secret that the caller proved to know, or "" for an anonymous caller of the native API. It is undefined for an
   * SQS request whose signature was not verified, because its principal is then only a claim.
   */
  readonly secret: string | undefined;
}

/** A `CallContext` as plain data. Calls that share one context have the same `id`. */
export interface RemoteContext
  extends RemoteCaller,
    Pick<CallContext, "requestId" | "isFirstTry" | "isRetry"> {
  readonly id: number;
  readonly callId: string | undefined;
}

/** The arguments of a broker call that follow its context. */
export type BrokerArguments<K extends keyof Broker> =
  Parameters<Broker[K]> extends [CallContext, ...infer Rest] ? Rest : never;

/** The results of a send as plain data. */
export type PlainSendResults = readonly (
  | Extract<SendResult, { ok: true }>
  | { readonly ok: false; readonly error: PlainError }
)[];

/** An HTTP request as plain data. `connection` is the edge's number for the connection, if that is still open. */
export interface RemoteRequest
  extends Pick<PlainRequest, "method" | "path" | "query" | "body" | "origin" | "from"> {
  readonly headers: NonNullable<PlainRequest["headers"]>;
  readonly connection: number | undefined;
}

/** The credentials of a request as plain data. */
export interface RemoteCredentials extends Omit<RequestCredentials, "connection"> {
  readonly connection: number | undefined;
}

/** An access key that the node has authenticated. */
export interface VerifiedKey {
  readonly id: string;
  readonly secret: string;
  /** If true, the node must authenticate the key once on every connection, because it counts them. */
  readonly limitsConnections: boolean;
  /** The wall-clock time at which the secret expires, if it does. */
  readonly untilMs?: number | undefined;
  readonly revision: number;
}

/** The node's view of a queue. */
export interface QueueRecord {
  /** The catalogue entry, encoded as a `found` reply. */
  readonly entry: Uint8Array;
  readonly attributes: QueueAttributes | undefined;
  readonly clusterSecret: Uint8Array | undefined;
  readonly revision: number;
}

/** What an edge has done since its last report. */
export interface EdgeReport {
  readonly calls: readonly OperationCounts[];
  readonly cpuSeconds: number;
  readonly residentBytes: number;
}

/** A call that has no result. */
type Command<Input> = Call<Input, void>;
type Call<Input, Result> = [input: Input, result: Result];
type Response = Pick<PlainResponse, "status" | "headers" | "body">;

/** The calls that the node serves. */
export interface NodeCalls {
  /** Waits until the node has caught up with its cluster, and looks up a queue in its replica of group 0. */
  readonly lookUp: [name: string, record: QueueRecord];
  /** Serves `TopicSource.refresh`. */
  readonly lookUpTopic: [
    query: { readonly name: string; readonly known: TopicVersion | undefined },
    route: TopicRoute,
  ];
  /** Authenticates an SQS request. The key is undefined if no signature is required. */
  readonly authenticate: [
    call: {
      readonly service: AwsServiceName;
      readonly request: RemoteRequest;
      readonly isLeaseCall: boolean;
    },
    result:
      | { readonly key: VerifiedKey | undefined }
      | { readonly rejection: SignatureErrorKind; readonly message: string },
  ];
  /** Authenticates any other request. The key is undefined for an anonymous caller. */
  readonly identify: [credentials: RemoteCredentials, key: VerifiedKey | undefined];
  readonly broker: [
    call: {
      readonly name: ControlOperation;
      readonly context: RemoteContext;
      readonly args: unknown[];
    },
    result: unknown,
  ];
  readonly send: [
    call: { readonly context: RemoteContext; readonly args: BrokerArguments<"send"> },
    results: PlainSendResults,
  ];
  readonly sendPacked: [
    call: { readonly context: RemoteContext; readonly args: BrokerArguments<"sendPacked"> },
    result:
      | PlainSendResults
      | { readonly firstSequence: number; readonly count: number; readonly ids: Uint8Array },
  ];
  /** Serves a request for an administration or health endpoint, or for the console. */
  readonly http: [request: RemoteRequest, response: Response];
  readonly adminRoute: [
    call: { readonly route: AdminRoute; readonly request: RemoteRequest },
    response: Response,
  ];
  /** Serves `/backup` through `writeHead` and `write`. The result is the end of the body, or undefined to abort it. */
  readonly backup: [
    request: {
      readonly response: number;
      readonly url: string | undefined;
      readonly method: string | undefined;
      readonly credentials: RemoteCredentials;
    },
    end: string | Uint8Array | undefined,
  ];
  /** Does nothing. Its response shows that the node's event loop runs. */
  readonly probe: Command<undefined>;
  /** Reports that the edge has received the socket with this number, or that the socket has closed. */
  readonly socketReceived: Command<number>;
  readonly socketClosed: Command<number>;
  /** Reports that a connection whose number was part of a request has closed. */
  readonly connectionClosed: Command<number>;
  /** Serves `Authorizer.creditLeases`. */
  readonly creditLeases: Command<{ readonly principal: string; readonly leases: string[] }>;
  readonly logFault: Command<{ readonly event: string; readonly fields: LogFields }>;
  readonly logCall: Command<CompletedCall>;
  readonly recordRefusal: Command<Refusal>;
}

/** What an edge needs to start. */
export interface EdgeSetup {
  /** The program version. An edge of another version refuses to start. */
  readonly version: string;
  readonly config: ServerConfig;
  /** The number of the node's edges. */
  readonly count: number;
  readonly certificate: Certificate | undefined;
  readonly state: NodeState;
}

/** The calls that an edge serves. */
export interface EdgeCalls {
  readonly start: Command<EdgeSetup>;
  readonly update: Command<NodeState>;
  readonly renew: Command<Certificate>;
  /** Answers the engine request with this serial: the node did not authorize or admit its call. */
  readonly refuse: Command<{ readonly serial: number; readonly error: PlainError }>;
  /** Precedes a grant of dead letters with the catalogue entries of their source queues, each as a `found` reply. */
  readonly sourceQueues: Command<ReadonlyMap<QueueId, Uint8Array>>;
  readonly closeConnection: Command<number>;
  readonly writeHead: Command<{
    readonly response: number;
    readonly status: number;
    readonly headers: Readonly<Record<string, string | number>>;
  }>;
  /** Resolves when the bytes have been handed to the operating system. */
  readonly write: Command<{ readonly response: number; readonly bytes: Uint8Array }>;
  readonly report: [input: undefined, report: EdgeReport];
  readonly goAway: Command<undefined>;
  /** Drains the connections, and resolves when all are closed. A later call may shorten the grace period. */
  readonly close: [graceMs: number, report: EdgeReport];
}
