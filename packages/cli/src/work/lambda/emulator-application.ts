/**
 * Posts batches to Lambda's runtime interface emulator. Closing a connection does not end the emulator's invocation,
 * and a second request during an invocation crashes the emulator. A batch that times out or is aborted therefore keeps
 * its concurrency slot and its leases until the emulator has responded, and only then fails.
 */
import {
  type ApplicationOptions,
  type Batch,
  type BatchApplication,
  type BatchResponse,
  JobFailure,
  timeoutOutcome,
  Unavailable,
} from "../application.ts";
import type { WorkLog } from "../work-log.ts";
import { FUNCTION_TIMEOUT_MAX_MS } from "./lambda-environment.ts";

interface EmulatorOptions extends ApplicationOptions {
  readonly log: WorkLog;
}

/** The application of `kqueuey work QUEUE --lambda --post URL`. */
export class EmulatorApplication implements BatchApplication {
  readonly name: string;
  readonly crashes: BatchApplication["crashes"];
  readonly #http: BatchApplication;
  readonly #options: EmulatorOptions;

  /** `http` sends the requests, and must have no timeout of its own. */
  constructor(http: BatchApplication, options: EmulatorOptions) {
    this.name = http.name;
    this.crashes = http.crashes;
    this.#http = http;
    this.#options = options;
  }

  check(): Promise<string | undefined> {
    return this.#http.check();
  }

  async runBatch(batch: Batch, signal: AbortSignal): Promise<BatchResponse> {
    if (signal.aborted) throw new JobFailure("interrupted");
    const { jobTimeoutMs, stopping, log } = this.#options;
    const request = new AbortController();
    const timers: NodeJS.Timeout[] = [];
    let failure: JobFailure | undefined;
    const abandon = (outcome: string): void => {
      if (failure !== undefined) return;
      failure = new JobFailure(outcome);
      log("abandoned", `waiting for the emulator to end an abandoned invocation (${outcome})`);
      timers.push(setTimeout(() => request.abort(), FUNCTION_TIMEOUT_MAX_MS));
    };
    const onAbort = (): void => {
      if (!signal.aborted) return;
      // A stopping worker sends no further request, and must return its jobs before it exits.
      if (stopping.aborted) request.abort();
      else abandon("interrupted");
    };
    if (jobTimeoutMs !== undefined)
      timers.push(setTimeout(() => abandon(timeoutOutcome(jobTimeoutMs)), jobTimeoutMs));
    for (const each of [signal, stopping]) each.addEventListener("abort", onAbort);
    try {
      const response = await this.#http.runBatch(batch, request.signal);
      if (failure !== undefined) throw failure;
      return response;
    } catch (error) {
      throw error instanceof Unavailable ? error : (failure ?? error);
    } finally {
      for (const timer of timers) clearTimeout(timer);
      for (const each of [signal, stopping]) each.removeEventListener("abort", onAbort);
    }
  }

  close(): void {
    this.#http.close();
  }
}
