/**
 * The client endpoints of an in-memory cluster, without sockets: each node's WebSocket stream protocol and SQS API,
 * with optional fault injection.
 */

import { storedTopicName } from "@kqueuey/queue";
import { type ApiBackend, awsApiOf, standaloneStreamOptionsOf } from "../api/api-backend.ts";
import { leaderOfQueue } from "../api/rpc/leader-hint.ts";
import { createStreamContext } from "../api/rpc/stream/stream-context.ts";
import type { Broker } from "../broker/broker.ts";
import type { PlainRequest, PlainResponse } from "../http/exchange.ts";
import type { MemoryCluster } from "./memory-cluster.ts";
import { type FaultRates, MemoryFaults } from "./memory-faults.ts";
import type { MemoryNode } from "./memory-node.ts";
import { MemorySqs, networkError } from "./memory-sqs.ts";
import { MemoryStreams, type StreamEnd, type StreamEvents } from "./memory-stream.ts";
import { MemoryWire } from "./memory-wire.ts";
import { observeCalls } from "./observe-calls.ts";

/** Options for `MemoryEndpoints`. */
export interface MemoryEndpointsOptions {
  readonly faults: FaultRates;
  readonly seed: number;
  /** Called with a description of each injected fault and each recovery. */
  onEvent(description: string): void;
  /** Called with the name of the operation when a broker call starts. */
  onCall(operation: string): void;
  /** Called when a handler fails with an internal error. */
  onFault(error: unknown): void;
}

/** The endpoints of one running node. */
interface NodeEndpoints {
  readonly streams: MemoryStreams;
  readonly sqs: MemorySqs;
  readonly calls: CallCounter;
}

/** Counts a process's broker calls in flight. */
interface CallCounter {
  count: number;
}

/** Connects in-memory clients to the nodes of a `MemoryCluster`. */
export class MemoryEndpoints {
  readonly #cluster: MemoryCluster;
  readonly #options: MemoryEndpointsOptions;
  readonly #faults: MemoryFaults;
  readonly #wire: MemoryWire;
  /** The endpoints of the running nodes, by node number. */
  readonly #endpoints = new Map<number, NodeEndpoints>();
  #requests = 0;
  #isStopped = false;

  constructor(cluster: MemoryCluster, options: MemoryEndpointsOptions) {
    this.#cluster = cluster;
    this.#options = options;
    this.#faults = new MemoryFaults(options.faults, options.seed);
    this.#wire = new MemoryWire(cluster.time, this.#faults, options.onEvent);
    for (const node of cluster.nodes) this.#open(node);
  }

  /**
   * Whether a call can make progress only if time advances, because it waits for an election or a delayed frame. A long
   * poll that waits for a message does not count.
   */
  get needsTime(): boolean {
    if (this.#wire.delayedFrames > 0 || !this.#areAllNodesUp) return true;
    let inFlight = this.callsInFlight;
    for (const { waiting } of this.#cluster.nodes) inFlight -= waiting;
    return inFlight > 0;
  }

  /** The number of calls that the running nodes are serving, including long polls. */
  get callsInFlight(): number {
    return [...this.#endpoints.values()].reduce((sum, { calls }) => sum + calls.count, 0);
  }

  /** Connects to a node's stream. Returns undefined while the node is down. */
  connect(node: number, events: StreamEvents): StreamEnd | undefined {
    return this.#isStopped ? undefined : this.#endpoints.get(node)?.streams.connect(events);
  }

  /**
   * Sends an SQS request to the nodes in round-robin order. Rejects with a network error if the connection ends before
   * the response arrives.
   */
  async request(request: PlainRequest): Promise<PlainResponse> {
    const up = [...this.#endpoints.values()];
    const endpoints = up[this.#requests++ % up.length];
    if (endpoints === undefined || this.#isStopped) throw networkError("ECONNREFUSED");
    return endpoints.sqs.request(request);
  }

  /** Ends long polls with empty responses, as a stopping node does, and rejects further connections and requests. */
  stop(): void {
    this.#isStopped = true;
    for (const node of this.#cluster.nodes) node.endPolls();
    for (const { streams } of this.#endpoints.values()) streams.end("the test cluster was stopped");
  }

  /** Crashes the node's process and resets its connections. */
  crash(node: MemoryNode): void {
    const endpoints = this.#endpoints.get(node.id);
    if (endpoints === undefined) return;
    const leads = [...node.engine.replicas()].some(({ isLeader }) => isLeader);
    this.#options.onEvent(`node ${node.id} ${leads ? "(the leader) " : ""}crashes`);
    this.#cluster.crash(node);
    this.#endpoints.delete(node.id);
    endpoints.streams.end("connection reset");
    endpoints.sqs.end();
  }

  /** Restarts the node from the contents of its disk. */
  restart(node: MemoryNode): void {
    this.#options.onEvent(`node ${node.id} restarts`);
    this.#cluster.restart(node);
    this.#open(node);
  }

  #open(node: MemoryNode): void {
    const { onFault } = this.#options;
    const calls: CallCounter = { count: 0 };
    const broker = this.#instrument(node.broker, calls);
    const { api } = node.hosted.backend;
    // The clients of an in-process cluster have no access keys, and know all its nodes from the start.
    const backend: ApiBackend = {
      ...api,
      broker,
      access: { auth: "off", authenticate: undefined },
      node: { ...api.node, directory: undefined },
      onFault: (_event, fields) => onFault(fields["error"]),
    };
    this.#endpoints.set(node.id, {
      streams: new MemoryStreams(
        this.#wire,
        createStreamContext(broker, standaloneStreamOptionsOf(backend), () => 0),
      ),
      sqs: new MemorySqs(awsApiOf(backend), this.#wire),
      calls,
    });
  }

  /** Wraps a broker to count its calls, and to crash the leader that executes some of them. */
  #instrument(broker: Broker, calls: CallCounter): Broker {
    return observeCalls(broker, (name, subject) => {
      calls.count += 1;
      this.#options.onCall(name);
      this.#maybeCrashLeader(name === "publish" ? storedTopicName(subject ?? "") : subject);
      return () => {
        calls.count -= 1;
      };
    });
  }

  /** May crash the leader of the queue's group, or that of group 0 if the call has no existing queue. */
  #maybeCrashLeader(queue: string | undefined): void {
    const downMs = this.#faults.leaderDownMs();
    // Only one node is down at a time, so that the others keep a quorum.
    if (downMs === undefined || !this.#areAllNodesUp) return;
    const leader = this.#cluster.nodes.find(
      ({ id, engine }) => leaderOfQueue(engine, queue) === id,
    );
    if (leader === undefined) return;
    // Crash in the middle of the call.
    queueMicrotask(() => {
      if (!this.#areAllNodesUp) return;
      this.crash(leader);
      this.#cluster.time.after(downMs, () => this.restart(leader));
    });
  }

  get #areAllNodesUp(): boolean {
    return this.#endpoints.size === this.#cluster.nodes.length;
  }
}
