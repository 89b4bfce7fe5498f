/**
 * Generates samples of load through a native client. Receivers take only as many messages as the senders add, to
 * within one batch, so an empty queue is empty again after each sample and a backlog keeps its size.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type Batch, type Driver, NO_MESSAGES } from "../drivers/driver.ts";
import { BODY_BYTES, type Measurements, type Tuning } from "../load-protocol.ts";
import { bodySource } from "./bodies.ts";

interface NativeLoadSpec extends Tuning {
  /** Senders stay at most this many messages ahead of the acknowledgements. */
  readonly window: number;
}

/** The senders and receivers of one queue. It runs one sample at a time. */
export class NativeLoad {
  readonly #bodies = bodySource(BODY_BYTES);
  readonly #idleReceivers: (() => void)[] = [];
  #isSending = false;
  #sent = 0;
  /** The messages that have been received, plus a full batch for each receive in progress. */
  #requested = 0;
  #acknowledged = 0;
  #failedCalls = 0;

  /** Sends for `ms` milliseconds. The rate includes the time until the last message is acknowledged. */
  async run(driver: Driver, spec: NativeLoadSpec, ms: number): Promise<Measurements> {
    const [before, startedMs] = [this.#acknowledged, performance.now()];
    this.#failedCalls = 0;
    this.#isSending = true;
    setTimeout(() => {
      this.#isSending = false;
      for (const wake of this.#idleReceivers.splice(0)) wake();
    }, ms);
    await Promise.all([
      ...Array.from({ length: spec.senders }, () => this.#send(driver, spec)),
      ...Array.from({ length: spec.receivers }, () => this.#receive(driver, spec)),
    ]);
    const operations = this.#acknowledged - before;
    const perSecond = (operations * 1_000) / (performance.now() - startedMs);
    return { operations, perSecond, failedCalls: this.#failedCalls };
  }

  async #send(driver: Driver, { batch, window }: NativeLoadSpec): Promise<void> {
    while (this.#isSending) {
      if (this.#sent - this.#acknowledged > window) {
        await pause(1);
        continue;
      }
      this.#sent += batch;
      this.#idleReceivers.pop()?.();
      await driver.send(Array.from({ length: batch }, this.#bodies));
    }
  }

  async #receive(driver: Driver, { batch }: NativeLoadSpec): Promise<void> {
    while (this.#isSending || this.#requested < this.#sent) {
      if (this.#requested >= this.#sent) {
        await new Promise<void>((resolve) => this.#idleReceivers.push(resolve));
        continue;
      }
      this.#requested += batch;
      const messages = await driver.receive(batch, 1_000).catch(this.#onFailedReceive);
      this.#requested -= batch - messages.bodies.length;
      await messages.acknowledge();
      this.#acknowledged += messages.bodies.length;
    }
  }

  /** A receive has a shorter deadline than the other calls, so it can time out during a stall that they survive. */
  readonly #onFailedReceive = (error: unknown): Batch => {
    if (this.#failedCalls === 0) console.error(`A receive failed: ${String(error)}`);
    this.#failedCalls += 1;
    return NO_MESSAGES;
  };
}

/** Adds a backlog to the queue. */
export async function fill(
  driver: Driver,
  { batch, senders }: Tuning,
  messages: number,
): Promise<Measurements> {
  const bodies = bodySource(BODY_BYTES);
  let left = messages;
  const send = async (): Promise<void> => {
    while (left > 0) {
      const length = Math.min(batch, left);
      left -= length;
      await driver.send(Array.from({ length }, bodies));
    }
  };
  await Promise.all(Array.from({ length: senders }, send));
  return { operations: messages };
}
