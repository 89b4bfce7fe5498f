/** A queue of an incident, with its workers and a record of what has happened to each job. */
import { must, type Prng } from "@kqueuey/base";
import {
  batchHandler,
  type ClientOptions,
  type ClusterClient,
  type Message,
  type MessageContext,
  type QueueAttributes,
  type WorkerHandle,
  type WorkOptions,
} from "@kqueuey/client";
import type { Check, Findings } from "../checks/findings.ts";
import type { AppProcess } from "../cluster/app-process.ts";
import type { StackCluster } from "../cluster/stack-cluster.ts";
import type { REACTIONS } from "../workload/managed-worker.ts";
import type { IncidentPlan } from "./incident-plan.ts";

/** A process of the application with its client. */
export interface WorkerProcess {
  readonly app: AppProcess;
  readonly client: ClusterClient;
}

/** What the script of an incident works with. */
export interface Incident {
  readonly plan: IncidentPlan;
  readonly stack: StackCluster;
  readonly findings: Findings;
  readonly random: Prng;
  /** A client that no fault of the application affects. */
  readonly operator: ClusterClient;
  spawn(options?: Partial<ClientOptions>): WorkerProcess;
}

/** What a handler does with a job. */
export interface JobScript {
  readonly workMs: number;
  /** What the handler does about an abort. By default it throws at once. A batch follows its first job. */
  readonly reaction?: (typeof REACTIONS)[number];
  onStart?(app: AppProcess, number: number): void;
  onFinish?(context: MessageContext, number: number): void;
}

/** A job and its runs. */
export interface IncidentJob extends JobScript {
  readonly number: number;
  /** The attempt of each run that has started. */
  readonly attempts: number[];
  /** How many runs have finished their work. */
  finishes: number;
  /** How many of those had taken their signal and were aborted first, so that the worker had to repeat them. */
  doubtfulFinishes: number;
  isDead: boolean;
}

/** The settings of a FIFO queue. */
export const FIFO = {
  deduplicationScope: "messageGroup",
  contentBasedDeduplication: true,
} as const;
const GROUPS = 7;
const DRAIN_MS = 300_000;
const DRAIN_POLL_MS = 2_000;
const ABORTED = new Error("the handler was aborted");
// A stack trace has paths, which would make the run depend on the location of the code.
ABORTED.stack = ABORTED.message;

/** Sends jobs and runs them. No handler fails unless its signal is aborted. */
export class IncidentQueue {
  readonly jobs: IncidentJob[] = [];
  readonly name: string;
  readonly #deadLetters: string;
  readonly #incident: Incident;
  readonly #options: WorkOptions;
  readonly #workers = new Map<AppProcess, WorkerProcess & { readonly worker: WorkerHandle }>();
  #hasGroupLimit = false;

  constructor(incident: Incident, name: string, options: WorkOptions = {}) {
    this.#options = options;
    const suffix = incident.plan.isFifo ? ".fifo" : "";
    this.#incident = incident;
    this.name = name + suffix;
    this.#deadLetters = `${name}.dead${suffix}`;
  }

