/** Generates samples of 1 KiB jobs for the empty handler of a library's own worker. */
import { setTimeout as pause } from "node:timers/promises";
import type { Driver } from "../drivers/driver.ts";
import { BATCH_WINDOW, type Measurements, type Tuning } from "../load-protocol.ts";
import { CONCURRENCY } from "./application.ts";
import { bodySource } from "./bodies.ts";
import { PacedSender } from "./latency.ts";

const JOB_BYTES = 1_024;

/** A worker that keeps running between samples, and its producer. */
export class WorkerLoad {
  readonly #driver: Driver;
  #onJob: ((body: Uint8Array) => void) | undefined;

  constructor(driver: Driver) {
    if (driver.work === undefined) throw new Error("this system's driver has no worker");
    driver.work(CONCURRENCY, (body) => this.#onJob?.(body));
    this.#driver = driver;
  }

  /** Sends batches for `ms` milliseconds. The rate includes the time until the last job has run. */
  async runBatches({ batch, senders }: Tuning, ms: number): Promise<Measurements> {
    const bodies = bodySource(JOB_BYTES);
    const jobs = { sent: 0, handled: 0 };
    this.#onJob = () => {
      jobs.handled += 1;
    };
    const startedMs = performance.now();
    const send = async (): Promise<void> => {
      while (performance.now() < startedMs + ms) {
        if (jobs.sent - jobs.handled > BATCH_WINDOW) {
          await pause(1);
          continue;
        }
        jobs.sent += batch;
        await this.#driver.send(Array.from({ length: batch }, bodies));
      }
    };
    await Promise.all(Array.from({ length: senders }, send));
    while (jobs.handled < jobs.sent) await pause(1);
    return {
      operations: jobs.sent,
      perSecond: (jobs.sent * 1_000) / (performance.now() - startedMs),
    };
  }

  /** Sends single jobs at a fixed rate, and measures the time until each handler starts. */
  async runPaced(rate: number, ms: number): Promise<Measurements> {
    const sender = new PacedSender(rate, ms);
    this.#onJob = (body) => sender.recordDelivery(body);
    await sender.send(this.#driver, JOB_BYTES);
    while (!sender.isComplete) await pause(10);
    return sender.measurements;
  }
}
