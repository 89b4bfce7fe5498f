/** A deployment on which a program runs: an in-memory cluster with its real clients, driven in virtual time. */
import { setImmediate as nextIteration } from "node:timers/promises";
import { assert, encodeUtf8, must, Prng } from "@kqueuey/base";
import { MemoryCluster, MemoryEndpoints } from "@kqueuey/server/testing";
import { type ClusterClient, createClient } from "../../../../packages/client/src/index.ts";
import { failedSocket } from "../../../../packages/client/src/testing/memory-transport.ts";
import { SQS_LIMITS } from "../../../../packages/server/src/api/sqs/limits.ts";
import type { Broker } from "../../../../packages/server/src/broker/broker.ts";
import { FailureCounts } from "./failures/failure-counts.ts";
import { FailureInjector } from "./failures/failure-injector.ts";
import type { Layout } from "./layouts.ts";
import { StepwiseNetwork } from "./stepwise-network.ts";
import { DRIFT_MS_MAX, ROUND_MS, SLEEP_STEP_MS, START_MS } from "./timing.ts";

/** The scheme and host of SQS requests. */
export const SQS_ORIGIN = "http://sqs.test";

/** The interval of the engine's timers. */
export const TICK_MS = 10;
/** The step of the clock while a program sleeps and the cluster recovers from a failure. */
const RECOVERY_STEP_MS = 50;
/** The number of attempts that the AWS SDKs make by default. */
const AWS_ATTEMPTS = 3;
const AWS_RETRY_DELAY_MS = 50;
/** Far more hops than any step needs without the clock advancing. */
const HOPS_MAX = 100_000;

/** Runs the cluster, its network and its clock for as long as a program waits. */
export class Deployment {
  readonly layout: Layout;
  readonly network: StepwiseNetwork = new StepwiseNetwork();
  /** The broker operations and SQS actions that have been called since the set was last cleared. */
  readonly called: Set<string> = new Set();
  readonly failures: FailureInjector;
  readonly #cluster: MemoryCluster;
  readonly #endpoints: MemoryEndpoints;
  readonly #clients = new Map<number, ClusterClient>();
  /** The clients that moved to another node while theirs was down. They may still have calls in flight. */
  readonly #movedClients: ClusterClient[] = [];
  readonly #random: Prng;
  readonly #faults: unknown[] = [];
  /** The length of the current sleep, or undefined while the program waits for calls. */
  #sleepMs: number | undefined;
  /** The time for which the program has waited for calls in the current round. */
  #roundDelayMs = 0;
  #delayMsMax = 0;

