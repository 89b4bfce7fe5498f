/** Workload W1b: sends a fixed number of messages as fast as possible, then receives and acknowledges them all. */

import { bodySource } from "../bodies.ts";
import type { Driver } from "../driver.ts";
import type { Measurements, Tuning } from "../load-protocol.ts";

interface FillOptions {
  readonly tuning: Tuning;
  readonly bodyBytes: number;
  readonly messages: number;
}

/** Sends `options.messages` messages and returns the send rate. */
export async function fill(driver: Driver, options: FillOptions): Promise<Measurements> {
  const { batch, senders } = options.tuning;
  const bodies = bodySource(options.bodyBytes);
  const startedMs = performance.now();
  let left = options.messages;
  const send = async (): Promise<void> => {
    while (left > 0) {
      const size = Math.min(batch, left);
      left -= size;
      await driver.send(Array.from({ length: size }, bodies));
    }
  };
  await Promise.all(Array.from({ length: senders }, send));
  return { fillPerSecond: (options.messages * 1_000) / (performance.now() - startedMs) };
}

/** Fills the queue, drains it, and returns both rates. */
export async function fillDrain(driver: Driver, options: FillOptions): Promise<Measurements> {
  const filled = await fill(driver, options);
  const { batch, receivers } = options.tuning;
  const startedMs = performance.now();
  let left = options.messages;
  const work = async (): Promise<void> => {
    while (left > 0) {
      const messages = await driver.receive(batch, 1_000);
      await messages.acknowledge();
      left -= messages.bodies.length;
    }
  };
  await Promise.all(Array.from({ length: receivers }, work));
  const drainPerSecond = (options.messages * 1_000) / (performance.now() - startedMs);
  return { ...filled, drainPerSecond };
}
