/**
 * A sub-millisecond timer for open-loop load. Event-loop timers have a resolution of 1 ms and fire about 0.5 ms late,
 * which would be added to every measured latency. A worker thread can sleep with microsecond precision.
 */
import { once } from "node:events";
import { Worker } from "node:worker_threads";

/** The worker's source. It sleeps until the absolute time in each message and then replies. */
const WORKER_SOURCE = `
const { parentPort } = require("node:worker_threads");
const cell = new Int32Array(new SharedArrayBuffer(4));
parentPort.on("message", (untilMs) => {
  const left = untilMs - performance.timeOrigin - performance.now();
  if (left > 0) Atomics.wait(cell, 0, 0, left);
  parentPort.postMessage(untilMs);
});
parentPort.postMessage("ready");
`;

/** Wakes the main thread at a given time. It supports one pending wait. */
export class PreciseTimer {
  readonly #worker: Worker;
  #onWake: (() => void) | undefined;

  private constructor(worker: Worker) {
    this.#worker = worker;
    worker.on("message", () => this.#onWake?.());
  }

  static async start(): Promise<PreciseTimer> {
    const worker = new Worker(WORKER_SOURCE, { eval: true });
    await once(worker, "message");
    return new PreciseTimer(worker);
  }

  /** Resolves when `performance.now()` reaches `dueMs`, or immediately if that time has passed. */
  until(dueMs: number): Promise<void> {
    if (performance.now() >= dueMs) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onWake = resolve;
      this.#worker.postMessage(performance.timeOrigin + dueMs);
    });
  }

  async stop(): Promise<void> {
    await this.#worker.terminate();
  }
}
