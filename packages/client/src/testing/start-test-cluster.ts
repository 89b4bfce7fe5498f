/** The real engine in the test's process: no server, no socket, no disk, and time in the test's hand. */
import { KQueueyError } from "@kqueuey/contract";
import { MemoryCluster, MemoryEndpoints } from "@kqueuey/server/testing";
import { createClient } from "../client.ts";
import type { Client, ClientOptions } from "../client-types.ts";
import { streamUrl } from "../endpoint.ts";
import type { SocketEvents, StreamSocket, Transport } from "../transport.ts";
import { ClusterTime } from "./cluster-time.ts";
import { type Duration, durationMs } from "./duration.ts";
import { type SqsClientConfig, sqsConfig } from "./sqs-config.ts";
import { refuse } from "./test-node.ts";

export interface StartTestClusterOptions {
  /** 1 (default), 3 or 5. */
  readonly nodes?: number;
  /** What the cluster's clock shows at first; the host's time by default. */
  readonly now?: Date;
  /** What goes wrong, drawn from a seed: the same at every run of a test that does the same. Nothing by default. */
  readonly faults?: TestFaults;
}

/** Faults that clients of a production cluster meet now and then, here all the time. */
export interface TestFaults {
  /** Another one is another course of events: an integer from 0 on. */
  readonly seed: number;
  /** Answers that are lost with their connection: one in so many, 20 by default; 0 for none. */
  readonly lostAnswers?: number;
  /** Requests and answers that are late, by up to half a second: one in so many, 10 by default. */
  readonly lateFrames?: number;
  /** Calls with which the leader's process ends, to be back within 3 seconds: one in so many, 50 by default. */
  readonly deadLeaders?: number;
}

/** A cluster of real nodes in this process. */
export interface LocalCluster extends AsyncDisposable {
  /** A client of this cluster, on its clock. `stop` closes it. */
  client(options?: Omit<ClientOptions, "endpoints" | "transport">): Client;
  /** For a `createClient` of one's own: `createClient({ endpoints, transport })`. */
  readonly endpoints: readonly string[];
  readonly transport: Transport;
  /** For an SQS client of the AWS SDK: `new SQSClient(kq.sqs)`. It needs no network. */
  readonly sqs: SqsClientConfig;
  /** What the cluster's clock shows. */
  now(): Date;
  /**
   * Moves time on: `advance("31s")`. Everything due by then has happened when it resolves, in its order: leases that
   * end, retries, polls that were waited for.
   */
  advance(time: Duration): Promise<void>;
  /** Moves time on until `condition` is true, for an hour at most. Rejects with DEADLINE_EXCEEDED after that. */
  until(condition: () => boolean | Promise<boolean>, within?: Duration): Promise<void>;
  /**
   * The leader's process ends at once. When this resolves another node leads (time moved on by what the election took),
   * and the old one is back on its own disk. A cluster of one starts again.
   */
  killLeader(): Promise<void>;
  /** What went wrong so far, by the cluster's clock: for the message of a test that fails. The last 1,000 lines. */
  readonly history: readonly string[];
  /** Closes the clients and ends the cluster. */
  stop(): Promise<void>;
}

/**
 * Starts a cluster in this process: the code of a production node, without sockets, disks and a clock of its own.
 *
 * ```ts
 * import { startTestCluster } from "@kqueuey/client/testing";
 *
 * const kq = await startTestCluster({ nodes: 3 });
 * const client = kq.client();
 * await client.createQueue("orders");
 * await client.queue("orders").send("hello");
 * await client.queue("orders").receive({ visibilityTimeoutMs: 30_000 });
 * await kq.advance("31s"); // The lease is over.
 * await kq.killLeader();
 * const [again] = await client.queue("orders").receive();
 * console.log(again?.receiveCount); // 2
 * await kq.stop();
 * ```
 */
export async function startTestCluster(
  options: StartTestClusterOptions = {},
): Promise<LocalCluster> {
  return new RunningCluster(options);
}

const NODES = [1, 3, 5];
/** How long a call of a production node waits for a leader, or its answer. */
const REQUEST_TIMEOUT_MS = 10_000;
const ELECTION_MS_MAX = 60_000;
/** Longer than a worker waits for its handlers, if it was not told otherwise. */
const STOP_MS_MAX = 60_000;
const HISTORY_MAX = 1_000;
const DAY_MS = 86_400_000;

