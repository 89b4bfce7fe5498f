/**
 * An application of senders and workers around one job queue, with checks of what it observes. It uses only the public
 * APIs and its ports, so it runs against simulated and real clusters alike, and keeps running through any fault.
 */
import { must } from "@kqueuey/base";
import type { ClusterClient, WorkerHandle } from "@kqueuey/client";
import type { Violation } from "@kqueuey/sim";
import type { Findings } from "../checks/findings.ts";
import { Collector } from "./collector.ts";
import { nativeConsumer, sqsConsumer } from "./consumer-api.ts";
import { checkHolders } from "./holder-checker.ts";
import { startManagedWorker } from "./managed-worker.ts";
import { PollingWorker } from "./polling-worker.ts";
import type { Application, WorkloadPorts } from "./ports.ts";
import { createQueues, describeBacklog, SCHEDULE } from "./queues.ts";
import { Sender } from "./sender.ts";
import { WorkloadContext } from "./workload-context.ts";
import type { WorkerKind, WorkloadPlan } from "./workload-plan.ts";

/** Something that happens to a worker. A new process replaces one that is killed or stopped. */
export interface WorkerAction {
  readonly kind: "kill" | "freeze" | "block" | "pause" | "stop";
  /** The position in the plan's workers, modulo their number. */
  readonly worker: number;
  /** The length of a freeze, a block or a pause. */
  readonly ms: number;
}

interface WorkerProcess {
  readonly name: string;
  readonly kind: WorkerKind;
  readonly app: Application;
  readonly handle: Pick<WorkerHandle, "pause" | "resume" | "stop">;
}

const COLLECT_EVERY_MS = 500;
const DRAIN_POLL_MS = 250;
/** The queues are not read at one instant, so a single reading can miss a moving message. */
const EMPTY_READINGS = 2;

/** One run of the workload. */
export class JobWorkload {
  readonly #context: WorkloadContext;
  readonly #operator: ClusterClient;
  readonly #collector: Collector;
  readonly #clients: ClusterClient[];
  readonly #senders: readonly Sender[];
  /** The senders' loops, and the shutdowns and changes that are in progress. */
  readonly #pending = new Set<Promise<unknown>>();
  #workers: WorkerProcess[] = [];
  #workersStarted = 0;
  #collecting = Promise.resolve();
  #isSchedulePaused = false;
  #sending = new AbortController();

