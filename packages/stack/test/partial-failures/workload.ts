/**
 * The traffic of the partial-failure test: a producer, a worker whose jobs send follow-up messages, a job that runs
 * for longer than its lease, and a caller that waits for that job's result. The workload records what they observe.
 */

import type { ClientOptions, ClusterClient, Transport } from "@kqueuey/client";
import { errorMessage } from "@kqueuey/contract";
import type { StackCluster } from "../../src/cluster/stack-cluster.ts";

const SEND_EVERY_MS = 100;
/** The long job outlasts its lease, so it depends on renewals during the fault. */
const LEASE_MS = 6_000;
const LONG_JOB_MS = 7_000;
const LONG_JOB = "long";

/** The stages that every message passes exactly once. */
const STAGES = ["producer", "worker", "follow-ups"] as const;

/** One of the stages of a message. */
export type Stage = (typeof STAGES)[number];

/** Runs the traffic, and describes each violation of safety or progress. */
export class Workload {
  /** The number of connections that the clients have closed. */
  disconnects = 0;
  readonly producer: ClusterClient;
  readonly #consumer: ClusterClient;
  readonly #cluster: StackCluster;
  readonly #events: { stage: Stage; text: string; atMs: number }[] = [];
  readonly #problems: string[] = [];
  #sent = 0;
  #longRuns = 0;
  #hasResult = false;
  #isSending = true;

  constructor(cluster: StackCluster, options: Pick<ClientOptions, "endpoints" | "discover">) {
    this.#cluster = cluster;
    this.producer = this.#createClient("producer", options);
    this.#consumer = this.#createClient("consumer", options);
  }

  /** Starts the traffic on the queues `jobs` and `done`, and gives the clients time to find their leaders. */
  async start(): Promise<void> {
    const options = { concurrency: 10, visibilityTimeoutMs: LEASE_MS, onError: this.#onError };
    this.#consumer.queue("jobs").work(async (message, context) => {
      if (message.text === LONG_JOB) {
        this.#longRuns += 1;
        await this.#cluster.sleep(LONG_JOB_MS);
      } else {
        this.#record("worker", message.text);
        context.send("done", message.text);
      }
    }, options);
    this.#consumer.queue("done").work(({ text }) => this.#record("follow-ups", text), options);
    this.#send();
    await this.#cluster.sleep(500);
    this.producer
      .queue("jobs")
      .call(LONG_JOB)
      .then(() => {
        this.#hasResult = true;
      }, this.#onError);
    await this.#cluster.sleep(500);
  }

  /** Checks the pauses since `fromMs`, and that the long job's result has arrived. */
  checkProgress(fromMs: number, pauseMsMax: (stage: Stage) => number): void {
    for (const stage of STAGES) {
      const times = this.#events
        .filter((event) => event.stage === stage && event.atMs > fromMs)
        .map(({ atMs }) => atMs);
      const ends = [...times, this.#cluster.nowMs];
      const pauseMs = Math.max(...ends.map((endMs, at) => endMs - (times[at - 1] ?? fromMs)));
      if (pauseMs > pauseMsMax(stage)) this.#problems.push(`the ${stage} paused for ${pauseMs} ms`);
    }
    if (!this.#hasResult) this.#problems.push("the caller still waits for its result");
  }

  /** Drains the queues, closes the clients and returns all violations. */
  async finish(): Promise<readonly string[]> {
    const cluster = this.#cluster;
    this.#isSending = false;
    await cluster.until(() => this.#events.length >= this.#sent * STAGES.length, 2 * LEASE_MS);
    await cluster.sleep(200);
    for (const queue of ["jobs", "done"]) {
      const { available, inFlight } = await this.producer.describeQueue(queue);
      if (available + inFlight > 0) this.#problems.push(`the queue ${queue} is not empty`);
    }
    await Promise.all([this.producer.close(), this.#consumer.close()]);
    for (const stage of STAGES) {
      const texts = this.#events.filter((event) => event.stage === stage).map(({ text }) => text);
      const { size } = new Set(texts);
      if (size < this.#sent) this.#problems.push(`the ${stage} missed a message`);
      if (size < texts.length) this.#problems.push(`the ${stage} saw a message twice`);
    }
    if (this.#longRuns !== 1) this.#problems.push(`the long job ran ${this.#longRuns} times`);
    return this.#problems;
  }

  #createClient(name: string, options: Partial<ClientOptions>): ClusterClient {
    const app = this.#cluster.spawn(name);
    const connect: Transport["connect"] = (...target) => {
      const socket = app.transport.connect(...target);
      const terminate = socket.terminate.bind(socket);
      socket.terminate = () => {
        this.disconnects += 1;
        terminate();
      };
      return socket;
    };
    return app.client({ ...options, transport: { ...app.transport, connect } });
  }

  #send(): void {
    if (!this.#isSending) return;
    this.#sent += 1;
    const text = String(this.#sent);
    this.producer
      .queue("jobs")
      .send(text)
      .then(() => this.#record("producer", text), this.#onError);
    this.#cluster.sim.world.schedule(SEND_EVERY_MS, () => this.#send());
  }

  #record(stage: Stage, text: string): void {
    this.#events.push({ stage, text, atMs: this.#cluster.nowMs });
  }

  readonly #onError = (error: unknown): void => {
    this.#problems.push(`a client reported an error: ${errorMessage(error)}`);
  };
}
