/** The public types for the nodes of `createTestCluster` and the requests that they receive. */
import type { KQueueyError, MethodName } from "@kqueuey/contract";
import type { SocketEvents, StreamSocket } from "../api/transport.ts";

/** A request that a node of a {@link TestCluster} has received. */
export interface TestRequest {
  /** The node that received the request. */
  readonly nodeId: number;
  readonly method: MethodName;
  /** The queue name, or `""` if the request does not concern a queue. */
  readonly queue: string;
  /** The topic name, if the request concerns a topic. */
  readonly topic?: string;
  /** The id that makes retries idempotent, or `""` if the request has none. */
  readonly requestId: string;
}

/**
 * What a {@link TestCluster} does with a request.
 *
 * - `"answer"`: executes it and responds as usual.
 * - `"lose"`: executes it, but closes the connection instead of responding.
 * - `"ignore"`: neither executes it nor responds.
 * - An error: responds with that error without executing the request.
 */
export type Verdict = "answer" | "lose" | "ignore" | KQueueyError;

/** One node of a {@link TestCluster}. It holds no data, so a crash affects only its connections. */
export interface TestNode {
  /** The node id, counted from 1. */
  readonly id: number;
  /** The node's endpoint. */
  readonly url: string;
  /** Whether the node is neither crashed nor paused. */
  readonly healthy: boolean;
  /** The number of open client connections. */
  readonly connections: number;
  /** Closes the node's connections and refuses new ones, as if its process had crashed. */
  crash(): void;
  /** Accepts connections again after `crash`. */
  restart(): void;
  /** Stalls the node: its connections stay open, but it neither reads nor sends anything. */
  pause(): void;
  /** Continues after `pause`, starting with the frames that were held up in the meantime. */
  resume(): void;
  /** Announces to the connected clients that the node is about to shut down. */
  goAway(reason: string): void;
  /** Opens a client connection to this node. */
  connect(events: SocketEvents): StreamSocket;
}
