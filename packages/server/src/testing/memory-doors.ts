/** The client endpoints of an in-memory cluster: each node's stream and SQS API, with optional fault injection. */
import { randomUUID } from "node:crypto";
import { createSqsApi } from "../api/sqs/sqs-api.ts";
import type { Broker } from "../broker/broker.ts";
import { CATALOGUE } from "../broker/queue-directory.ts";
import { nodeDigests } from "../host/digests.ts";
import type { PlainRequest, PlainResponse } from "../http/exchange.ts";
import type { MemoryCluster } from "./memory-cluster.ts";
import { type FaultRates, MemoryFaults } from "./memory-faults.ts";
import type { MemoryNode } from "./memory-node.ts";
import { MemorySqs, networkError } from "./memory-sqs.ts";
import { MemoryStreams, type StreamEnd, type StreamEvents } from "./memory-stream.ts";
import { MemoryWire } from "./memory-wire.ts";

/** Options for `MemoryEndpoints`. */
export interface MemoryDoorsOptions {
  readonly faults: FaultRates;
  readonly seed: number;
  /** The client URL of the node with this number. */
  clientUrl(node: number): string;
  /** Called with a description of each injected fault and each recovery. */
  onEvent(what: string): void;
  /** Called when a broker call starts. */
  onCall(): void;
  /** Called when a handler fails with an internal error. */
  onFault(error: unknown): void;
}

/** The endpoints of one running node. */
interface Doors {
  readonly streams: MemoryStreams;
  readonly sqs: MemorySqs;
  readonly calls: Calls;
}

/** Counts a process's broker calls in flight. */
interface Calls {
  count: number;
}

/** Connects in-memory clients to the nodes of a `MemoryCluster`. */
export class MemoryDoors {
  readonly #cluster: MemoryCluster;
  readonly #options: MemoryDoorsOptions;
  readonly #faults: MemoryFaults;
  readonly #wire: MemoryWire;
  /** The endpoints of the running nodes, by node number. */
  readonly #doors = new Map<number, Doors>();
  #requests = 0;
  #isStopped = false;

  constructor(cluster: MemoryCluster, options: MemoryDoorsOptions) {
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
    if (this.#wire.late > 0 || !this.#isWhole) return true;
    let unanswered = 0;
    for (const { calls } of this.#doors.values()) unanswered += calls.count;
    for (const { waiting } of this.#cluster.nodes) unanswered -= waiting;
    return unanswered > 0;
  }

  /** Connects to a node's stream. Returns undefined while the node is down. */
  connect(node: number, events: StreamEvents): StreamEnd | undefined {
    return this.#isStopped ? undefined : this.#doors.get(node)?.streams.connect(events);
  }

  /**
   * Sends an SQS request to the nodes in round-robin order. Rejects with a network error if the connection ends before
   * the response arrives.
   */
  async request(request: PlainRequest): Promise<PlainResponse> {
    const up = [...this.#doors.values()];
    const doors = up[this.#requests++ % up.length];
    if (doors === undefined || this.#isStopped) throw networkError("ECONNREFUSED");
    return doors.sqs.request(request);
  }

  /** Ends long polls with empty responses, as a stopping node does, and rejects further connections and requests. */
  stop(): void {
    this.#isStopped = true;
    for (const node of this.#cluster.nodes) node.endPolls();
    for (const { streams } of this.#doors.values()) streams.end("the test cluster was stopped");
  }

  /** Crashes the node's process and resets its connections. */
  crash(node: MemoryNode): void {
    const doors = this.#doors.get(node.id);
    if (doors === undefined) return;
    this.#options.onEvent(`node ${node.id} ${node.leads ? "leads and " : ""}dies`);
    this.#cluster.crash(node);
    this.#doors.delete(node.id);
    doors.streams.end("connection reset");
    doors.sqs.end();
  }

  /** Restarts the node from the contents of its disk. */
  restart(node: MemoryNode): void {
    this.#options.onEvent(`node ${node.id} starts again`);
    this.#cluster.restart(node);
    this.#open(node);
  }

  #open(node: MemoryNode): void {
    const { clientUrl, onFault } = this.#options;
    const calls: Calls = { count: 0 };
    const broker = this.#counting(node.broker, calls);
    const ports = { broker, digests: nodeDigests, newRequestId: randomUUID, onFault };
    const streams = new MemoryStreams({
      wire: this.#wire,
      broker,
      node: {
        clusterId: "memory",
        nodeId: node.id,
        clientUrl: () => clientUrl(node.id),
        leaderUrl: () => {
          const leader = node.isUp ? (node.engine.replica(CATALOGUE)?.role.leader ?? 0) : 0;
          return leader === 0 ? undefined : clientUrl(leader);
        },
        featureLevel: () => node.engine.replica(CATALOGUE)?.machine.level ?? 1,
      },
      monotonicMs: () => this.#cluster.time.nowMs,
      onFault,
    });
    this.#doors.set(node.id, {
      streams,
      sqs: new MemorySqs(createSqsApi(ports), this.#wire),
      calls,
    });
  }

  /** Wraps a broker to count its calls, and to crash the leader during some of them. */
  #counting(broker: Broker, calls: Calls): Broker {
    return new Proxy(broker, {
      get: (target, name): unknown => {
        const member: unknown = Reflect.get(target, name);
        if (typeof member !== "function") return member;
        return async (...given: unknown[]): Promise<unknown> => {
          calls.count += 1;
          this.#options.onCall();
          this.#maybeEndLeader();
          try {
            return await Reflect.apply(member, target, given);
          } finally {
            calls.count -= 1;
          }
        };
      },
    });
  }

  #maybeEndLeader(): void {
    const downMs = this.#faults.leaderDownMs();
    const leader = this.#cluster.nodes.find((node) => node.leads);
    // Only one node is down at a time, so that the others keep a quorum.
    if (downMs === undefined || leader === undefined || !this.#isWhole) return;
    // Crash in the middle of the call.
    queueMicrotask(() => {
      if (!this.#isWhole) return;
      this.crash(leader);
      this.#cluster.time.after(downMs, () => this.restart(leader));
    });
  }

  get #isWhole(): boolean {
    return this.#doors.size === this.#cluster.nodes.length;
  }
}
