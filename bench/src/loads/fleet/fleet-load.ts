/**
 * Generates the load of many small clients. A fleet stays connected from `open` to `close`, so that the runner can
 * also observe it between commands. A command that sends jobs ends when the handlers of all of them have started.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { FleetCommand, FleetSpec, Measurements, Target } from "../../load-protocol.ts";
import { quantile } from "../../results.ts";
import { type JobData, PADDING } from "../application.ts";
import { randomArrivals } from "./arrivals.ts";
import { bullmqClients } from "./bullmq-clients.ts";
import type { FleetClient, FleetClients, Producer } from "./fleet-clients.ts";
import { kqueueyClients } from "./kqueuey-clients.ts";
import { NatsClients } from "./nats-clients.ts";
import { RabbitmqClients } from "./rabbitmq-clients.ts";

/** Workers start one after another, so that their polls and pings are not in phase. */
const WORKER_START_GAP_MS = 4;
/** The next worker waits while this many are still connecting. */
const STARTING_WORKERS_MAX = 16;
/** The time in which the polls of new or finished workers reach the servers. */
const SETTLE_MS = 500;
/** The pause between two lone jobs, in which the first one is acknowledged. */
const LONE_GAP_MS = 10;

/** When the handler of a job started, and in which worker. */
interface Start {
  readonly worker: number;
  readonly atMs: number;
}

/** Runs one fleet at a time. */
export class FleetLoad {
  readonly #clients: FleetClients;
  readonly #producers: Producer[] = [];
  readonly #workers: FleetClient[] = [];
  /** For each job that has not started, the function to call when it does. */
  readonly #waiting = new Map<number, (start: Start) => void>();
  /** The functions that end the handlers which run until the fleet is closed. */
  readonly #releases: (() => void)[] = [];
  #counts = { workerErrors: 0, duplicated: 0 };
  #handlerMs = 0;
  #nextId = 0;

