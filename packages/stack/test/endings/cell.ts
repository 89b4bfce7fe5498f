/** One cell of the table of endings: a queue whose jobs are running in their own process when an event occurs. */
import {
  batchHandler,
  type ClusterClient,
  type Message,
  type MessageContext,
  type WorkerHandle,
  type WorkOptions,
} from "@kqueuey/client";
import type { AppProcess } from "../../src/cluster/app-process.ts";
import type { StackCluster } from "../../src/cluster/stack-cluster.ts";
import { FIFO, takeAll } from "../../src/incidents/incident-queue.ts";

/** A `batch` has several messages. A `lone batch` is a call of a batch handler with one message. */
export type Kind = "single" | "fifo" | "lone batch" | "batch" | "fifo batch" | "messages";

/** What a handler does about its signal. One that `finishes` takes the signal, and completes its work anyway. */
export type Reaction = "ignores" | "returns" | "throws" | "finishes";

/** How often a job's work was finished, and what became of the job. A repeat is `counted` if it was attempt 2. */
export type Outcome = `${number} ${"acknowledged" | "counted" | "uncounted" | "dead" | "removed"}`;

export interface CellPlan {
  readonly kind: Kind;
  readonly reaction: Reaction;
  readonly hasOutputs: boolean;
  readonly attempts: number;
}

interface Job {
  readonly id: string;
  /** The attempt of each run. */
  readonly attempts: number[];
  finishes: number;
}

type Context = Pick<MessageContext, "signal">;

export class Cell {
  readonly plan: CellPlan;
  readonly app: AppProcess;
  readonly client: ClusterClient;
  readonly name: string;
  readonly jobs: Job[] = [];
  /** What the first process has passed to `onError`. */
  readonly errors: string[] = [];
  worker: WorkerHandle | undefined;
  readonly #prefix: string;

  constructor(stack: StackCluster, number: number, plan: CellPlan) {
    this.plan = plan;
    this.#prefix = `cell-${number}`;
    this.name = this.#named("");
    this.app = stack.spawn(this.#prefix, { hasRenewalThread: true });
    this.client = this.app.client();
  }

  get hasStarted(): boolean {
    return this.jobs.every(({ attempts }) => attempts.length > 0);
  }

  async create(operator: ClusterClient): Promise<void> {
    const { kind, attempts } = this.plan;
    const fifo = kind.startsWith("fifo") ? { fifo: FIFO } : {};
    const attributes = { attempts, visibilityTimeoutMs: 10_000, ...fifo };
    await operator.createQueue(this.name, { attributes });
    await operator.createQueue(this.#outputs);
    const groupId = kind.startsWith("fifo") ? "group" : undefined;
    for (const body of kind === "batch" || kind === "fifo batch" ? ["0", "1"] : ["0"]) {
      const { messageId: id } = await operator.queue(this.name).send({ body, groupId });
      this.jobs.push({ id, attempts: [], finishes: 0 });
    }
  }

  /** Starts a consumer. The first run of a job takes `workMs`, and a repeat finishes at once. */
  consume(client: ClusterClient, workMs: number, options: WorkOptions): WorkerHandle | undefined {
    const queue = client.queue(this.name);
    const { kind, hasOutputs } = this.plan;
    const produce = (message: Message, job: MessageContext): void => {
      if (hasOutputs) job.send(this.#outputs, message.text);
    };
    if (kind === "messages") {
      void this.#iterate(client, workMs);
      return undefined;
    }
    // A handler produces its outputs first, as one does that builds them inside a transaction.
    const handler = kind.endsWith("batch")
      ? batchHandler((messages, batch) => {
          for (const message of messages) produce(message, batch.job(message));
          return this.#work(messages, batch, workMs);
        })
      : (message: Message, job: MessageContext) => {
          produce(message, job);
          return this.#work([message], job, workMs);
        };
    const onError = (error: unknown): void => void this.errors.push(String(error));
    return queue.work(handler, { onError, ...options });
  }

  /** Returns the distinct outcomes of the jobs, and the number of follow-up messages of each. */
  async result(operator: ClusterClient): Promise<{ outcomes: Outcome[]; followUps: number[] }> {
    const dead = await takeAll(operator, this.#named(".dead"));
    const outputs = await takeAll(operator, this.#outputs);
    const outcomes = this.jobs.map(({ attempts, finishes }, at): Outcome => {
      if (dead.includes(String(at))) return `${finishes} dead`;
      if (attempts.length > 1) return `${finishes} ${attempts[1] === 1 ? "uncounted" : "counted"}`;
      return `${finishes} ${finishes === 0 ? "removed" : "acknowledged"}`;
    });
    const followUps = this.jobs.map((_, at) => outputs.filter((each) => each === `${at}`).length);
    return { outcomes, followUps };
  }

  get #outputs(): string {
    return `${this.#prefix}-outputs`;
  }

  #named(part: string): string {
    return `${this.#prefix}${part}${this.plan.kind.startsWith("fifo") ? ".fifo" : ""}`;
  }

  async #iterate(client: ClusterClient, workMs: number): Promise<void> {
    const queue = client.queue(this.name);
    for await (const message of queue.messages()) {
      await this.#work([message], { signal: new AbortController().signal }, workMs);
      const send = this.plan.hasOutputs ? [{ queue: this.#outputs, message: message.text }] : [];
      await queue.complete(message, { send });
    }
  }

  async #work(messages: readonly Message[], context: Context, workMs: number): Promise<void> {
    const { reaction } = this.plan;
    const jobs = messages.flatMap(({ text, attempt }) => {
      this.jobs[Number(text)]?.attempts.push(attempt);
      return this.jobs[Number(text)] ?? [];
    });
    if (jobs.some(({ attempts }) => attempts.length === 1)) {
      const signal = reaction === "ignores" ? undefined : context.signal;
      await new Promise<void>((resolve) => {
        this.app.after(workMs, resolve);
        if (reaction !== "finishes") signal?.addEventListener("abort", () => resolve());
      });
      if (reaction === "throws") signal?.throwIfAborted();
      if (reaction === "returns" && signal?.aborted === true) return;
    }
    for (const job of jobs) job.finishes += 1;
  }
}
