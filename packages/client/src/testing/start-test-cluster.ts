/**
 * `startTestCluster`: the production engine inside the test's process, with an in-memory network and disks and a
 * virtual clock.
 */

import { fileURLToPath } from "node:url";
import { isRecord, KQueueyError } from "@kqueuey/contract";
import { declareFile, MemoryCluster, MemoryEndpoints } from "@kqueuey/server/testing";
import type { ClientOptions, ClusterClient } from "../api/client-types.ts";
import type { Duration, InProcessCluster, SqsClientConfig } from "../api/test-cluster-types.ts";
import type { SocketEvents, StreamSocket, Transport } from "../api/transport.ts";
import { createClient } from "../client.ts";
import { streamUrl } from "../connections/endpoint.ts";
import { checkedLater, invalidValue, type RulesOf } from "../validation/arguments.ts";
import { checkNodeGlobals } from "../validation/node-globals.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";
import { ClusterTime } from "./cluster-time.ts";
import { durationMs } from "./duration.ts";
import { deterministicRandom, failedSocket, warnOfServerFault } from "./memory-transport.ts";
import { sqsConfig } from "./sqs-config.ts";

/** Options of {@link startTestCluster}. */
export interface StartTestClusterOptions {
  /**
   * The path or file URL of the YAML file that `kqueuey apply` reads. The cluster starts with its queues, schedules and
   * topics. If the file is invalid, the call rejects with `CONFIG_INVALID`. Default: the cluster starts empty.
   */
  readonly declare?: string | { readonly href: string };
  /** The number of nodes: 1, 3 or 5. Default: 1. */
  readonly nodes?: number;
  /** The initial time of the cluster's clock. Default: the host's current time. */
  readonly now?: Date;
  /** Injects random faults, which are reproducible from a seed. Default: no faults. */
  readonly faults?: TestFaults;
}

/** The rates of injected faults. Clients of a production cluster meet the same faults, but far less often. */
export interface TestFaults {
  /** A non-negative integer. The same seed and the same test produce the same faults. */
  readonly seed: number;
  /** One in this many responses is lost together with its connection. Default: 20. The value 0 disables the fault. */
  readonly lostResponses?: number;
  /**
   * One in this many requests and responses is delayed by up to 500 ms. Default: 10. The value 0 disables the fault.
   */
  readonly lateFrames?: number;
  /**
   * One in this many calls crashes the leader of the call's queue, which restarts within 3 seconds. Default: 50. The
   * value 0 disables the fault.
   */
  readonly deadLeaders?: number;
}

/**
 * Starts an {@link InProcessCluster}. It runs the code of a production node with an in-memory network and disks and a
 * virtual clock, and has a leader when the promise resolves.
 *
 * ```ts
 * import { startTestCluster } from "@kqueuey/client/testing";
 *
 * const kq = await startTestCluster({ nodes: 3 });
 * const client = kq.client();
 * await client.createQueue("orders");
 * await client.queue("orders").send("hello");
 * await client.queue("orders").receive({ visibilityTimeoutMs: 30_000 });
 * await kq.advance("31s"); // The lease expires.
 * await kq.killLeader();
 * const [again] = await client.queue("orders").receive();
 * console.log(again?.attempt); // 2
 * await kq.stop();
 * ```
 */
export async function startTestCluster(
  options: StartTestClusterOptions = {},
): Promise<InProcessCluster> {
  checkNodeGlobals();
  if (typeof options === "string")
    throw invalidValue(
      "the argument of startTestCluster",
      options,
      "an object, such as { declare: PATH }",
    );
  rejectUnknownOptions("startTestCluster", options, OPTIONS);
  const file = options.declare === undefined ? undefined : pathOf(options.declare);
  const cluster = new RunningCluster(options);
  if (file !== undefined) await cluster.declare(file);
  return cluster;
}

const OPTIONS: RulesOf<StartTestClusterOptions> = {
  declare: checkedLater,
  nodes: checkedLater,
  now: checkedLater,
  faults: checkedLater,
};
const FAULTS: RulesOf<TestFaults> = {
  seed: checkedLater,
  lostResponses: checkedLater,
  lateFrames: checkedLater,
  deadLeaders: checkedLater,
};
const NODES = [1, 3, 5];
/** How long a production node lets a call wait for a leader or for its response. */
const REQUEST_TIMEOUT_MS = 10_000;
const ELECTION_MS_MAX = 60_000;
/** Longer than a worker's default stop timeout. */
const STOP_MS_MAX = 60_000;
const HISTORY_MAX = 1_000;
const DAY_MS = 86_400_000;

class RunningCluster implements InProcessCluster {
  readonly endpoints: readonly string[];
  readonly transport: Transport;
  readonly sqs: SqsClientConfig;
  readonly history: string[] = [];
  readonly #cluster: MemoryCluster;
  readonly #memoryEndpoints: MemoryEndpoints;
  readonly #time: ClusterTime;
  readonly #clients = new Set<ClusterClient>();
  #stuck = 0;
  /** Whether the cluster has stopped. Later events of its nodes are ignored. */
  #isStopped = false;
  #stopping: Promise<void> | undefined;