  constructor(target: Target) {
    this.#clients = clientsOf(target, (error) => {
      if (this.#counts.workerErrors++ === 0) console.error(`A worker reported: ${String(error)}`);
    });
  }

  async execute(command: FleetCommand, ms: number): Promise<Measurements> {
    return { ...(await this.#dispatch(command, ms)), ...this.#counts };
  }

  #dispatch(command: FleetCommand, ms: number): Promise<Measurements> {
    switch (command.step) {
      case "create-queues":
        return this.#createQueues(command.spec);
      case "open":
        return this.#open(command.spec);
      case "saturate":
        return this.#saturate(ms);
      case "steady":
        return this.#steady(command.rate, ms);
      case "lone":
        return this.#lone(ms);
      case "pace":
        return this.#pace(command.jobs, ms);
      case "burst":
        return this.#burst(command.jobs);
      case "close":
        return this.#close();
    }
  }

  async #createQueues(spec: FleetSpec): Promise<Measurements> {
    await this.#clients.createQueues(
      Array.from({ length: spec.queues }, (_, index) => queueOf(spec, index)),
    );
    return {};
  }

  async #open(spec: FleetSpec): Promise<Measurements> {
    const { handlerMs } = spec;
    this.#counts = { workerErrors: 0, duplicated: 0 };
    this.#handlerMs = handlerMs ?? 0;
    for (let index = 0; index < spec.producers; index++)
      this.#producers.push(await this.#clients.producer(queueOf(spec, index)));
    const startedMs = performance.now();
    const workers: Promise<FleetClient>[] = [];
    for (let index = 0; index < spec.workers; index++) {
      const handle = ({ id }: JobData): Promise<void> => {
        this.#waiting.get(id)?.({ worker: index, atMs: performance.now() });
        if (!this.#waiting.delete(id)) this.#counts.duplicated += 1;
        if (handlerMs === 0) return Promise.resolve();
        if (handlerMs !== undefined) return pause(handlerMs);
        return new Promise((resolve) => this.#releases.push(resolve));
      };
      workers.push(this.#clients.worker(queueOf(spec, index), spec, handle));
      await workers[index - STARTING_WORKERS_MAX];
      await pauseUntil(startedMs + index * WORKER_START_GAP_MS);
    }
    this.#workers.push(...(await Promise.all(workers)));
    await pause(SETTLE_MS);
    return {};
  }

  /** Lets each producer send its next job when its last one has started. */
  async #saturate(ms: number): Promise<Measurements> {
    const [firstId, startedMs] = [this.#nextId, performance.now()];
    const loop = performance.eventLoopUtilization();
    await Promise.all(
      this.#producers.map(async (_, index) => {
        while (performance.now() < startedMs + ms) await this.#send(index);
      }),
    );
    const operations = this.#nextId - firstId;
    return {
      operations,
      perSecond: (operations * 1_000) / (performance.now() - startedMs),
      loadPercent: 100 * performance.eventLoopUtilization(loop).utilization,
    };
  }

  /** Sends jobs at random times without waiting for earlier ones. It lasts at least `ms` milliseconds. */
  async #steady(rate: number, ms: number): Promise<Measurements> {
    const startedMs = performance.now();
    const sends: Promise<number>[] = [];
    for (const { atMs, producer } of randomArrivals(rate, ms, this.#producers.length)) {
      await pauseUntil(startedMs + atMs);
      sends.push(this.#send(producer));
    }
    await pauseUntil(startedMs + ms);
    return summarizeLatencies(await Promise.all(sends));
  }

  /** Sends one job at a time. */
  async #lone(ms: number): Promise<Measurements> {
    const endMs = performance.now() + ms;
    const latencies: number[] = [];
    while (performance.now() < endMs) {
      latencies.push(await this.#send(0));
      await pause(LONE_GAP_MS);
    }
    return summarizeLatencies(latencies);
  }

  /** Sends jobs at equal intervals from the producers in turn. It lasts `ms` milliseconds even without jobs. */
  async #pace(jobs: number, ms: number): Promise<Measurements> {
    const [startedMs, cpu] = [performance.now(), process.cpuUsage()];
    const sends: Promise<unknown>[] = [];
    for (let index = 0; index < jobs; index++) {
      await pauseUntil(startedMs + (index * ms) / jobs);
      sends.push(this.#send(index));
    }
    await Promise.all([...sends, pauseUntil(startedMs + ms)]);
    const { user, system } = process.cpuUsage(cpu);
    return { clientCpuMs: (user + system) / 1_000 };
  }

  /** Sends one batch, counts the workers that get a job of it, and waits until they are idle again. */
  async #burst(count: number): Promise<Measurements> {
    const jobs = Array.from({ length: count }, () => this.#newJob());
    const starts = jobs.map((job) => this.#untilStarted(job));
    await this.#producer(0).sendBatch(jobs);
    const workersReached = new Set((await Promise.all(starts)).map(({ worker }) => worker)).size;
    await pause(this.#handlerMs + SETTLE_MS);
    return { workersReached };
  }

  async #close(): Promise<Measurements> {
    const clients = [...this.#workers.splice(0), ...this.#producers.splice(0)];
    const closed = Promise.all(clients.map((client) => client.close()));
    for (const release of this.#releases.splice(0)) release();
    await closed;
    return {};
  }

  /** Waits until a new job is confirmed and has started, and returns the time from the send to its handler. */
  async #send(producer: number): Promise<number> {
    const [job, sentMs] = [this.#newJob(), performance.now()];
    const [{ atMs }] = await Promise.all([
      this.#untilStarted(job),
      this.#producer(producer).send(job),
    ]);
    return atMs - sentMs;
  }

  #newJob(): JobData {
    return { id: this.#nextId++, text: PADDING };
  }

  #untilStarted({ id }: JobData): Promise<Start> {
    return new Promise((resolve) => this.#waiting.set(id, resolve));
  }

  #producer(index: number): Producer {
    const producer = this.#producers[index % this.#producers.length];
    if (producer === undefined) throw new Error("the fleet has no producer");
    return producer;
  }
}

function clientsOf(target: Target, onError: (error: unknown) => void): FleetClients {
  switch (target.driver) {
    case "kqueuey":
      return kqueueyClients(target, onError);
    case "rabbitmq":
      return new RabbitmqClients(target, onError);
    case "nats":
      return new NatsClients(target);
    case "bullmq":
      return bullmqClients(target, onError);
    case "kafka":
    case "sqs":
      throw new Error(`there are no fleet clients for "${target.driver}"`);
  }
}

function queueOf({ prefix, queues }: FleetSpec, client: number): string {
  return `${prefix}-${client % queues}`;
}

function summarizeLatencies(latencies: readonly number[]): Measurements {
  return {
    operations: latencies.length,
    jobP50Ms: quantile(latencies, 0.5),
    jobP90Ms: quantile(latencies, 0.9),
    jobP99Ms: quantile(latencies, 0.99),
  };
}

async function pauseUntil(dueMs: number): Promise<void> {
  const leftMs = dueMs - performance.now();
  if (leftMs > 0) await pause(leftMs);
}
