/**
 * Runs trials (single simulation runs) of one simulator bundle on a worker thread. A run that hangs is reported as a
 * violation.
 */
import { pathToFileURL } from "node:url";
import { Worker } from "node:worker_threads";
import { tuneCompiler, YOUNG_MB_MAX } from "../src/campaign/v8-settings.ts";
import type { Trial, Verdict } from "./trial-messages.ts";

/** The real time after which a run is considered hung. A normal run takes a second, or a minute on a busy machine. */
const RUN_LIMIT_MS = 300_000;
const HEAP_MB_MAX = 1_024;

/** A worker thread that runs one trial at a time. */
export class TrialThread {
  /** True once a run has hung or crashed. The thread cannot run further trials. */
  isStuck = false;
  readonly #worker: Worker;

  constructor(bundlePath: string) {
    tuneCompiler();
    this.#worker = new Worker(pathToFileURL(bundlePath), {
      // The bundle needs no loader, so do not inherit this process's flags.
      execArgv: [],
      resourceLimits: {
        maxOldGenerationSizeMb: HEAP_MB_MAX,
        maxYoungGenerationSizeMb: YOUNG_MB_MAX,
      },
      stdout: true,
      stderr: true,
    });
  }

  run(trial: Trial): Promise<Verdict> {
    return new Promise((resolve) => {
      const hung = (what: string): void => {
        const promise = "every run terminates";
        this.isStuck = true;
        settle({ violations: [{ checker: "hang", promise, what }] });
      };
      const timer = setTimeout(() => hung(`not finished after ${RUN_LIMIT_MS} ms`), RUN_LIMIT_MS);
      const failed = (error: unknown): void => hung(String(error));
      const settle = (verdict: Verdict): void => {
        clearTimeout(timer);
        this.#worker.off("message", settle);
        this.#worker.off("error", failed);
        resolve(verdict);
      };
      this.#worker.once("message", settle);
      this.#worker.once("error", failed);
      this.#worker.postMessage(trial);
    });
  }

  async stop(): Promise<void> {
    await this.#worker.terminate();
  }
}
