/**
 * Runs trials (single simulation runs) of one simulator bundle on a worker thread. A run that hangs is reported as a
 * violation.
 */
import { once } from "node:events";
import { pathToFileURL } from "node:url";
import { Worker } from "node:worker_threads";
import { tuneCompiler, YOUNG_MB_MAX } from "../src/campaign/v8-settings.ts";
import type { Trial, Verdict } from "./trial-messages.ts";

/** The real time after which a run is considered hung. A normal run takes a second, or a minute on a busy machine. */
const RUN_LIMIT_MS = 300_000;
const HEAP_MB_MAX = 1_024;

/** A worker thread that runs one trial at a time. It starts on demand, also after a run has hung or crashed. */
export class TrialThread {
  readonly bundlePath: string;
  #worker: Worker | undefined;

  constructor(bundlePath: string) {
    this.bundlePath = bundlePath;
  }

  async run(trial: Trial<unknown>): Promise<Verdict> {
    this.#worker ??= this.#start();
    this.#worker.postMessage(trial);
    const signal = AbortSignal.timeout(RUN_LIMIT_MS);
    try {
      const [verdict] = await once(this.#worker, "message", { signal });
      return verdict as Verdict;
    } catch (error) {
      await this.stop();
      const what = signal.aborted ? `not finished after ${RUN_LIMIT_MS} ms` : String(error);
      return { violations: [{ checker: "hang", promise: "every run terminates", what }] };
    }
  }

  async stop(): Promise<void> {
    await this.#worker?.terminate();
    this.#worker = undefined;
  }

  #start(): Worker {
    tuneCompiler();
    return new Worker(pathToFileURL(this.bundlePath), {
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
}
