/**
 * A pool of worker threads that run jobs. A job that hangs or crashes its thread is reported as a violation, and the
 * thread is replaced.
 */
import process from "node:process";
import { Worker } from "node:worker_threads";
import { type Evidence, unfinished } from "../checkers/checker.ts";
import type { BasePlan } from "../plan.ts";
import type { FirstFailing } from "../shrink/ddmin.ts";
import { failedOutcome, type Job, type Outcome } from "./job.ts";
import { tuneCompiler, YOUNG_MB_MAX } from "./v8-settings.ts";

/** The settings of a worker pool. */
export interface PoolOptions {
  readonly threads: number;
  /** The CPU time in ms after which a job is considered hung. On a busy machine this takes longer in real time. */
  readonly jobLimitMs: number;
  /** The script that each thread runs. */
  readonly workerPath: string;
}

const HEAP_MB_MAX = 2_048;

/** Runs jobs on a fixed number of worker threads. */
export class Pool {
  readonly threads: number;
  readonly #jobLimitMs: number;
  readonly #workerPath: string;
  readonly #idle: Worker[] = [];
  readonly #waiting: ((worker: Worker) => void)[] = [];
  readonly #busy = new Set<Worker>();

  constructor({ threads, jobLimitMs, workerPath }: PoolOptions) {
    this.threads = threads;
    this.#jobLimitMs = jobLimitMs;
    this.#workerPath = workerPath;
    tuneCompiler();
    for (let i = 0; i < threads; i++) this.#idle.push(startWorker(workerPath));
  }

  /** Runs a job as soon as a thread is free. Never throws. */
  async run(job: Job<BasePlan>): Promise<Outcome> {
    const worker = this.#idle.pop() ?? (await this.#nextFree());
    this.#busy.add(worker);
    const outcome = await this.#runOn(worker, job);
    const isReusable = this.#busy.delete(worker);
    this.#release(isReusable ? worker : startWorker(this.#workerPath));
    return outcome;
  }

  /**
   * Runs the jobs in parallel batches and returns the index of the first whose outcome satisfies `fails`. Returns
   * undefined if none does, or if the deadline `untilMs` passes first.
   */
  async firstFailing(
    jobs: readonly Job<BasePlan>[],
    fails: (outcome: Outcome) => boolean,
    untilMs: number,
  ): ReturnType<FirstFailing<Job>> {
    for (let at = 0; at < jobs.length; at += this.threads) {
      if (performance.now() >= untilMs) return undefined;
      const batch = jobs.slice(at, at + this.threads).map((job) => this.run(job));
      const outcomes = await Promise.all(batch);
      const found = outcomes.findIndex(fails);
      if (found >= 0) return at + found;
    }
    return undefined;
  }

  /** Terminates all threads. No job may be running. */
  async close(): Promise<void> {
    await Promise.all(this.#idle.splice(0).map((worker) => worker.terminate()));
  }

  #nextFree(): Promise<Worker> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #release(worker: Worker): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#idle.push(worker);
    else next(worker);
  }

  #runOn(worker: Worker, job: Job<BasePlan>): Promise<Outcome> {
    const began = performance.now();
    const limit = this.#jobLimitMs;
    return new Promise((resolve) => {
      const settle = (outcome: Outcome): void => {
        clearTimeout(timer);
        worker.off("message", settle).off("error", failed).off("exit", ended);
        resolve(outcome);
      };
      const failJob = (checker: string, promise: string, evidence: Evidence): void => {
        this.#busy.delete(worker);
        settle(failedOutcome({ checker, promise, ...evidence }, performance.now() - began));
        void worker.terminate();
      };
      const crashed = "the simulator does not crash";
      const failed = (error: unknown): void => failJob("crash", crashed, { what: String(error) });
      const ended = (code: number): void =>
        failJob("crash", crashed, { what: `exit code ${code}` });
      const before = processorMs();
      const checkLimit = (): void => {
        // Per-thread CPU time is not available, so divide the CPU time of the process evenly among the threads.
        const leftMs = limit - (processorMs() - before) / this.threads;
        if (leftMs > 0) timer = setTimeout(checkLimit, Math.max(leftMs, 100));
        else failJob("hang", "every run terminates", unfinished(`not finished after ${limit} ms`));
      };
      let timer = setTimeout(checkLimit, limit);
      worker.on("message", settle).on("error", failed).on("exit", ended);
      worker.postMessage(job);
    });
  }
}

function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

function startWorker(path: string): Worker {
  const worker = new Worker(path, {
    execArgv: ["--enable-source-maps"],
    resourceLimits: { maxOldGenerationSizeMb: HEAP_MB_MAX, maxYoungGenerationSizeMb: YOUNG_MB_MAX },
  });
  // Ignore errors from a thread that is being terminated: no job is left to report them to.
  return worker.on("error", () => {});
}