  constructor(plan: WorkloadPlan, ports: WorkloadPorts) {
    this.#context = new WorkloadContext(plan, ports);
    this.#operator = ports.start("operator").client;
    this.#collector = new Collector(this.#context, this.#operator);
    this.#clients = [this.#operator];
    this.#senders = plan.senders.map((kind, at) => {
      const name = `sender-${at + 1}`;
      const app = ports.start(name);
      this.#clients.push(app.client);
      return new Sender(this.#context, name, app, kind === "aws");
    });
  }

  /** The name of the job queue. */
  get queue(): string {
    return this.#context.names.queue;
  }

  get names(): WorkloadContext["names"] {
    return this.#context.names;
  }

  get findings(): Findings {
    return this.#context.findings;
  }

  /** The violations so far. The list is complete after `drain`. */
  get violations(): readonly Violation[] {
    return this.findings.violations;
  }

  /** Returns the count of `confirmed` or `ended` jobs, of `deliveries`, of `failedCalls` or of a feature's effects. */
  count(event: string): number {
    return this.findings.count(event);
  }

  summary(): string {
    const counts = [...this.findings.counts].map(([event, count]) => `${event} ${count}`);
    return `${this.queue}: ${counts.join(", ")}`;
  }

  /** Creates the queues, and starts the senders and workers. Each of these steps can be turned off. */
  async start({ queues = true, senders = true, workers = true } = {}): Promise<void> {
    if (queues) await createQueues(this.#context, this.#operator);
    this.#collecting = this.#collectUntilDrain();
    if (workers) this.startWorkers();
    if (senders) this.startSenders();
  }

  /** Checks the holders that the cluster shows, and resolves when the workload starts to drain. */
  checkHolders(): Promise<void> {
    return checkHolders(this.#context, this.#operator);
  }

  startSenders(): void {
    for (const sender of this.#senders) this.#track(sender.run(this.#sending.signal));
  }

  /** Sends one batch through the first sender, which must not be running. */
  send(count: number): Promise<void> {
    return must(this.#senders[0], "a sender").send(count);
  }

  async stopSending(): Promise<void> {
    this.#sending.abort();
    this.#sending = new AbortController();
    await Promise.all(this.#pending);
  }

  /** Starts the plan's workers unless they are running. */
  startWorkers(): void {
    if (this.#workers.length === 0)
      this.#workers = this.#context.plan.workers.map((kind) => this.#startWorker(kind));
  }

  async stopWorkers(): Promise<void> {
    await Promise.all(this.#workers.splice(0).map((worker) => this.#stopWorker(worker)));
  }

  /** Returns the name of the process that is now at a position of the plan's workers. */
  workerName(position: number): string | undefined {
    return this.#workers[position % this.#workers.length]?.name;
  }

  act({ kind, worker: position, ms }: WorkerAction): void {
    const at = position % this.#workers.length;
    const worker = this.#workers[at];
    if (worker === undefined) return;
    const { app, handle, name } = worker;
    this.#context.ports.log?.(`${kind} ${name}`);
    this.findings.add(`${kind}-worker`);
    if (kind === "freeze" || kind === "block") app[kind]?.(ms);
    else if (kind === "pause") void this.#pauseWorker(app, handle, ms);
    else {
      if (kind === "kill" && app.kill !== undefined) {
        app.kill();
        this.#context.handlers.endAllOf(name);
      } else this.#track(this.#stopWorker(worker));
      this.#workers[at] = this.#startWorker(worker.kind);
    }
  }

  /** Starts to change the number of partitions. */
  repartition(partitions: number): void {
    this.#context.ports.log?.(`change to ${partitions} partitions`);
    const change = this.#operator.setQueueAttributes(this.queue, { partitions });
    const counted = change.then(() => this.findings.add("repartition"));
    this.#track(this.#context.attempt("a change of partitions", counted, ["LIMIT_REACHED"]));
  }

  /** Stops the senders, waits until the queues are empty, checks all jobs and stops. */
  async drain(timeoutMs = 120_000): Promise<void> {
    const context = this.#context;
    const { ports } = context;
    context.phase = "draining";
    this.startWorkers();
    await Promise.all([this.stopSending(), this.#collecting]);
    const endMs = ports.nowMs() + timeoutMs;
    let backlog: string[] | undefined;
    let empty = 0;
    while (empty < EMPTY_READINGS && (empty > 0 || ports.nowMs() < endMs)) {
      await ports.sleep(DRAIN_POLL_MS);
      backlog = await context.attempt("reading the backlog", this.#readBacklog());
      const isCollected = await this.#collector.collect();
      empty = isCollected && backlog?.length === 0 ? empty + 1 : 0;
    }
    await this.stopWorkers();
    if (empty > 0) context.ledger.finish();
    else this.findings.report("drains", `after ${timeoutMs} ms, ${backlog?.[0] ?? "calls fail"}`);
    await this.stop();
  }

  /** Stops everything without further checks. It may be called at any time, and repeatedly. */
  async stop(): Promise<void> {
    this.#context.phase = "stopped";
    const closing = this.#clients.splice(0).map((client) => client.close());
    await Promise.all([this.stopSending(), this.stopWorkers(), this.#collecting, ...closing]);
  }

  async #readBacklog(): Promise<string[]> {
    const context = this.#context;
    if (context.has("schedule") && !this.#isSchedulePaused) {
      await this.#operator.queue(context.names.outputs).pauseSchedule(SCHEDULE);
      this.#isSchedulePaused = true;
    }
    return describeBacklog(context, this.#operator);
  }

  async #collectUntilDrain(): Promise<void> {
    const { ports, ledger } = this.#context;
    while (this.#context.phase === "running") {
      if (await this.#collector.collect()) ledger.sweep(ports.nowMs());
      await ports.sleep(COLLECT_EVERY_MS);
    }
  }

  #startWorker(kind: WorkerKind): WorkerProcess {
    const context = this.#context;
    const name = `worker-${++this.#workersStarted}`;
    const app = context.ports.start(name);
    if (kind === "single" || kind === "batch")
      return { name, kind, app, handle: startManagedWorker(context, name, app, kind === "batch") };
    context.ledger.attempts?.addPlainConsumer();
    const api = kind === "sqs" ? sqsConsumer(context, app) : nativeConsumer(context, app);
    return { name, kind, app, handle: new PollingWorker(context, name, app, api) };
  }

  /** The first sleep here and in `#stopWorker` lets a frozen process wake before it acts. */
  async #pauseWorker(app: Application, handle: WorkerProcess["handle"], ms: number): Promise<void> {
    await app.sleep(0);
    handle.pause();
    await app.sleep(ms);
    handle.resume();
  }

  async #stopWorker({ app, handle }: WorkerProcess): Promise<void> {
    await app.sleep(0);
    await handle.stop();
    await app.client.close();
    app.exit?.();
  }

  #track(work: Promise<unknown>): void {
    const tracked = work.finally(() => this.#pending.delete(tracked));
    this.#pending.add(tracked);
  }
}
