/**
 * Workload W1: sends, receives and acknowledges batches concurrently. Only acknowledged messages count. Senders wait
 * when they are `window` messages ahead of the acknowledgements, so the backlog stays bounded.
 */
import { setTimeout as pause } from "node:timers/promises";
import { bodySource } from "../bodies.ts";
import type { Driver } from "../driver.ts";
import type { Measurements, Milestones } from "../load-protocol.ts";
import type { Tuning } from "../systems/system.ts";

/** Runs W1 and returns the rate of acknowledged messages. */
export async function throughput(
  driver: Driver,
  options: {
    readonly tuning: Tuning;
    readonly bodyBytes: number;
    readonly warmUpSeconds: number;
    readonly seconds: number;
    readonly window: number;
  },
  milestones: Milestones,
): Promise<Measurements> {
  const { batch, senders, receivers } = options.tuning;
  const bodies = bodySource(options.bodyBytes);
  let sent = 0;
  let done = 0;
  let running = true;
  const send = async (): Promise<void> => {
    while (running) {
      if (sent - done > options.window) {
        await pause(1);
        continue;
      }
      sent += batch;
      await driver.send(Array.from({ length: batch }, bodies));
    }
  };
  const work = async (): Promise<void> => {
    while (running) {
      const messages = await driver.receive(batch, 1_000);
      await messages.acknowledge();
      done += messages.bodies.length;
    }
  };
  const all = [
    ...Array.from({ length: senders }, send),
    ...Array.from({ length: receivers }, work),
  ];
  for (const one of all) one.catch(fail);
  await pause(options.warmUpSeconds * 1_000);
  milestones.begin();
  const [doneBefore, startedMs] = [done, performance.now()];
  await pause(options.seconds * 1_000);
  const messages = done - doneBefore;
  const tookMs = performance.now() - startedMs;
  milestones.end();
  running = false;
  return { messages, perSecond: (messages * 1_000) / tookMs };
}

function fail(error: unknown): void {
  console.error(error);
  process.exit(1);
}
