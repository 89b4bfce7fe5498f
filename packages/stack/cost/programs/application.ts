/** The producer, the workers and the supervisor that a program uses. They record every job in a `JobTracker`. */
import { assert } from "@kqueuey/base";
import {
  type ClusterClient,
  KQueueyError,
  type MessageHandler,
  type WantedQueueAttributes,
  type WorkOptions,
} from "@kqueuey/client";
import type { StackCluster } from "../../src/cluster/stack-cluster.ts";
import { type JobKind, type JobRun, JobTracker } from "./job-tracker.ts";

/** A job to send. By default it is a small healthy job without a message group or a key. */
export interface NewJob {
  readonly kind?: JobKind;
  readonly bodyBytes?: number;
  readonly groupId?: string;
  readonly key?: string;
}

/** The worker process in which a handler runs. */
export interface WorkerProcess {
  /** Never resolves if the process is killed in the meantime. */
  sleep(durationMs: number): Promise<void>;
  /** Kills the process as SIGKILL does. The supervisor starts a new one a second later. */
  kill(): void;
  /** Shuts the process down gracefully. The supervisor does not replace it. */
  stop(): Promise<void>;
}

/** The arguments of a handler. The handler must call `job.finish` when it has done the job's work. */
export interface Delivery {
  readonly job: JobRun;
  readonly worker: WorkerProcess;
  readonly message: Parameters<MessageHandler>[0];
  readonly context: Parameters<MessageHandler>[1];
}

/** The handler of a program's worker. */
export type Handler = (delivery: Delivery) => void | Promise<void>;

const REFUSALS: ReadonlySet<string> = new Set([
  "THROTTLED",
  "LIMIT_REACHED",
  "DEADLINE_EXCEEDED",
  "UNAVAILABLE",
]);
const SMALL_BODY_BYTES = 16;
const RESTART_DELAY_MS = 1_000;
const DRAIN_POLL_MS = 1_000;
const DRAIN_LIMIT_MS = 600_000;

/** Returns a handler that works for `durationMs`, and then finishes its job, or throws if that is a failing job. */
export function workFor(durationMs: number, errorText = "the job failed"): Handler {
  return async ({ job, worker }) => {
    await worker.sleep(durationMs);
    if (job.kind === "failing") throw new Error(errorText);
    job.finish();
  };
}

/** The processes of one program. Clients and workers have their default settings, apart from a concurrency. */
export class Application {
  readonly stack: StackCluster;
  readonly jobs: JobTracker;
  /** The number of worker processes that the supervisor has replaced. */
  restarts = 0;
  readonly #queues: string[] = [];
  #client: ClusterClient | undefined;
  #workers = 0;

  constructor(stack: StackCluster) {
    this.stack = stack;
    this.jobs = new JobTracker(() => stack.nowMs);
  }

  /** The producer's client, which is created when it is needed. */
  get client(): ClusterClient {
    this.#client ??= this.stack.spawn("producer").client();
    return this.#client;
  }

  /** Closes the producer's client, as the end of a short-lived process does. */
  async disconnect(): Promise<void> {
    await this.#client?.close();
    this.#client = undefined;
  }

  async createQueue(name: string, attributes: WantedQueueAttributes = {}): Promise<void> {
    await this.client.ensureQueue(name, { attributes });
    this.#queues.push(name);
  }

  /** Sends one job. A refusal is not an error, and leaves the job unconfirmed. */
  async send(queue: string, job: NewJob = {}): Promise<void> {
    const message = this.#messageOf(job);
    try {
      await this.client.queue(queue).send(message);
      this.jobs.confirm(message.body);
    } catch (error) {
      if (!isRefusal(error)) throw error;
    }
  }

  /** Sends equal jobs with one call. A refusal fails the program, because its backlog would be incomplete. */
  async sendBatch(queue: string, count: number, job: NewJob): Promise<void> {
    const messages = Array.from({ length: count }, () => this.#messageOf(job));
    await this.client.queue(queue).sendBatch(messages);
    for (const { body } of messages) this.jobs.confirm(body);
  }

  /** Calls `send` at a fixed interval, without waiting for earlier calls, and then waits for all of them. */
  async repeat(
    { everyMs, forMs }: { readonly everyMs: number; readonly forMs: number },
    send: () => Promise<void>,
  ): Promise<void> {
    const sendLater = (index: number) => this.stack.sleep(index * everyMs).then(send);
    await Promise.all(Array.from({ length: forMs / everyMs }, (_, index) => sendLater(index)));
  }

  /** Starts a supervised process with one worker, and returns the first such process. */
  startWorker(
    queue: string,
    handler: Handler,
    options: Pick<WorkOptions, "concurrency"> = {},
  ): WorkerProcess {
    this.#workers += 1;
    const app = this.stack.spawn(`worker ${this.#workers}`, { hasRenewalThread: true });
    const client = app.client();
    const worker: WorkerProcess = {
      sleep: (durationMs) => app.sleep(durationMs),
      stop: () => client.close(),
      kill: () => {
        if (app.isDead) return;
        app.kill();
        this.restarts += 1;
        void this.stack
          .sleep(RESTART_DELAY_MS)
          .then(() => this.startWorker(queue, handler, options));
      },
    };
    client.queue(queue).work(
      (message, context) =>
        handler({ job: this.jobs.start(message.text), worker, message, context }),
      // The default would log every intended failure.
      { onError: () => undefined, ...options },
    );
    return worker;
  }

  /** Waits until the cluster stores exactly the failing jobs. Rejects if other jobs remain, or those are missing. */
  async drain(): Promise<void> {
    const { failing } = this.jobs;
    const endMs = this.stack.nowMs + DRAIN_LIMIT_MS;
    // One count could miss a job that moves between two queues.
    for (let matches = 0; matches < 2;) {
      await this.stack.sleep(DRAIN_POLL_MS);
      const stored = await this.#countStored();
      matches = stored === failing ? matches + 1 : 0;
      const problem = `the cluster stores ${stored} jobs, but only the ${failing} failing jobs should remain`;
      assert(matches > 0 || this.stack.nowMs < endMs, problem);
    }
  }

  /** Returns the number of a queue's dead letters. The queue that stores them exists only once it is needed. */
  async countDeadLetters(queue: string): Promise<number> {
    try {
      return await this.#countMessages(`${queue}.dead`);
    } catch (error) {
      if (error instanceof KQueueyError && error.code === "QUEUE_NOT_FOUND") return 0;
      throw error;
    }
  }

  async #countStored(): Promise<number> {
    let stored = 0;
    for (const queue of this.#queues) {
      stored += await this.#countMessages(queue);
      if (!queue.endsWith(".fifo")) stored += await this.countDeadLetters(queue);
    }
    return stored;
  }

  async #countMessages(queue: string): Promise<number> {
    const { available, inFlight, delayed } = await this.client.describeQueue(queue);
    return available + inFlight + delayed;
  }

  #messageOf({ kind = "healthy", bodyBytes = SMALL_BODY_BYTES, ...options }: NewJob) {
    return { body: this.jobs.add(kind, bodyBytes), ...options };
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof KQueueyError && REFUSALS.has(error.code);
}
