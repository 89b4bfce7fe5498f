/** A deployment on which a program runs: an in-memory cluster with its real clients, driven in virtual time. */
import { setImmediate as nextIteration } from "node:timers/promises";
import { assert, encodeUtf8, must, Prng } from "@kqueuey/base";
import { MemoryCluster, MemoryEndpoints } from "@kqueuey/server/testing";
import { createClient, type JobClient } from "../../../../packages/client/src/index.ts";
import { SQS_LIMITS } from "../../../../packages/server/src/api/sqs/limits.ts";
import type { Broker } from "../../../../packages/server/src/broker/broker.ts";
import { StepwiseNetwork } from "./stepwise-network.ts";
import { START_MS } from "./timing.ts";

/** The size of a deployment, and whether it carries out a program's changes of partitions. */
export interface Layout {
  readonly name: string;
  readonly nodes: number;
  readonly hasPartitions: boolean;
}

/** The number of nodes of a cluster under test. */
export const NODES = 5;
/** The layout that defines the correct results. */
export const REFERENCE: Layout = { name: "one node", nodes: 1, hasPartitions: false };
/** The layout that exercises the most code. Its queues that are never partitioned are in different groups too. */
export const PARTITIONED: Layout = {
  name: "five nodes with partitions",
  nodes: NODES,
  hasPartitions: true,
};
/** The layouts that must agree with the reference. */
export const CLUSTERS: readonly Layout[] = [
  { name: "five nodes", nodes: NODES, hasPartitions: false },
  PARTITIONED,
];

/** The scheme and host of SQS requests. */
export const SQS_ORIGIN = "http://sqs.test";

/** The interval of the engine's timers. */
export const TICK_MS = 10;
/** The longest step of the clock while a program sleeps. It is below the election timeout. */
const SLEEP_STEP_MS = 500;
/** Far more hops than any step needs without the clock advancing. */
const HOPS_MAX = 100_000;

/** Runs the cluster, its network and its clock for as long as a program waits. */
export class Deployment {
  readonly layout: Layout;
  readonly network: StepwiseNetwork = new StepwiseNetwork();
  /** The broker operations and SQS actions that have been called since the set was last cleared. */
  readonly called: Set<string> = new Set();
  readonly #cluster: MemoryCluster;
  readonly #endpoints: MemoryEndpoints;
  readonly #clients = new Map<number, Required<JobClient>>();
  readonly #random: Prng;
  readonly #faults: unknown[] = [];
  #isSleeping = false;

  constructor(layout: Layout, seed: number) {
    this.layout = layout;
    this.#random = new Prng(seed);
    this.#cluster = new MemoryCluster({
      nodes: layout.nodes,
      seed,
      clientUrl,
      startMs: START_MS,
      requestTimeoutMs: 10_000,
    });
    this.#cluster.peerNetwork = (deliver, _from, to) => this.network.carry(deliver, to);
    this.#endpoints = new MemoryEndpoints(this.#cluster, {
      seed,
      clientUrl,
      faults: { lostAnswers: 0, lateFrames: 0, deadLeaders: 0 },
      sqs: { limits: SQS_LIMITS.relaxed },
      newRequestId: () =>
        `00000000-0000-4000-8000-${this.#random.nextU32().toString(16).padStart(12, "0")}`,
      onEvent: () => undefined,
      onCall: (operation) => this.called.add(operation),
      onFault: (error) => this.#faults.push(error),
    });
  }

  /** The virtual time since the start of the program. */
  get elapsedMs(): number {
    return this.#cluster.nowMs() - START_MS;
  }

  /** Returns the client that calls only `node`. The client of node 0 knows all nodes and calls the leaders. */
  client(node: number): Required<JobClient> {
    const key = Math.min(node, this.layout.nodes);
    const client = this.#clients.get(key) ?? this.#createClient(key);
    this.#clients.set(key, client);
    return client;
  }

  /** Returns an operation of a node's broker, for the reads that the console makes and the client does not offer. */
  operation<Name extends keyof Broker>(node: number, name: Name): Broker[Name] {
    this.called.add(name);
    const { nodes } = this.#cluster;
    return must(nodes[node % nodes.length], "a node").broker[name];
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

  async #post(headers: ReadonlyMap<string, string>, input: string): Promise<string> {
    const { status, body } = await this.#endpoints.request({
      method: "POST",
      path: "/",
      query: "",
      origin: SQS_ORIGIN,
      header: (name) => headers.get(name),
      body: encodeUtf8(input),
      signal: new AbortController().signal,
    });
    const text = Buffer.from(body).toString();
    if (status !== 200) throw new SqsFailure(text);
    return text;
  }

  /** Resolves after `ms` of virtual time. The cluster finishes its background work first. */
  async sleep(ms: number): Promise<void> {
    this.#isSleeping = true;
    await new Promise<void>((resolve) => this.#cluster.time.after(ms, resolve));
    this.#isSleeping = false;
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
      if (!this.network.hop())
        this.#cluster.step(Number.MAX_SAFE_INTEGER, this.#isSleeping ? SLEEP_STEP_MS : TICK_MS);
      await nextIteration();
    }
    if (this.#faults.length > 0) throw this.#faults.pop();
    return work;
  }

  /** Closes the clients and the endpoints. */
  async stop(): Promise<void> {
    await this.drive(Promise.all([...this.#clients.values()].map((client) => client.close())));
    this.#endpoints.stop();
  }

  #createClient(node: number): Required<JobClient> {
    const { time, nodes } = this.#cluster;
    const random = this.#random.fork();
    return createClient({
      endpoints: (node === 0 ? nodes.map(({ id }) => id) : [node]).map(clientUrl),
      discover: node === 0,
      transport: {
        timers: { nowMs: () => time.nowMs, schedule: (ms, run) => time.after(ms, run) },
        random: () => random.nextU32() / 2 ** 32,
        connect: (url, events) =>
          must(this.#endpoints.connect(Number(new URL(url).port), events), "the node is up"),
      },
    });
  }
}

/** An error response of the SQS or SNS API. */
export class SqsFailure extends Error {}

/** No socket is opened. The port only identifies the node. */
function clientUrl(node: number): string {
  return `http://kqueuey.test:${node}`;
}