  async create(
    visibilityTimeoutMs = this.#incident.random.pick([10_000, 30_000]),
    limits: Pick<QueueAttributes, "groupLimit"> = {},
  ): Promise<this> {
    this.#hasGroupLimit = limits.groupLimit !== undefined;
    const { isFifo, partitions, attempts } = this.#incident.plan;
    const attributes = { visibilityTimeoutMs, partitions, attempts, ...(isFifo && { fifo: FIFO }) };
    await this.#incident.operator.createQueue(this.name, {
      attributes: { ...attributes, ...limits },
    });
    return this;
  }

  async send(count: number, draw: () => JobScript): Promise<IncidentJob[]> {
    const { operator, plan } = this.#incident;
    const jobs = Array.from({ length: count }, (_, at): IncidentJob => {
      const record = { attempts: [], finishes: 0, doubtfulFinishes: 0, isDead: false };
      return { ...draw(), number: this.jobs.length + at, ...record };
    });
    this.jobs.push(...jobs);
    const hasGroups = plan.isFifo || plan.partitions > 1 || this.#hasGroupLimit;
    const messages = jobs.map(({ number }) => ({
      body: String(number),
      groupId: hasGroups ? groupOf(number) : undefined,
    }));
    await operator.queue(this.name).sendBatch(messages);
    return jobs;
  }

  /** Starts the plan's number of workers, each in a new process. */
  startWorkers(): WorkerProcess[] {
    return Array.from({ length: this.#incident.plan.workers }, () => this.startWorker());
  }

  startWorker(worker = this.#incident.spawn()): WorkerProcess {
    const { app, client } = worker;
    const { plan, stack } = this.#incident;
    const handler =
      plan.batchSize === 1
        ? (message: Message, context: MessageContext) =>
            this.#handle(app, [message], context, () => context)
        : batchHandler((messages, batch) => this.#handle(app, messages, batch, batch.job), {
            maxMessages: plan.batchSize,
          });
    const handle = client.queue(this.name).work(handler, {
      ...this.#options,
      concurrency: plan.concurrency,
      onError: (error) => stack.log(`${app.name} reports ${String(error)}`),
    });
    this.#workers.set(app, { ...worker, worker: handle });
    return worker;
  }

  /** Returns the client and the worker of a process. */
  workerOf(app: AppProcess): WorkerProcess & { readonly worker: WorkerHandle } {
    return must(this.#workers.get(app), "the worker of a process");
  }

  /** Waits until a handler has started. */
  async untilStarted(): Promise<void> {
    const { stack, findings } = this.#incident;
    if (!(await stack.until(() => this.jobs.some(({ attempts }) => attempts.length > 0))))
      findings.report("drains", `no job of ${this.name} has started`);
  }

  /** Waits until the queue is empty, and marks the dead letters. Every other job must have finished. */
  async drain(): Promise<void> {
    const { stack, operator, findings } = this.#incident;
    for (const endMs = stack.nowMs + DRAIN_MS; (await depthOf(operator, this.name)) > 0;) {
      if (stack.nowMs > endMs) {
        findings.report("drains", `${this.name} is not empty after ${DRAIN_MS} ms`);
        return;
      }
      await stack.sleep(DRAIN_POLL_MS);
    }
    for (const body of await takeAll(operator, this.#deadLetters)) this.#jobOf(body).isDead = true;
    this.forbid("ends-once", "were lost", (job) => !job.isDead && job.finishes === 0);
  }

  /** Reports a violation if more than `allowed` jobs match. */
  forbid(check: Check, what: string, matches: (job: IncidentJob) => boolean, allowed = 0): void {
    const { findings, plan } = this.#incident;
    const jobs = this.jobs.filter(matches);
    if (jobs.length <= allowed) return;
    const text = `${jobs.length} of ${this.jobs.length} jobs of ${this.name} ${what}`;
    findings.report(check, `${text}, such as ${JSON.stringify(jobs[0])}: ${JSON.stringify(plan)}`);
  }

  /** Requires that each job has succeeded in its first run. */
  requireUndisturbed(check: Check): void {
    this.forbid(check, "were dead-lettered", ({ isDead }) => isDead);
    this.forbid(check, "ran again", ({ attempts }) => attempts.length > 1);
  }

  async #handle(
    app: AppProcess,
    messages: readonly Message[],
    call: Pick<MessageContext, "signal">,
    contextOf: (message: Message) => MessageContext,
  ): Promise<void> {
    const { stack, findings } = this.#incident;
    const runs = messages.map((message) => ({ message, job: this.#jobOf(message.text) }));
    for (const { job, message } of runs) {
      stack.log(`${app.name} starts ${this.name} ${job.number}, attempt ${message.attempt}`);
      job.attempts.push(message.attempt ?? 0);
      job.onStart?.(app, job.number);
    }
    const { reaction = "throws" } = runs[0]?.job ?? {};
    const signal = reaction === "ignores" ? undefined : call.signal;
    await new Promise<void>((resolve) => {
      const workMs = Math.max(...runs.map(({ job }) => job.workMs));
      if (workMs === 0) resolve();
      else app.after(workMs, resolve);
      if (reaction !== "finishes") signal?.addEventListener("abort", () => resolve());
    });
    const isAborted = signal?.aborted === true;
    if (isAborted && reaction === "throws") throw ABORTED;
    if (isAborted && reaction === "returns") {
      findings.add("earlyReturns");
      return;
    }
    for (const { job, message } of runs) {
      stack.log(`${app.name} finishes ${this.name} ${job.number}`);
      job.finishes += 1;
      job.doubtfulFinishes += Number(isAborted);
      job.onFinish?.(contextOf(message), job.number);
    }
  }

  #jobOf(body: string): IncidentJob {
    return must(this.jobs[Number(body)], "the job of a message");
  }
}

/** Returns the message group of a job, in a queue whose jobs have groups. */
export function groupOf(number: number): string {
  return `group-${number % GROUPS}`;
}

/** Empties a queue, and returns the bodies in the order of their delivery. */
export async function takeAll(client: ClusterClient, name: string): Promise<string[]> {
  const queue = client.queue(name);
  const bodies = new Map<string, string>();
  while ((await depthOf(client, name)) > 0) {
    const messages = await queue.receive({ maxMessages: 100, waitMs: DRAIN_POLL_MS });
    for (const { id, text } of messages) bodies.set(id, text);
    if (messages.length > 0) await queue.tombstone(messages);
  }
  return [...bodies.values()];
}

async function depthOf(client: ClusterClient, name: string): Promise<number> {
  const { available, inFlight, delayed, inTransit } = await client.describeQueue(name);
  return available + inFlight + delayed + (inTransit?.count ?? 0);
}
