/** A loop that receives, works and acknowledges without renewing leases. It also makes late calls with old handles. */
import { type ConsumerApi, STALE_HANDLE_CODES } from "./consumer-api.ts";
import { endRuns, type Started, startRuns, workMsOf } from "./job-runs.ts";
import type { Application } from "./ports.ts";
import type { WorkloadContext } from "./workload-context.ts";

const IDLE_MS = 100;
/** The part of a lease that is certain although the clocks drift. */
const CERTAIN_LEASE_FRACTION = 0.99;

/** One polling process, which is controlled like a worker of the client. */
export class PollingWorker {
  readonly #context: WorkloadContext;
  readonly #name: string;
  readonly #app: Application;
  readonly #api: ConsumerApi;
  readonly #finished: Promise<void>;
  #isPaused = false;
  #isStopping = false;

  constructor(context: WorkloadContext, name: string, app: Application, api: ConsumerApi) {
    this.#context = context;
    this.#name = name;
    this.#app = app;
    this.#api = api;
    this.#finished = this.#run();
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
  }

  stop(): Promise<void> {
    this.#isStopping = true;
    return this.#finished;
  }

  async #run(): Promise<void> {
    const context = this.#context;
    while (!this.#isStopping) {
      const backlog = Math.max(
        0,
        context.findings.count("confirmed") - context.findings.count("ended"),
      );
      const waits =
        this.#isPaused || (context.phase === "running" && backlog < context.plan.backlog);
      if (waits || !(await this.#poll())) await this.#app.sleep(IDLE_MS);
    }
  }

  /** Resolves to whether there were messages. */
  async #poll(): Promise<boolean> {
    const context = this.#context;
    const { plan, ports } = context;
    const untilMs = ports.nowMs() + CERTAIN_LEASE_FRACTION * plan.leaseMs;
    const hasLease = () => ports.nowMs() < untilMs;
    const messages = await context.attempt(`a receive of ${this.#name}`, this.#api.receive());
    if (messages === undefined || messages.length === 0) return false;
    const holder = { worker: this.#name, isManaged: false };
    const started = startRuns(context, holder, messages, () => hasLease);
    void this.#useOldHandles(started);
    await this.#app.sleep(workMsOf(started));
    endRuns(context, started);
    const done = started.filter(({ run }) => run.end === "done");
    if (done.length > 0) {
      const call = this.#api.acknowledge(
        done.map(({ message }) => message),
        hasLease,
      );
      const outcomes = await context.attempt(`an acknowledgement of ${this.#name}`, call);
      for (const [at, { run }] of done.entries()) run.isEffective = outcomes?.[at];
    }
    const returned = started.filter(({ run }) => run.end !== "done" && run.end !== "abandoned");
    await Promise.all(
      returned.map(({ run, message }) => {
        const call = this.#api.release(message, run.end === "postponed" ? plan.delayMs : 0);
        return context.attempt(`a release of ${this.#name}`, call, STALE_HANDLE_CODES);
      }),
    );
    return true;
  }

  /** Just after the leases have expired, extends one of them and repeats one acknowledgement. */
  async #useOldHandles(started: readonly Started[]): Promise<void> {
    const context = this.#context;
    if (!context.has("oldHandles") && !context.has("lateExtensions")) return;
    await this.#app.sleep(context.plan.leaseMs + 10);
    if (this.#isStopping) return;
    const use = (feature: string, call: Promise<unknown>): void => {
      context.findings.add(feature);
      // The client cancels the call if the worker stops meanwhile.
      void context.attempt("a late call", call, [...STALE_HANDLE_CODES, "CANCELLED"]);
    };
    const unfinished = started.find(({ run }) => run.end !== "done") ?? started[0];
    const done = started.find(({ run }) => run.end === "done");
    if (unfinished && context.has("lateExtensions"))
      use("lateExtensions", this.#api.extend(unfinished.message, 1_000));
    if (done && context.has("oldHandles"))
      use(
        "oldHandles",
        this.#api.acknowledge([done.message], () => false),
      );
  }
}
