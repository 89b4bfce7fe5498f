/** Starts a node's real client port on an in-memory engine, for access control tests. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { monotonic, wallTime } from "@kqueuey/base";
import { PeerRelay } from "../../src/api/admin/peer-relay.ts";
import type { KeyAdmin } from "../../src/auth/keys/key-admin.ts";
import { NodeAccess } from "../../src/auth/node-access.ts";
import { loadAuthenticator } from "../../src/auth/sigv4/load-authenticator.ts";
import type { Broker } from "../../src/broker/broker.ts";
import { loadConfig } from "../../src/config/load.ts";
import type { ServerConfig } from "../../src/config/spec.ts";
import type { EdgeOptions } from "../../src/edge/node/edge-pool.ts";
import { nodeClock } from "../../src/host/clock.ts";
import { nodeHost } from "../../src/host/node-host.ts";
import { ClientPort } from "../../src/lifecycle/client-port.ts";
import { Members } from "../../src/members/members.ts";
import { CallLog } from "../../src/observe/call-log.ts";
import { Conditions } from "../../src/observe/conditions.ts";
import { NodeHistory } from "../../src/observe/findings/node-history.ts";
import { createLogger } from "../../src/observe/log.ts";
import { Histogram } from "../../src/observe/metrics/histogram.ts";
import { MemoryCluster } from "../../src/testing/memory-cluster.ts";
import { accessDefaults } from "../default-deps.ts";
import { addNodeWithoutReplicas } from "../without-replicas.ts";

export interface GuardedNode extends AsyncDisposable {
  readonly url: string;
  readonly keys: KeyAdmin;
  /** How far the wall clock of the node's access control is ahead of the real one. */
  readonly clock: { aheadMs: number };
  readonly cluster: MemoryCluster;
  /** The broker behind the guard. A spy on it sees the calls that have been authorized. */
  readonly broker: Broker;
  /** The node's log output, one JSON object per line. */
  readonly lines: readonly string[];
}

/** The node's place in its cluster: it is the only node, or it forwards every call on a queue to three other nodes. */
export const TOPOLOGIES = ["a single node", "a node without replicas"] as const;
/** The last one is a single node whose connections are served by edge processes, which need the built program. */
export type Topology = (typeof TOPOLOGIES)[number] | "a node with edges";

const CLI = new URL("../../../cli/", import.meta.url);

const STEP_MS = 20;
const CLOCK = { monotonicMs: () => nodeClock.monotonicMs(), wallMs: () => nodeClock.nowMs() };

/** Starts a node that requires an access key from every caller, unless `changes` overrides that. */
export async function startGuardedNode(
  changes: Partial<ServerConfig> = {},
  topology: Topology = "a single node",
): Promise<GuardedNode> {
  const flags = { clientListen: "127.0.0.1:0" };
  const loaded = loadConfig({ flags, env: {}, readFile: () => "" });
  const config: ServerConfig = { ...loaded.config, auth: "all", ...changes };
  const isSingle = topology !== "a node without replicas";
  const cluster = new MemoryCluster({ nodes: isSingle ? 1 : 3 });
  const { engine, settings } = isSingle ? cluster.node : await addNodeWithoutReplicas(cluster);
  // A follower learns of a commit with the leader's next heartbeat, and a change of a key or a pause waits for that.
  const ticker = isSingle ? undefined : setInterval(() => cluster.advance(STEP_MS), STEP_MS);
  const lines: string[] = [];
  const write = (line: string): number => lines.push(line);
  const logger = createLogger({ level: "info", format: "json", fields: {}, write });
  const conditions = new Conditions(logger, () => 0);
  const clock = { aheadMs: 0 };
  const access = new NodeAccess(config, {
    ...accessDefaults(),
    host: { ...nodeHost, wallMs: () => wallTime(nodeHost.wallMs() + clock.aheadMs) },
    loadAuthenticator,
    engine,
    settings,
    conditions,
    logger,
  });
  const members = new Members({
    clusterId: config.clusterId,
    engine,
    settings,
    security: access,
    ...CLOCK,
  });
  const edges = topology === "a node with edges" ? edgesOf(cluster) : undefined;
  const port = new ClientPort(config, {
    host: nodeHost,
    edges,
    engine,
    settings,
    members,
    conditions,
    access,
    callLog: new CallLog({ logger, all: false, monotonicMs: nodeHost.monotonicMs }),
    certificate: undefined,
    relay: new PeerRelay({ isAvailable: () => false, send: () => false, onFault: () => undefined }),
    logger,
    brokerOptions: { hasSimulatedTime: false },
    health: {
      conditions: () => [],
      unreadyReason: () => undefined,
      longestIteration: () => ({ wallMs: 0, cpuMs: 0 }),
      log: () => engine.log,
    },
    facts: {
      version: edges?.version ?? "test",
      history: new NodeHistory(engine, new Histogram(), nodeHost.monotonicMs()),
      syncTimes: new Histogram(),
      commitTimes: new Histogram(),
      isPeerUp: () => true,
      freeBytes: () => Promise.resolve(undefined),
    },
    clientUrl: () => "",
    leaderUrl: () => undefined,
    onAcceptError: () => undefined,
  });
  const url = `http://127.0.0.1:${await port.open()}`;
  // A node whose edges cannot start serves its connections itself, which would make a test of edges meaningless.
  if (edges !== undefined) await edgesStarted(lines, edges.count);
  const close = (): Promise<void> => port.close(0).finally(() => clearInterval(ticker));
  const broker = port.internalBroker;
  return { url, keys: access.keys, clock, cluster, broker, lines, [Symbol.asyncDispose]: close };
}

async function edgesStarted(lines: readonly string[], count: number): Promise<void> {
  while (lines.filter((line) => line.includes("edge.started")).length < count) {
    assert.doesNotMatch(lines.join(""), /edge\.failed/);
    await pause(STEP_MS);
  }
}

function edgesOf({ time }: MemoryCluster): EdgeOptions & { readonly version: string } {
  const { version } = JSON.parse(readFileSync(new URL("package.json", CLI), "utf8"));
  return {
    count: 2,
    nodeBytesMax: Number.MAX_SAFE_INTEGER,
    program: fileURLToPath(new URL("bundle/edge.js", CLI)),
    version: String(version),
    urlOfNode: () => undefined,
    monotonicMs: () => monotonic(time.nowMs),
  };
}
