/** The doors of a cluster in memory: each node's stream and its SQS API, as clients of a real cluster find them. */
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

export interface MemoryDoorsOptions {
  readonly faults: FaultRates;
  readonly seed: number;
  /** Where clients reach a node, by its number. */
  clientUrl(node: number): string;
  /** Something went wrong, or is well again. */
  onEvent(what: string): void;
  /** A call begins. */
  onCall(): void;
  /** A handler failed in a way that it must not. */
  onFault(error: unknown): void;
}

/** What one process of a node has open. */
interface Doors {
  readonly streams: MemoryStreams;
  readonly sqs: MemorySqs;
  readonly calls: Calls;
}

/** Calls that a process has not answered. */
interface Calls {
  count: number;
}

export class MemoryDoors {
  readonly #cluster: MemoryCluster;
  readonly #options: MemoryDoorsOptions;
  readonly #faults: MemoryFaults;
  readonly #wire: MemoryWire;
  /** Of the nodes that are up, by their numbers. */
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

  /** Whether somebody waits for what only time brings, and not for a message: a leader, a late frame. */
  get needsTime(): boolean {
    if (this.#wire.late > 0 || !this.#isWhole) return true;
    let unanswered = 0;
    for (const { calls } of this.#doors.values()) unanswered += calls.count;
    for (const { waiting } of this.#cluster.nodes) unanswered -= waiting;
    return unanswered > 0;
  }

  /** A connection to the node's stream; undefined while its process is down. */
  connect(node: number, events: StreamEvents): StreamEnd | undefined {
    return this.#isStopped ? undefined : this.#doors.get(node)?.streams.connect(events);
  }

  /** An SQS request to one node after another. Rejects as a connection does that ends before the answer is there. */
  async request(request: PlainRequest): Promise<PlainResponse> {
    const up = [...this.#doors.values()];
    const doors = up[this.#requests++ % up.length];
    if (doors === undefined || this.#isStopped) throw networkError("ECONNREFUSED");
    return doors.sqs.request(request);
  }

  /** Answers polls with nothing, as nodes do that stop, and takes no more connections and requests. */
  stop(): void {
    this.#isStopped = true;
    for (const node of this.#cluster.nodes) node.endPolls();
    for (const { streams } of this.#doors.values()) streams.end("the test cluster was stopped");
  }

  /** Ends the node's process, and with it its connections. */
  crash(node: MemoryNode): void {
    const doors = this.#doors.get(node.id);
    if (doors === undefined) return;
    this.#options.onEvent(`node ${node.id} ${node.leads ? "leads and " : ""}dies`);
    this.#cluster.crash(node);
    this.#doors.delete(node.id);
    doors.streams.end("connection reset");
    doors.sqs.end();
  }

  /** Starts it again on what its disk holds. */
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

  /** The broker, its calls counted; with some of them the leader's process ends. */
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
    // One at a time: the others are a majority.
    if (downMs === undefined || leader === undefined || !this.#isWhole) return;
    // In the middle of the call.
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