  constructor(layout: Layout, seed: number, counts: FailureCounts = new FailureCounts()) {
    this.layout = layout;
    this.#random = new Prng(seed);
    this.#cluster = new MemoryCluster({
      nodes: layout.nodes,
      seed,
      clientUrl,
      startMs: START_MS,
      requestTimeoutMs: 10_000,
    });
    this.#cluster.peerNetwork = (deliver, from, to) => this.network.carry(deliver, from, to);
    this.#endpoints = new MemoryEndpoints(this.#cluster, {
      seed,
      clientUrl,
      faults: { lostAnswers: 0, lateFrames: 0, deadLeaders: 0 },
      sqs: { limits: SQS_LIMITS.relaxed },
      newRequestId: () => this.#newUuid(),
      onEvent: () => undefined,
      onCall: (operation) => this.called.add(operation),
      onFault: (error) => this.#faults.push(error),
    });
    this.failures = new FailureInjector({
      cluster: this.#cluster,
      endpoints: this.#endpoints,
      network: this.network,
      counts,
      onRestart: (node) => {
        const client = this.#clients.get(node);
        if (client !== undefined) this.#movedClients.push(client);
        this.#clients.delete(node);
      },
    });
  }

  /** The virtual time since the start of the program. */
  get elapsedMs(): number {
    return this.#cluster.nowMs() - START_MS;
  }

  /** The longest time for which the program has waited for the calls of one round. */
  get delayMsMax(): number {
    return this.#delayMsMax;
  }

  /** Returns a text that changes whenever a replica gains or loses leadership, or is elected again. */
  describeLeaders(): string {
    const running = this.#cluster.nodes.filter(({ isUp }) => isUp);
    const termsByNode = running.map(({ engine }) =>
      [...engine.replicas()].map(({ isLeader, raft }) => (isLeader ? raft.status().term : 0)),
    );
    return JSON.stringify(termsByNode);
  }

  /** Returns the client that calls only `node`. The client of node 0 knows all nodes and calls the leaders. */
  client(node: number): ClusterClient {
    const key = Math.min(node, this.layout.nodes);
    const client = this.#clients.get(key) ?? this.#createClient(key);
    this.#clients.set(key, client);
    return client;
  }

  /** Returns an operation of a node's broker, for the reads that the console makes and the client does not offer. */
  operation<Name extends keyof Broker>(node: number, name: Name): Broker[Name] {
    this.called.add(name);
    return this.#runningNode(node + 1).broker[name];
  }

  /** Calls an SQS action at the next node in turn. Returns the JSON of the response, and throws that of an error. */
  async sqs(action: string, input: object): Promise<string> {
    this.called.add(action);
    const headers = new Map([
      ["content-type", "application/x-amz-json-1.0"],
      ["x-amz-target", `AmazonSQS.${action}`],
    ]);
    const text = await this.#post(headers, JSON.stringify(input));
    return text === "" ? "{}" : text;
  }

  /** Calls an SNS action in the same way. Its response and its errors are XML. */
  sns(action: string, input: Readonly<Record<string, string>>): Promise<string> {
    this.called.add(`sns:${action}`);
    const headers = new Map([["content-type", "application/x-www-form-urlencoded"]]);
    const form = new URLSearchParams({ Action: action, Version: "2010-03-31", ...input });
    return this.#post(headers, form.toString());
  }

  async #post(headers: Map<string, string>, input: string): Promise<string> {
    const { status, body } = await (this.layout.hasFailures
      ? this.#requestWithRetries(headers, input)
      : this.#request(headers, input));
    const text = Buffer.from(body).toString();
    if (status !== 200) throw new SqsFailure(text);
    return text;
  }

  /** Retries after a reset connection or status 503, with the headers by which the AWS SDKs identify a retry. */
  async #requestWithRetries(headers: Map<string, string>, input: string) {
    headers.set("amz-sdk-invocation-id", this.#newUuid());
    for (let attempt = 1; ; attempt++) {
      headers.set("amz-sdk-request", `attempt=${attempt}; max=${AWS_ATTEMPTS}`);
      const request = this.#request(headers, input);
      if (attempt === AWS_ATTEMPTS) return request;
      const response = await request.catch(ignoreConnectionReset);
      if (response !== undefined && response.status !== 503) return response;
      await this.#wait(attempt * AWS_RETRY_DELAY_MS);
    }
  }

  #request(headers: ReadonlyMap<string, string>, input: string) {
    return this.#endpoints.request({
      method: "POST",
      path: "/",
      query: "",
      origin: SQS_ORIGIN,
      header: (name) => headers.get(name),
      body: encodeUtf8(input),
      signal: new AbortController().signal,
    });
  }

  /** Resolves after `ms` of virtual time. The cluster finishes its background work first. */
  async sleep(ms: number): Promise<void> {
    this.#sleepMs = ms;
    await this.#wait(ms);
    this.#sleepMs = undefined;
  }

  /** Cancels the failure of the current line and waits for the end of a failover, for a step that cannot be delayed. */
  async avoidFailures(): Promise<void> {
    this.failures.disarm();
    while (this.#recoveryMs > 0) await this.#wait(this.#recoveryMs);
  }

  /** Cancels the failure of the current line, and waits until every running node knows the leader of every group. */
  async awaitLeaders(): Promise<void> {
    this.failures.disarm();
    while (!this.#cluster.isServing) await this.#wait(TICK_MS);
  }

  /** Advances the clock by 1 ms without delivering a frame, so that the timers of two steps never have equal times. */
  tick(): void {
    this.#cluster.step(this.#cluster.time.nowMs + 1);
  }

  /** Runs the cluster until `work` has settled, and no further. The clock advances only if no frame is in flight. */
  async drive<T>(work: Promise<T>): Promise<T> {
    const state = { isSettled: false };
    void Promise.allSettled([work]).then(() => {
      state.isSettled = true;
    });
    await nextIteration();
    for (let hops = 0; !state.isSettled; hops++) {
      assert(hops < HOPS_MAX, "the step ends");
      if (!this.failures.beforeHop(this.#isBetweenRounds) && !this.network.hop())
        this.#advanceClock();
      await nextIteration();
    }
    if (this.#faults.length > 0) throw this.#faults.pop();
    return work;
  }

  /** Closes the clients that have been replaced after a restart. None of their calls may be in flight. */
  async closeMovedClients(): Promise<void> {
    for (const client of this.#movedClients.splice(0)) await this.drive(client.close());
  }

  /** Closes the clients and the endpoints. */
  async stop(): Promise<void> {
    await this.closeMovedClients();
    await this.drive(Promise.all([...this.#clients.values()].map((client) => client.close())));
    this.#endpoints.stop();
  }

  get #recoveryMs(): number {
    return this.failures.recoveredAtMs - this.elapsedMs;
  }

  get #isBetweenRounds(): boolean {
    return (this.#sleepMs ?? 0) > DRIFT_MS_MAX;
  }

  /** Every timer runs all engines, so the periodic checks of idle clients are postponed to a step of the clock. */
  #clientDelayMs(ms: number): number {
    if (!this.#isBetweenRounds || ms < SLEEP_STEP_MS) return ms;
    return Math.ceil((this.elapsedMs + ms) / SLEEP_STEP_MS) * SLEEP_STEP_MS - this.elapsedMs;
  }

  #advanceClock(): void {
    const beforeMs = this.elapsedMs;
    if (this.#sleepMs === undefined) {
      this.#cluster.step(Number.MAX_SAFE_INTEGER, TICK_MS);
      this.#roundDelayMs += this.elapsedMs - beforeMs;
      this.#delayMsMax = Math.max(this.#delayMsMax, this.#roundDelayMs);
    } else {
      const stepMs = this.#recoveryMs > 0 ? RECOVERY_STEP_MS : SLEEP_STEP_MS;
      this.#cluster.step(Number.MAX_SAFE_INTEGER, stepMs - (beforeMs % stepMs));
      if (this.elapsedMs % ROUND_MS < beforeMs % ROUND_MS) this.#roundDelayMs = 0;
    }
  }

  #wait(ms: number): Promise<void> {
    return new Promise((resolve) => this.#cluster.time.after(ms, resolve));
  }

  #newUuid(): string {
    return `00000000-0000-4000-8000-${this.#random.nextU32().toString(16).padStart(12, "0")}`;
  }

  /** Returns the node with this id, or the next one while it is down, as a load balancer would. */
  #runningNode(id: number): MemoryCluster["node"] {
    const { nodes } = this.#cluster;
    const node = must(nodes[(id - 1) % nodes.length], "a node");
    return node.isUp ? node : this.#runningNode(id + 1);
  }

  #createClient(node: number): ClusterClient {
    const { time, nodes } = this.#cluster;
    const random = this.#random.fork();
    return createClient({
      endpoints: (node === 0 ? nodes.map(({ id }) => id) : [node]).map(clientUrl),
      discover: node === 0,
      transport: {
        timers: {
          nowMs: () => time.nowMs,
          schedule: (ms, run) => time.after(this.#clientDelayMs(ms), run),
        },
        random: () => random.nextU32() / 2 ** 32,
        connect: (url, events) => {
          const id = node === 0 ? Number(new URL(url).port) : this.#runningNode(node).id;
          return this.#endpoints.connect(id, events) ?? failedSocket(events, "connection refused");
        },
      },
    });
  }
}

/** An error response of the SQS or SNS API. */
export class SqsFailure extends Error {}

function ignoreConnectionReset(error: unknown): undefined {
  if (error instanceof Error && "code" in error && error.code === "ECONNRESET") return undefined;
  throw error;
}

/** No socket is opened. The port only identifies the node. */
function clientUrl(node: number): string {
  return `http://kqueuey.test:${node}`;
}
