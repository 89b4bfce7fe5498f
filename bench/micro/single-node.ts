/**
 * A single-node engine that runs in this process, with its WAL in a temporary folder and no network listener.
 * Microbenchmarks use it to measure the cost of a call on a real disk. Tests run the same engine in memory.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { METADATA_GROUP, NodeEngine } from "@kqueuey/replica";
import type { Broker } from "../../packages/server/src/broker/broker.ts";
import { createEngineBroker } from "../../packages/server/src/broker/engine-broker.ts";
import { memorySettings } from "../../packages/server/src/broker/settings/cluster-settings.ts";
import { nodeClock } from "../../packages/server/src/host/clock.ts";
import { nodeCrc32 } from "../../packages/server/src/host/crc32.ts";
import { NodeDisk } from "../../packages/server/src/host/disk.ts";
import { nodeHost } from "../../packages/server/src/host/node-host.ts";
import { nodeRandom, randomBytes } from "../../packages/server/src/host/random.ts";
import { Driver } from "../../packages/server/src/lifecycle/driver.ts";
import { brokerPorts } from "../../packages/server/src/lifecycle/engine-ports.ts";
import { serverConfig } from "../../packages/server/src/testing/hosted-node.ts";
import { sha256, testEngineConfig } from "../../packages/server/src/testing/memory-node.ts";
import { brokerDefaults } from "../../packages/server/test/default-deps.ts";

/** A running single-node engine and the broker that calls it. */
export class SingleNode {
  readonly broker: Broker;
  readonly #folder = mkdtempSync(join(tmpdir(), "kqueuey-one-"));
  readonly #engine: NodeEngine;
  readonly #driver: Driver;
  #fatalError: unknown;

  private constructor() {
    const fail = (error: unknown): void => {
      this.#fatalError = error;
    };
    const ignore = (): void => undefined;
    this.#driver = new Driver(nodeClock, fail);
    const raft = { electionTimeoutMinMs: 50, electionTimeoutMaxMs: 100, heartbeatMs: 10 };
    this.#engine = new NodeEngine(
      testEngineConfig(1, 1, { raft }),
      {
        disk: new NodeDisk(this.#folder),
        crc32: nodeCrc32,
        digest: sha256,
        random: nodeRandom,
        ...brokerPorts(nodeHost, serverConfig()),
        fragmentBytesMin: undefined,
        randomBytes,
        net: { send: () => true },
        wake: this.#driver.wake,
      },
      {
        fatal: fail,
        openRejected: fail,
        log: ignore,
        roleChanged: ignore,
        members: ignore,
        served: ignore,
        checkpointing: ignore,
        applied: ignore,
      },
    );
    this.broker = createEngineBroker(this.#engine, {
      ...brokerDefaults(),
      clusterId: "one",
      crc32: nodeCrc32,
      host: nodeHost,
      settings: memorySettings(),
    });
  }

  /** Starts the node and resolves when it is the leader and can serve requests. */
  static async start(): Promise<SingleNode> {
    const node = new SingleNode();
    node.#driver.start(node.#engine);
    node.#engine.open(nodeClock.monotonicMs(), nodeClock.nowMs());
    while (node.#engine.replica(METADATA_GROUP)?.machine.secret === undefined) {
      if (node.#fatalError !== undefined)
        throw new Error("the engine failed to start", { cause: node.#fatalError });
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
    return node;
  }

  /** Stops the engine and deletes its data. */
  async stop(): Promise<void> {
    this.#engine.beginStop();
    await new Promise<void>((resolve) => this.#engine.stop(resolve));
    this.#driver.stop();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
