/**
 * Generates samples of signed SQS calls. Each caller has its own connection and sends before it receives, so the queue
 * stays short. Failed calls and empty receives are counted separately, because a server can answer them more cheaply.
 */
import { setTimeout as pause } from "node:timers/promises";
import { BODY_BYTES, type Measurements, type SqsSpec } from "../load-protocol.ts";
import { RawSqsDriver } from "../sqs/raw-driver.ts";
import { textSource } from "./bodies.ts";

const VISIBILITY_TIMEOUT_SECONDS = 30;
const RETRY_DELAY_MS = 100;

/** The SQS callers of one queue. It runs one sample at a time. */
export class SqsLoad {
  readonly #urls: readonly string[];
  readonly #queue: string;
  readonly #bodies = textSource(BODY_BYTES);
  readonly #drivers = new Map<number, RawSqsDriver>();
  #counts = { operations: 0, failedCalls: 0, emptyReceives: 0 };

  constructor(urls: readonly string[], queue: string) {
    this.#urls = urls;
    this.#queue = queue;
  }

  async createQueue(): Promise<void> {
    const driver = await this.#connect(0);
    await driver.createQueue(VISIBILITY_TIMEOUT_SECONDS);
    driver.close();
  }

  /** Starts cycles for `ms` milliseconds. The rate includes the time to connect and to complete the last cycle. */
  async run(spec: SqsSpec, ms: number): Promise<Measurements> {
    this.#counts = { operations: 0, failedCalls: 0, emptyReceives: 0 };
    const [startedMs, loop] = [performance.now(), performance.eventLoopUtilization()];
    await Promise.all(
      Array.from({ length: spec.callers }, (_, caller) => this.#callUntil(startedMs + ms, caller)),
    );
    const perSecond = (this.#counts.operations * 1_000) / (performance.now() - startedMs);
    const loadPercent = 100 * performance.eventLoopUtilization(loop).utilization;
    return { perSecond, loadPercent, ...this.#counts };
  }

  async #callUntil(endMs: number, caller: number): Promise<void> {
    while (performance.now() < endMs) {
      let driver = this.#drivers.get(caller);
      // Servers close idle connections. A server that refuses a new one has exited, which fails the sample.
      if (driver === undefined || !driver.isOpen) {
        driver = await this.#connect(caller % this.#urls.length);
        this.#drivers.set(caller, driver);
      }
      try {
        await this.#cycle(driver);
      } catch (error) {
        if (this.#counts.failedCalls === 0) console.error(`An SQS call failed: ${String(error)}`);
        this.#counts.failedCalls += 1;
        await pause(RETRY_DELAY_MS);
      }
    }
  }

  async #cycle(driver: RawSqsDriver): Promise<void> {
    const counts = this.#counts;
    await driver.send(this.#bodies());
    counts.operations += 1;
    const [handle] = await driver.receive(1);
    if (handle === undefined) {
      counts.emptyReceives += 1;
      return;
    }
    counts.operations += 1;
    await driver.delete(handle);
    counts.operations += 1;
  }

  #connect(node: number): Promise<RawSqsDriver> {
    const url = this.#urls[node] ?? "";
    return RawSqsDriver.open(url, `${url}/000000000000/${this.#queue}`);
  }
}
