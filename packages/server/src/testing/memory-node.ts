/** One node of an in-memory cluster: the real engine and broker on an in-memory disk that survives crashes. */

import { createHash } from "node:crypto";
import { must, nodeId, type Prng } from "@kqueuey/base";
import type { KQueueyError } from "@kqueuey/contract";
import {
  type EnginePorts,
  METADATA_GROUP,
  type NodeConfig,
  NodeEngine,
  type NodeEvents,
} from "@kqueuey/replica";
import { MemoryDisk } from "@kqueuey/storage/testing";
import type { Broker } from "../broker/broker.ts";
import type { ClusterSettings } from "../broker/settings/cluster-settings.ts";
import { nodeCrc32 } from "../host/crc32.ts";
import type { Host } from "../host/host-port.ts";
import { brokerPorts } from "../lifecycle/engine-ports.ts";
import { type HostedNode, hostNode, serverConfig } from "./hosted-node.ts";

const MIB = 1_048_576;

/** The engine configuration for tests. Settings that are not listed have their production defaults. */
export function testEngineConfig(
  number: number,
  count: number,
  changes: Partial<NodeConfig> = {},
): NodeConfig {
  return {
    id: nodeId(number),
    clusterId: new Uint8Array(16),
    initialMembers: Array.from({ length: count }, (_, at) => nodeId(at + 1)),
    bootstrap: true,
    electsEarly: false,
    containsFaults: false,
    raft: {},
    limits: {
      waitingPollsMax: 20_000,
      proposedBytesMax: 64 * MIB,
      checkpointEveryBytes: 64 * MIB,
      slowSyncMs: 60_000,
      skipsIdleTime: true,
    },
    store: { cacheBytesMax: 16 * MIB },
    walSegmentBytes: 16 * MIB,
    walSyncMode: () => "fdatasync",
    // Longer than any jump in a test's time. A call is timed from the engine's last iteration before the jump, so it
    // would otherwise time out at once.
    requestTimeoutMs: 1_000_000_000,
    callsMax: 100_000,
    clientUrl: () => "",
    conditions: undefined,
    nodeInfo: () => "",
    ...changes,
  };
}

/** The SHA-256 digest of `bytes`. */
export function sha256(bytes: Uint8Array): Uint8Array {
  return createHash("sha256").update(bytes).digest();
}

/** What the cluster provides to a node. */
export interface MemoryNodeDeps {
  readonly config: NodeConfig;
  /** Defaults to an empty disk. */
  readonly disk?: MemoryDisk | undefined;
  readonly random: Prng;
  readonly events: Omit<NodeEvents, "applied">;
  readonly host: Host;
  readonly urlOfNode: (id: number) => string;
  wake(): void;
  /** Sends a frame from this node. */
  send: EnginePorts["net"]["send"];
}

interface NodeProcess {
  readonly engine: NodeEngine;
  readonly broker: Broker;
  readonly hosted: HostedNode;
}

/** A node that can crash and restart, and whose broker calls a test can replace or make fail. */
export class MemoryNode {
  readonly disk: MemoryDisk;
  readonly #deps: MemoryNodeDeps;
  #process: NodeProcess | undefined;
  #failure: KQueueyError | undefined;

  constructor(deps: MemoryNodeDeps) {
    this.#deps = deps;
    this.disk = deps.disk ?? new MemoryDisk();
    this.start();
  }

  /** Node ids start at 1. */
  get id(): number {
    return this.#deps.config.id;
  }

  get isUp(): boolean {
    return this.#process !== undefined;
  }

  get engine(): NodeEngine {
    return must(this.#process, "the node is running").engine;
  }

  get broker(): Broker {
    return must(this.#process, "the node is running").broker;
  }

  get settings(): ClusterSettings {
    return this.hosted.settings;
  }

  /** The parts of the running process above its engine. */
  get hosted(): HostedNode {
    return must(this.#process, "the node is running").hosted;
  }

  get host(): Host {
    return this.#deps.host;
  }

  get leads(): boolean {
    return this.#process?.engine.replica(METADATA_GROUP)?.isLeader === true;
  }

  /** The number of long polls at this node that wait only for a message, and not for an election or a timer. */
  get waiting(): number {
    if (this.#process === undefined) return 0;
    const { engine } = this.#process;
    const partitioned = engine.partitions.lacksWatch ? 0 : engine.partitions.waitingPolls;
    return [...engine.replicas()].reduce((sum, each) => sum + each.waitingPolls, partitioned);
  }

  /**
   * Makes every broker call reject with `error`, to simulate an election or a full disk. `undefined` restores normal
   * operation.
   */
  failWith(error: KQueueyError | undefined): void {
    this.#failure = error;
  }

  /** Ends every long poll with an empty response, as a stopping node does. */
  endPolls(): void {
    for (const replica of this.#process?.engine.replicas() ?? []) replica.endPolls();
    this.#process?.engine.partitions.endPolls();
  }

  /** Starts a new process on the existing disk. The caller must then open its engine. */
  start(changes: Partial<NodeConfig> = {}): void {
    const { host, random, events, urlOfNode } = this.#deps;
    const config = { ...this.#deps.config, ...changes };
    const server = serverConfig({ clusterId: "memory", nodeId: config.id });
    const engine: NodeEngine = new NodeEngine(
      config,
      {
        disk: this.disk,
        crc32: nodeCrc32,
        ...brokerPorts(host, server),
        digest: sha256,
        fragmentBytesMin: undefined,
        random,
        randomBytes: (bytes) => Uint8Array.from({ length: bytes }, () => random.nextU32() & 0xff),
        net: {
          // A crashed process must not send, even if something still refers to its engine.
          send: (...frame) => this.#process?.engine === engine && this.#deps.send(...frame),
        },
        wake: () => this.#deps.wake(),
      },
      { ...events, applied: (_group, _entry, machine) => hosted.settings.applied(machine) },
    );
    const hosted = hostNode({
      ...{ host, engine, urlOfNode, config: server },
      // This keeps the signing library out of the published client.
      loadAuthenticator: () => Promise.reject(new Error("an in-process node checks no signatures")),
      brokerOptions: { hasSimulatedTime: true, snsIdentity: undefined },
      onFault: (error) => events.fatal(String(error)),
    });
    this.#process = { engine, hosted, broker: this.#failable(hosted.backend.internalBroker) };
  }

  /** Crashes the process. What it had written remains on the disk. */
  crash(): void {
    this.#process = undefined;
    this.disk.crash();
  }

  #failable(broker: Broker): Broker {
    return new Proxy(broker, {
      get: (target, name): unknown => {
        const member: unknown = Reflect.get(target, name);
        if (typeof member !== "function") return member;
        return this.#failure === undefined
          ? member.bind(target)
          : () => Promise.reject(this.#failure);
      },
    });
  }
}
