/** Runs the simulator's job workload against a real cluster, with real clocks, sockets and client libraries. */
import { setTimeout as pause } from "node:timers/promises";
import { type ClientOptions, createClient } from "@kqueuey/client";
import {
  type Application,
  JobWorkload,
  PLAIN_WORKLOAD,
  type WorkloadPlan,
  type WorkloadPorts,
} from "@kqueuey/stack/workload";
import { pauseAfterCall } from "../harness/pacing.ts";
import { until } from "../harness/until.ts";
import { awsPorts } from "./aws-ports.ts";
import { type HttpOptions, httpPorts } from "./http-ports.ts";

/** The workload of one queue. By default, one sender and one worker make plain calls on the queue `work`. */
export interface QueueLoad extends Partial<WorkloadPlan> {
  /** How senders and polling workers call the native API. The default is `http`, and `both` alternates. */
  readonly transport?: "http" | "client" | "both";
  /** The jobs per second of all senders together, which replaces their pauses. */
  readonly rate?: number;
}

/** The connection settings and the observers of a load. */
export interface LoadOptions
  extends HttpOptions,
    Pick<ClientOptions, "discover">,
    Pick<WorkloadPorts, "confirmed" | "log"> {
  /** The access key that creates the queues, if `accessKey` may not. */
  readonly operatorKey?: HttpOptions["accessKey"];
  /** The client library of an earlier release. The default is the current one. */
  readonly library?: { readonly createClient: typeof createClient };
}

/** Two senders and two workers. One of each uses plain HTTP, and the other the client library. */
export const MIXED_CALLERS: QueueLoad = {
  transport: "both",
  senders: ["client", "client"],
  workers: ["receive", "receive"],
};

const DEFAULTS = { ...PLAIN_WORKLOAD, name: "work", leaseMs: 3_000, concurrency: 60 };
/** Senders with a fixed rate make up for at most this much of an outage. */
const CATCH_UP_MS = 10_000;
const DRAIN_MS = 180_000;

/** Several workloads that start, drain and stop together. */
export class Load {
  /** The number of clients that the workloads have created. */
  clients = 0;
  readonly workloads: readonly JobWorkload[];
  readonly #options: LoadOptions;
  readonly #stopping = new AbortController();

  constructor(options: LoadOptions, queues: readonly QueueLoad[]) {
    this.#options = options;
    this.workloads = queues.map((queue, index) => this.#createWorkload(queue, index));
  }

  workload(index = 0): JobWorkload {
    const workload = this.workloads[index];
    if (workload === undefined) throw new Error(`the load has no workload ${index}`);
    return workload;
  }

  /** Starts the workloads in order, so that their queues are placed in different Raft groups. */
  async start(roles?: Parameters<JobWorkload["start"]>[0]): Promise<void> {
    for (const workload of this.workloads) await workload.start(roles);
  }

  /** Returns how often an event, such as `confirmed`, has occurred in all workloads. */
  count(event: string): number {
    return this.workloads.reduce((sum, workload) => sum + workload.count(event), 0);
  }

  /** Waits until `count` more jobs have been confirmed in total. */
  async waitForSends(count: number): Promise<void> {
    await waitForMore(this, "confirmed", count);
  }

  /** Waits until every workload has seen an event `count` more times. */
  async waitForEach(event: string, count: number): Promise<void> {
    await Promise.all(this.workloads.map((workload) => waitForMore(workload, event, count)));
  }

  /** Stops the senders, waits until the queues are empty, and checks every job. */
  async drain(): Promise<void> {
    await Promise.all(this.workloads.map((workload) => workload.drain(DRAIN_MS)));
  }

  /** Describes each violation, starting with the name of its check. The list is complete after `drain`. */
  violations(): string[] {
    return this.workloads.flatMap(({ queue, violations }) =>
      violations.map(({ checker, what }) => `${checker}: queue ${queue}: ${what}`),
    );
  }

  summary(): string {
    return this.workloads.map((workload) => workload.summary()).join("; ");
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all(this.workloads.map((workload) => workload.stop()));
  }

  #createWorkload(
    { transport = "http", rate, ...settings }: QueueLoad,
    index: number,
  ): JobWorkload {
    const plan = { ...DEFAULTS, ...settings };
    const { confirmed, log } = this.#options;
    let processes = index;
    let dueMs: number | undefined;
    let behindMs = 0;
    return new JobWorkload(plan, {
      nowMs: () => performance.now(),
      sleep: pause,
      start: (name) => {
        processes += 1;
        this.clients += 1;
        const usesHttp = transport === "both" ? processes % 2 === 0 : transport === "http";
        return this.#startApplication(name, processes, usesHttp);
      },
      pace: (calledAtMs, count) => {
        if (rate === undefined) return pauseAfterCall(calledAtMs, plan.sendPauseMs);
        const nowMs = performance.now();
        dueMs = Math.max(dueMs ?? nowMs, nowMs - CATCH_UP_MS) + (1_000 * count) / rate;
        behindMs = Math.max(0, nowMs - dueMs);
        return pause(Math.max(0, dueMs - nowMs));
      },
      // The time by which the senders are behind their schedule is part of the latency.
      confirmed: (latencyMs) => confirmed?.(latencyMs + behindMs),
      ...(log && { log: (text) => log(`${plan.name}: ${text}`) }),
    });
  }

  /** Each application has its own connections, so that none learns about a failure from another. */
  #startApplication(name: string, number: number, usesHttp: boolean): Application {
    const { endpoints: all, ca, timeoutMs, operatorKey, discover = true } = this.#options;
    const { library = { createClient } } = this.#options;
    const first = number % all.length;
    const endpoints = [...all.slice(first), ...all.slice(0, first)];
    const accessKey = (name === "operator" ? operatorKey : undefined) ?? this.#options.accessKey;
    const security = { ...(ca && { tls: { ca } }), ...(accessKey && { accessKey }) };
    const http = httpPorts({ ...this.#options, endpoints }, this.#stopping.signal);
    return {
      client: library.createClient({ name, endpoints, timeoutMs, discover, ...security }),
      aws: awsPorts(endpoints),
      sleep: pause,
      ...(usesHttp && { queue: http }),
    };
  }
}

async function waitForMore(
  source: Load | JobWorkload,
  event: string,
  count: number,
): Promise<void> {
  const goal = source.count(event) + count;
  await until(() => source.count(event) >= goal, {
    what: () => `the count "${event}" to reach ${goal}: ${source.summary()}`,
  });
}
