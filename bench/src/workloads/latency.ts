/**
 * Workload W2: sends single messages at a fixed rate without waiting for responses (open loop). Latency is measured
 * from each message's scheduled send time, so a stall counts for every message that it delays.
 */
import hdr, { type Histogram } from "hdr-histogram-js";
import { bodySource, numberedBody, numberOf } from "../bodies.ts";
import type { Driver } from "../driver.ts";
import type { Measurements, Milestones } from "../load-protocol.ts";
import { PreciseTimer } from "../precise-timer.ts";

/** Runs W2 and returns percentiles of the time until the send is confirmed and until the message is received. */
export async function latency(
  driver: Driver,
  options: {
    readonly bodyBytes: number;
    readonly warmUpSeconds: number;
    readonly seconds: number;
    readonly rate: number;
  },
  milestones?: Milestones,
): Promise<Measurements> {
  const bodies = bodySource(options.bodyBytes);
  const confirmed = histogram();
  const delivered = histogram();
  const skipped = options.warmUpSeconds * options.rate;
  const count = skipped + options.seconds * options.rate;
  const timer = await PreciseTimer.start();
  const startedMs = performance.now();
  const dueMs = (index: number): number => startedMs + (index * 1_000) / options.rate;
  const record = (into: Histogram, index: number): void => {
    if (index < skipped) return;
    into.recordValue(Math.max(1, Math.round((performance.now() - dueMs(index)) * 1_000)));
  };
  let arrived = 0;
  // Keep receiving while acknowledgements are in flight. Some systems never confirm them, so waiting would be unfair to
  // the others.
  const acknowledging: Promise<void>[] = [];
  const drain = async (): Promise<void> => {
    while (arrived < count) {
      const messages = await driver.receive(100, 1_000);
      for (const body of messages.bodies) record(delivered, numberOf(body));
      acknowledging.push(messages.acknowledge());
      arrived += messages.bodies.length;
    }
  };
  const draining = drain();
  const pending: Promise<void>[] = [];
  for (let index = 0; index < count; index += 1) {
    if (index === skipped) milestones?.begin();
    await timer.until(dueMs(index));
    const sending = driver.send([numberedBody(index, bodies)]).then(() => record(confirmed, index));
    pending.push(sending);
  }
  await Promise.all(pending);
  await draining;
  milestones?.end();
  await Promise.all(acknowledging);
  await timer.stop();
  return { ...percentiles("confirm", confirmed), ...percentiles("endToEnd", delivered) };
}

function histogram(): Histogram {
  return hdr.build({ lowestDiscernibleValue: 1, highestTrackableValue: 120_000_000 });
}

function percentiles(name: string, from: Histogram): Record<string, number> {
  return {
    [`${name}P50Ms`]: from.getValueAtPercentile(50) / 1_000,
    [`${name}P99Ms`]: from.getValueAtPercentile(99) / 1_000,
    [`${name}P999Ms`]: from.getValueAtPercentile(99.9) / 1_000,
    [`${name}MaxMs`]: from.maxValue / 1_000,
  };
}