class RunningCluster implements LocalCluster {
  readonly endpoints: readonly string[];
  readonly transport: Transport;
  readonly sqs: SqsClientConfig;
  readonly history: string[] = [];
  readonly #cluster: MemoryCluster;
  readonly #doors: MemoryEndpoints;
  readonly #time: ClusterTime;
  readonly #clients = new Set<Client>();
  #stuck = 0;
  /** It was stopped: what its nodes still do is nobody's concern. */
  #isOver = false;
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
    this.#time = new ClusterTime(this.#cluster, () => this.#needsTime());
    this.#doors = new MemoryEndpoints(this.#cluster, {
      clientUrl,
      faults: rates,
      seed,
      onEvent: (what) => this.#tell(what),
      onCall: () => this.#time.noted(),
      onFault: (error) => process.emitWarning(`KQueuey's test cluster failed: ${String(error)}`),
    });
    this.transport = {
      timers: this.#time,
      random: sequence(),
      connect: (url, events) => this.#connect(url, events),
      stuckCalls: (change) => {
        this.#stuck += change;
        this.#time.noted();
      },
    };
    this.sqs = sqsConfig(this.#doors, "http://kqueuey.test:9324", () => this.#time.noted());
  }

  client(options: Omit<ClientOptions, "endpoints" | "transport"> = {}): Client {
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
    const text = `the condition is not true after ${withinMs} ms of the cluster's time`;
    throw new KQueueyError("DEADLINE_EXCEEDED", text, { details: { timeoutMs: withinMs } });
  }

  async killLeader(): Promise<void> {
    await this.#elected();
    const { leader } = this.#cluster;
    this.#doors.crash(leader);
    if (this.#cluster.nodes.length > 1) await this.#elected();
    this.#doors.restart(leader);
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
    // Workers give their handlers time, which has to pass.
    if (await this.#time.until(() => isClosed, STOP_MS_MAX)) await closed;
    this.#isOver = true;
    this.#doors.stop();
    this.#time.end();
  }

  async #elected(): Promise<void> {
    if (await this.#time.until(() => this.#cluster.hasLeader, ELECTION_MS_MAX)) return;
    throw new KQueueyError("INTERNAL", "the test cluster elected no leader within a minute");
  }

  #tell(what: string): void {
    if (this.#isOver) return;
    if (this.history.length === HISTORY_MAX) this.history.shift();
    this.history.push(`${this.now().toISOString()} ${what}`);
  }

  #needsTime(): boolean {
    return this.#stuck > 0 || (this.#doors.needsTime && !this.#isOver);
  }

  #connect(url: string, events: SocketEvents): StreamSocket {
    const node = this.endpoints.findIndex((endpoint) => streamUrl(endpoint) === url) + 1;
    if (node === 0) return refuse(events, `${url} is no node of the test cluster`);
    const why =
      this.#stopping === undefined ? "connection refused" : "the test cluster was stopped";
    return this.#doors.connect(node, events) ?? refuse(events, why);
  }
}

const NO_FAULTS = { lostAnswers: 0, lateFrames: 0, deadLeaders: 0 };

function checkFaults(faults: TestFaults): typeof NO_FAULTS {
  // Programs in JavaScript may leave out the seed.
  const { seed }: Partial<TestFaults> = faults;
  const rates = { lostAnswers: 20, lateFrames: 10, deadLeaders: 50, ...faults, seed };
  for (const [name, value] of Object.entries(rates)) {
    if (Number.isSafeInteger(value) && value >= 0 && value < 2 ** 31) continue;
    const text = `faults.${name} is ${String(value)}; it must be an integer from 0 on`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  return rates;
}

function clientUrl(node: number): string {
  return `http://node-${node}.kqueuey.test:9324`;
}

/** Programs in JavaScript pass anything; and a cluster needs some seconds before its first. */
function checkNow(now: unknown): number {
  const ms = now instanceof Date ? now.getTime() : Number.NaN;
  if (ms >= DAY_MS) return ms;
  const text = `now is ${String(now)}; it must be a Date from 1970-01-02 on`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

/** Numbers in [0, 1) that look random and are the same for every cluster. */
function sequence(): () => number {
  let state = 0x9e37_79b9;
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 0x1_0000_0000;
  };
}
