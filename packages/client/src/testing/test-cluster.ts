/**
 * `createTestCluster`: an in-process cluster whose nodes, leader and individual requests are scripted by the test.
 *
 * The queues are those of the production engine. The nodes are proxies in front of that one engine, so a test can
 * create any state of the cluster instantly, without waiting for an election.
 */
import { create } from "@bufbuild/protobuf";
import { KQueueyError, type StatusResponse, StatusResponseSchema } from "@kqueuey/contract";
import type { Transport } from "../api/transport.ts";
import { streamUrl } from "../connections/endpoint.ts";
import { webSocketTransport } from "../connections/websocket-transport.ts";
import { checkedLater, type RulesOf } from "../validation/arguments.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";
import { ManualTime } from "./manual-time.ts";
import { deterministicRandom, failedSocket } from "./memory-transport.ts";
import { ScriptedNode } from "./scripted-node.ts";
import { SharedEngine } from "./shared-engine.ts";
import type { TestNode, TestRequest, Verdict } from "./test-node.ts";

/** Options of {@link createTestCluster}. */
export interface TestClusterOptions {
  /** The number of nodes, from 1 to 9. Default: 1. */
  readonly nodes?: number;
  /** `"real"` (the default) uses the host's clock. `"manual"` uses a virtual clock that only the test advances. */
  readonly time?: "real" | "manual";
  /** Decides what happens to each request. By default every request is executed normally. */
  readonly intercept?: (request: TestRequest) => Verdict;
}

/** An in-process cluster with scripted nodes, from {@link createTestCluster}. */
export interface TestCluster {
  /** The endpoints to pass to `createClient({ endpoints, transport })`. */
  readonly endpoints: readonly string[];
  /** The transport to pass to `createClient({ endpoints, transport })`. */
  readonly transport: Transport;
  /** The nodes in the order of their ids. */
  readonly nodes: readonly TestNode[];
  /** Makes a node the leader immediately. With `undefined` there is no leader, and calls fail with `UNAVAILABLE`. */
  elect(nodeId: number | undefined): void;
  /** Advances the clock by `ms` and runs everything that becomes due. Requires manual time. */
  advance(ms: number): Promise<void>;
  /** Runs all work that does not require time to pass. Requires manual time. */
  settle(): Promise<void>;
  /** Advances the clock by `ms` without firing timers, as if this process had stalled. Requires manual time. */
  jump(ms: number): void;
}

/**
 * Creates an in-process cluster in which the test decides which node leads, which nodes are down, and what happens to
 * each request. Queues behave as in production, because they run on the real engine. Node 1 leads initially.
 *
 * ```ts
 * import { createClient } from "@kqueuey/client";
 * import { createTestCluster } from "@kqueuey/client/testing";
 *
 * const cluster = createTestCluster({ time: "manual" });
 * const client = createClient({ endpoints: cluster.endpoints, transport: cluster.transport });
 * await client.createQueue("orders");
 * await client.queue("orders").send("hello");
 * await cluster.advance(1_000);
 * ```
 */
export function createTestCluster(options: TestClusterOptions = {}): TestCluster {
  rejectUnknownOptions("createTestCluster", options, OPTIONS);
  return new ScriptedCluster(options);
}

const OPTIONS: RulesOf<TestClusterOptions> = {
  nodes: checkedLater,
  time: checkedLater,
  intercept: checkedLater,
};
const CLUSTER_ID = "test-cluster";
const NODES_MAX = 9;

class ScriptedCluster implements TestCluster {
  readonly endpoints: readonly string[];
  readonly transport: Transport;
  readonly nodes: readonly TestNode[];
  readonly #time: ManualTime | undefined;
  readonly #engine: SharedEngine;
  #leader: number | undefined = 1;
  #term = 1;

  constructor(options: TestClusterOptions) {
    const { nodes = 1, time = "real", intercept = () => "answer" as const } = options;
    if (!(Number.isSafeInteger(nodes) && nodes >= 1 && nodes <= NODES_MAX)) {
      throw new KQueueyError("INVALID_ARGUMENT", `nodes is ${nodes}; it must be 1 to ${NODES_MAX}`);
    }
    this.#time = time === "manual" ? new ManualTime() : undefined;
    const timers = this.#time ?? webSocketTransport.timers;
    this.#engine = new SharedEngine(timers);
    this.endpoints = Array.from({ length: nodes }, (_, i) => `http://node-${i + 1}.test:9324`);
    this.nodes = this.endpoints.map(
      (url, i) =>
        new ScriptedNode({
          engine: this.#engine,
          timers,
          isRealTime: this.#time === undefined,
          clusterId: CLUSTER_ID,
          nodeId: i + 1,
          url,
          leaderUrl: () => this.nodes.find((node) => node.id === this.#leader)?.url,
          intercept,
          rewriteStatus: (status) => this.#rewriteStatus(status),
        }),
    );
    this.transport = {
      timers,
      random: deterministicRandom(),
      connect: (url, events) => {
        const node = this.nodes.find((other) => streamUrl(other.url) === url);
        return node === undefined ? failedSocket(events, "no such host") : node.connect(events);
      },
    };
  }

  elect(nodeId: number | undefined): void {
    this.#leader = nodeId;
    if (nodeId !== undefined) this.#term += 1;
  }

  advance(ms: number): Promise<void> {
    return this.#advanceInSteps(this.#manualTime(), ms);
  }

  settle(): Promise<void> {
    return this.#manualTime().settle();
  }

  jump(ms: number): void {
    this.#manualTime().jump(ms);
  }

  /** Advances the clients' clock in steps, and lets the engine catch up after each. */
  async #advanceInSteps(time: ManualTime, ms: number): Promise<void> {
    const untilMs = time.nowMs() + ms;
    const stepMs = this.#engine.stepFor(ms);
    do {
      await time.advance(Math.min(stepMs, untilMs - time.nowMs()));
      this.#engine.catchUp();
    } while (time.nowMs() < untilMs);
    await time.advance(0);
  }

  #manualTime(): ManualTime {
    if (this.#time !== undefined) return this.#time;
    const text = 'this cluster uses the real clock; create it with time: "manual" to control time';
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }

  #rewriteStatus({ pausedQueues, nodes: [engineNode] }: StatusResponse): StatusResponse {
    return create(StatusResponseSchema, {
      clusterId: CLUSTER_ID,
      leader: this.#leader,
      term: BigInt(this.#term),
      pausedQueues,
      nodes: this.nodes.map((node) => ({
        id: node.id,
        role: node.id === this.#leader ? "leader" : "follower",
        clientUrl: node.url,
        peerAddress: `node-${node.id}.test:9325`,
        appliedIndex: engineNode?.appliedIndex ?? 0n,
        healthy: node.healthy,
      })),
    });
  }
}