  constructor({ nodes = 1, now = new Date(), faults }: StartTestClusterOptions) {
    const seed = faults?.seed ?? 0;
    const rates = faults === undefined ? NO_FAULTS : checkFaults(faults);
    if (!NODES.includes(nodes)) {
      throw new KQueueyError("INVALID_ARGUMENT", `nodes is ${nodes}; it must be 1, 3 or 5`);
    }
    this.endpoints = Array.from({ length: nodes }, (_, at) => clientUrl(at + 1));
    this.#cluster = new MemoryCluster({
      nodes,
      startMs: checkNow(now),
      clientUrl,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      seed: seed + 1,
    });
    this.#time = new ClusterTime(this.#cluster, {
      needsTime: () => this.#needsTime(),
      hasCalls: () => this.#memoryEndpoints.callsInFlight > 0,
    });
    this.#memoryEndpoints = new MemoryEndpoints(this.#cluster, {
      faults: rates,
      seed,
      onEvent: (what) => {
        this.#record(what);
        // A delayed request reaches its node only if time advances, and no call has started that yet.
        if (faults !== undefined) this.#time.onActivity();
      },
      onCall: () => this.#time.onActivity(),
      onFault: warnOfServerFault,
    });
    this.transport = {
      timers: this.#time,
      random: deterministicRandom(),
      connect: (url, events) => this.#connect(url, events),
      stuckCalls: (change) => {
        this.#stuck += change;
        this.#time.onActivity();
      },
    };
    this.sqs = sqsConfig(this.#memoryEndpoints, "http://kqueuey.test:9324", () =>
      this.#time.onActivity(),
    );
  }

  /** Creates what the file declares, without injecting faults. It stops the cluster if that fails. */
  async declare(file: string): Promise<void> {
    let isSettled = false;
    const declared = declareFile(this.#cluster, file).finally(() => {
      isSettled = true;
    });
    try {
      await Promise.all([declared, this.until(() => isSettled)]);
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  client(options: Omit<ClientOptions, "endpoints" | "transport"> = {}): ClusterClient {
    const { endpoints, transport } = this;
    const client = createClient({ ...options, endpoints, transport });
    this.#clients.add(client);
    return client;
  }

  now(): Date {
    return new Date(this.#cluster.nowMs());
  }

  async advance(time: Duration): Promise<void> {
    await this.#time.advance(durationMs("the time to advance", time));
  }

  async until(
    condition: () => boolean | Promise<boolean>,
    within: Duration = 3_600_000,
  ): Promise<void> {
    const withinMs = durationMs("the time to wait", within);
    if (await this.#time.until(condition, withinMs)) return;
    const text = `the condition is still false after ${withinMs} ms on the cluster's clock`;
    throw new KQueueyError("DEADLINE_EXCEEDED", text, { details: { timeoutMs: withinMs } });
  }

  async killLeader(): Promise<void> {
    const cluster = this.#cluster;
    // Queues have different leaders. One crash interrupts them all only if one node leads every group.
    await this.#elected(() => cluster.gatherLeadership(cluster.leader));
    const { leader } = cluster;
    this.#memoryEndpoints.crash(leader);
    if (cluster.nodes.length > 1) await this.#elected();
    this.#memoryEndpoints.restart(leader);
    await this.#elected();
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #stop(): Promise<void> {
    let isClosed = false;
    const closing = Promise.all([...this.#clients].map((client) => client.close()));
    const closed = closing.finally(() => {
      isClosed = true;
    });
    // Workers wait for their handlers, so time must advance while the clients close.
    if (await this.#time.until(() => isClosed, STOP_MS_MAX)) await closed;
    this.#isStopped = true;
    this.#memoryEndpoints.stop();
    this.#time.end();
  }

  /** Advances the clock until every group has a leader and `condition` holds. */
  async #elected(condition: () => boolean = () => true): Promise<void> {
    const isElected = (): boolean => this.#cluster.isServing && condition();
    if (await this.#time.until(isElected, ELECTION_MS_MAX)) return;
    throw new KQueueyError("INTERNAL", "the test cluster elected no leader within a minute");
  }

  #record(what: string): void {
    if (this.#isStopped) return;
    if (this.history.length === HISTORY_MAX) this.history.shift();
    this.history.push(`${this.now().toISOString()} ${what}`);
  }

  #needsTime(): boolean {
    return this.#stuck > 0 || (this.#memoryEndpoints.needsTime && !this.#isStopped);
  }

  #connect(url: string, events: SocketEvents): StreamSocket {
    const node = this.endpoints.findIndex((endpoint) => streamUrl(endpoint) === url) + 1;
    if (node === 0) return failedSocket(events, `${url} is not a node of the test cluster`);
    const reason =
      this.#stopping === undefined ? "connection refused" : "the test cluster was stopped";
    return this.#memoryEndpoints.connect(node, events) ?? failedSocket(events, reason);
  }
}

const NO_FAULTS = { lostResponses: 0, lateFrames: 0, deadLeaders: 0 };

function checkFaults(faults: TestFaults): typeof NO_FAULTS {
  rejectUnknownOptions("faults", faults, FAULTS);
  // JavaScript callers may omit the seed.
  const { seed }: Partial<TestFaults> = faults;
  const rates = { lostResponses: 20, lateFrames: 10, deadLeaders: 50, ...faults, seed };
  for (const [name, value] of Object.entries(rates)) {
    if (Number.isSafeInteger(value) && value >= 0 && value < 2 ** 31) continue;
    const text = `faults.${name} is ${String(value)}; it must be a non-negative integer`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  return rates;
}

function pathOf(file: unknown): string {
  const text = isRecord(file) ? file["href"] : file;
  if (typeof text !== "string")
    throw invalidValue("declare", file, "the path or file URL of a YAML file");
  return text.startsWith("file:") ? fileURLToPath(text) : text;
}

function clientUrl(node: number): string {
  return `http://node-${node}.kqueuey.test:9324`;
}

/**
 * Validates the start time. The cluster starts a few seconds before that time, so it must not be close to 1970-01-01.
 */
function checkNow(now: unknown): number {
  const ms = now instanceof Date ? now.getTime() : Number.NaN;
  if (ms >= DAY_MS) return ms;
  const text = `now is ${String(now)}; it must be a Date no earlier than 1970-01-02`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}
