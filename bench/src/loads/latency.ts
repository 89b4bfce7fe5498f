/**
 * Sends single messages at a fixed rate without waiting for responses (open loop). Latency is measured from each
 * message's scheduled send time, so a stall counts for every message that it delays.
 */
import hdr, { type Histogram } from "hdr-histogram-js";
import type { Driver } from "../drivers/driver.ts";
import { BODY_BYTES, type Measurements } from "../load-protocol.ts";
import { bodySource, numberedBody, numberOf } from "./bodies.ts";
import { PreciseTimer } from "./precise-timer.ts";

/** The unmeasured start of a sample. */
const SKIPPED_SECONDS = 0.2;

/** The sender and the latencies of one sample. */
export class PacedSender {
  readonly #rate: number;
  readonly #count: number;
  readonly #confirmed = histogram();
  readonly #delivered = histogram();
  #startedMs = 0;
  #arrived = 0;

  constructor(rate: number, ms: number) {
    this.#rate = rate;
    this.#count = Math.ceil((SKIPPED_SECONDS + ms / 1_000) * rate);
  }

  /** Whether all messages have been delivered. */
  get isComplete(): boolean {
    return this.#arrived >= this.#count;
  }

  get measurements(): Measurements {
    return {
      operations: this.#count,
      confirmP50Ms: this.#confirmed.getValueAtPercentile(50) / 1_000,
      confirmP99Ms: this.#confirmed.getValueAtPercentile(99) / 1_000,
      endToEndP50Ms: this.#delivered.getValueAtPercentile(50) / 1_000,
      endToEndP99Ms: this.#delivered.getValueAtPercentile(99) / 1_000,
    };
  }

  /** Sends all messages, and waits for their confirmations. */
  async send(driver: Driver, bodyBytes: number): Promise<void> {
    const bodies = bodySource(bodyBytes);
    const timer = await PreciseTimer.start();
    const sends: Promise<void>[] = [];
    this.#startedMs = performance.now();
    for (let index = 0; index < this.#count; index += 1) {
      await timer.until(this.#dueMs(index));
      const sent = driver.send([numberedBody(index, bodies)]);
      sends.push(sent.then(() => this.#record(this.#confirmed, index)));
    }
    await Promise.all(sends);
    await timer.stop();
  }

  recordDelivery(body: Uint8Array): void {
    this.#arrived += 1;
    this.#record(this.#delivered, numberOf(body));
  }

  #dueMs(index: number): number {
    return this.#startedMs + (index * 1_000) / this.#rate;
  }

  #record(micros: Histogram, index: number): void {
    if (index < SKIPPED_SECONDS * this.#rate) return;
    micros.recordValue(Math.max(1, Math.round((performance.now() - this.#dueMs(index)) * 1_000)));
  }
}

/** Returns percentiles of the time until a send is confirmed and until its message is received. */
export async function measureLatency(
  driver: Driver,
  rate: number,
  ms: number,
): Promise<Measurements> {
  const sender = new PacedSender(rate, ms);
  const sent = sender.send(driver, BODY_BYTES);
  // Keep receiving while acknowledgements are in flight. Some systems never confirm them, so waiting would be unfair to
  // the others.
  const acknowledgements: Promise<void>[] = [];
  while (!sender.isComplete) {
    const messages = await driver.receive(100, 1_000);
    for (const body of messages.bodies) sender.recordDelivery(body);
    acknowledgements.push(messages.acknowledge());
  }
  await Promise.all([sent, ...acknowledgements]);
  return sender.measurements;
}

function histogram(): Histogram {
  return hdr.build({ lowestDiscernibleValue: 1, highestTrackableValue: 120_000_000 });
}
