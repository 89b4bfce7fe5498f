/**
 * The two sides of a burst of `call`s. They run in separate load processes, so that the busy callers do not delay the
 * workers' lease renewals. All clients keep their default timeouts, and no handler fails.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type ClusterClient, createClient, KQueueyError } from "@kqueuey/client";
import type { Measurements, Target } from "../load-protocol.ts";

const CALLS = "calls";
const LONG_JOBS = "long-jobs";
const CLIENTS = 200;
const WORKERS = 8;
const CONCURRENCY = 50;
const HANDLER_MS = 10;
const LONG_JOB_COUNT = 20;

/** The clients that make the calls. */
export class Callers {
  readonly #clients: readonly ClusterClient[];

  constructor({ addresses }: Target) {
    this.#clients = Array.from({ length: CLIENTS }, () =>
      createClient({ endpoints: addresses, onWaiting: () => undefined }),
    );
  }

  /** Lets each client make one call after another, and at least one. */
  async warmUp(ms: number): Promise<Measurements> {
    const endMs = performance.now() + ms;
    await Promise.all(
      this.#clients.map(async (client) => {
        do await client.queue(CALLS).call("job");
        while (performance.now() < endMs);
      }),
    );
    return {};
  }

  /** Starts all calls at once, and waits until each has a result or has failed. Failures are counted by their code. */
  async burst(calls: number): Promise<Measurements> {
    const startedMs = performance.now();
    const failures: Record<string, number> = {};
    let succeeded = 0;
    await Promise.all(
      Array.from({ length: calls }, async (_, index) => {
        try {
          await this.#clients[index % CLIENTS]?.queue(CALLS).call("job");
          succeeded += 1;
        } catch (error) {
          if (!(error instanceof KQueueyError)) throw error;
          failures[error.code] = (failures[error.code] ?? 0) + 1;
        }
      }),
    );
    return {
      successPercent: (100 * succeeded) / calls,
      burstSeconds: (performance.now() - startedMs) / 1_000,
      ...failures,
    };
  }
}

/** The workers that answer the calls, and one whose jobs run throughout the burst. */
export class CallWorkers {
  readonly #client: ClusterClient;
  /** The ids of the jobs that were delivered again or whose handler was aborted. */
  readonly #lostLeases = new Set<string>();

  constructor({ addresses }: Target) {
    this.#client = createClient({ endpoints: addresses, onWaiting: () => undefined });
  }

  async start(): Promise<Measurements> {
    for (const name of [CALLS, LONG_JOBS])
      await this.#client.ensureQueue(name, { attributes: { attempts: 3 } });
    const options = { concurrency: CONCURRENCY, onError: () => undefined };
    for (let worker = 0; worker < WORKERS; worker++) {
      this.#client.queue(CALLS).work(({ id }, { attempt }) => {
        if (attempt > 1) this.#lostLeases.add(id);
        return pause(HANDLER_MS, "result");
      }, options);
    }
    const longJobs = this.#client.queue(LONG_JOBS);
    await longJobs.sendBatch(Array.from({ length: LONG_JOB_COUNT }, () => "job"));
    longJobs.work(async ({ id }, { attempt, signal }) => {
      if (attempt === 1) await new Promise((resolve) => signal.addEventListener("abort", resolve));
      this.#lostLeases.add(id);
    }, options);
    return {};
  }

  /** Waits up to `ms` for the queue to become empty, because a lost lease shows only when its job is delivered again. */
  async countLostLeases(ms: number): Promise<Measurements> {
    const endMs = performance.now() + ms;
    let unfinishedJobs: number;
    do {
      await pause(500);
      const { available, inFlight, delayed } = await this.#client.describeQueue(CALLS, {
        timeoutMs: ms,
      });
      unfinishedJobs = available + inFlight + delayed;
    } while (unfinishedJobs > 0 && performance.now() < endMs);
    return { lostLeases: this.#lostLeases.size, unfinishedJobs };
  }
}
