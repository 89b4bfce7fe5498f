/** What the stream connections of a node share: their limits, their calls and the facts that they report. */

import type { PartitionKey } from "@kqueuey/contract";
import {
  HANDSHAKE_TIMEOUT_MS,
  HEARTBEAT_INTERVAL_MS,
  type METHOD,
  REQUESTS_IN_FLIGHT_MAX,
  WireWriter,
} from "@kqueuey/contract";
import type { Broker } from "../../../broker/broker.ts";
import type { Host } from "../../../host/host-port.ts";
import { RequestScheduler } from "../../../http/request-scheduler.ts";
import type { WriteBudget } from "../../../http/write-budget.ts";
import type { ClusterDirectory } from "../../../members/cluster-directory.ts";
import type { OnRefusal } from "../../../observe/recent-refusals.ts";
import type { OnFault } from "../connect-services.ts";
import { createStreamCalls, type StreamCall } from "./stream-calls.ts";

/** The limits of the stream. They apply to each connection unless stated otherwise. */
export interface StreamLimits {
  /** The maximum total size of the incomplete messages on all connections. Beyond it, connections are closed. */
  readonly partialMessageBytesMax: number;
  /** The maximum number of calls in flight. */
  readonly requestsInFlightMax: number;
  /** The maximum total size of the request frames in flight. Beyond it the socket is paused. */
  readonly requestBytesInFlightMax: number;
  /**
   * The maximum size of unread responses. Beyond it the socket is paused, and newly leased messages return to their
   * queue instead of being sent.
   */
  readonly sendBufferBytesMax: number;
  /** How long the send buffer may stay full before the client is disconnected. */
  readonly slowReaderTimeoutMs: number;
  /** How long a client may take to send its hello frame. */
  readonly handshakeTimeoutMs: number;
  /** A client that is idle for this long is pinged. It exceeds the longest poll, which an idle worker then repeats. */
  readonly pingAfterMs: number;
  /** A client that is idle for this long is disconnected. */
  readonly idleTimeoutMs: number;
  /** With more connections than this, idle clients are asked to spread their reconnections. */
  readonly unspreadConnectionsMax: number;
}

/** A connection gets a heartbeat after this many sweeps without another frame. */
export const SWEEPS_PER_HEARTBEAT = 3;

/** The interval at which the owner of a connection calls its `sweep`. */
export const SWEEP_INTERVAL_MS: number = HEARTBEAT_INTERVAL_MS / SWEEPS_PER_HEARTBEAT;

const REQUESTS_PER_ITERATION = 256;

/** The default limits, sized for a small machine. */
export const STREAM_LIMITS: StreamLimits = {
  partialMessageBytesMax: 256 * 1_048_576,
  requestsInFlightMax: REQUESTS_IN_FLIGHT_MAX,
  requestBytesInFlightMax: 16 * 1_048_576,
  sendBufferBytesMax: 16 * 1_048_576,
  slowReaderTimeoutMs: 30_000,
  handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS,
  pingAfterMs: 22_000,
  idleTimeoutMs: 40_000,
  unspreadConnectionsMax: 500,
};

/** The information about this node that the stream reports to clients. */
export interface StreamNode {
  readonly clusterId: string;
  readonly nodeId: number;
  /** This node's own client URL. */
  readonly clientUrl: () => string;
  /**
   * The client URL of the leader of the queue's Raft group, or of group 0 if there is no such queue. It may be this
   * node's. Undefined while the leader is unknown. `key` selects one partition of a partitioned queue.
   */
  readonly leaderUrl: (queue?: string, key?: PartitionKey) => string | undefined;
  /** The number of partitions that take the queue's new messages, or 0 if the queue is not partitioned. */
  readonly partitionsOf: (queue: string) => number;
  /** The cluster's feature level, as far as this node knows. */
  readonly featureLevel: () => number;
  /** The cluster's identity and members. It returns the same object for as long as they do not change. */
  readonly directory: (() => ClusterDirectory) | undefined;
  /** Calls `run` once the engine is known to respond. Only an edge has this, because its engine is another process. */
  readonly whenResponsive: ((run: () => void) => void) | undefined;
}

/** State shared by all stream connections of a node. */
export interface StreamContext {
  readonly node: StreamNode;
  readonly limits: StreamLimits;
  readonly calls: Readonly<Record<keyof typeof METHOD, StreamCall>>;
  /** Frames are encoded synchronously, so all connections can share one writer. */
  readonly writer: WireWriter;
  readonly scheduler: RequestScheduler;
  readonly writeBudget: WriteBudget;
  readonly host: Host;
  /** Returns the number of streams that this process serves. */
  readonly countConnections: () => number;
  readonly onFault: OnFault;
  /** Reports a call that exceeds a limit of its connection. */
  readonly onRefusal: OnRefusal | undefined;
}

/** What a `StreamContext` is made from, besides the broker. */
export interface StreamOptions
  extends Pick<StreamContext, "host" | "node" | "onFault" | "onRefusal"> {
  readonly limits: Partial<StreamLimits>;
  /** The budget that the process's transports share. */
  readonly writeBudget: WriteBudget;
}

/** Creates the context for the connections of one process. */
export function createStreamContext(
  broker: Broker,
  options: StreamOptions,
  countConnections: () => number,
): StreamContext {
  const { host, node, onFault, onRefusal, writeBudget } = options;
  const limits = { ...STREAM_LIMITS, ...options.limits };
  return {
    host,
    node,
    onFault,
    onRefusal,
    limits,
    writeBudget,
    countConnections,
    calls: createStreamCalls(broker),
    writer: new WireWriter(),
    scheduler: new RequestScheduler(host, REQUESTS_PER_ITERATION),
  };
}
