/**
 * Workload W1: sends, receives and acknowledges batches concurrently. Only acknowledged messages count. Senders wait
 * when they are `window` messages ahead of the acknowledgements, so the backlog stays bounded.
 */
import { setTimeout as pause } from "node:timers/promises";
import { bodySource } from "../bodies.ts";
import type { Driver } from "../driver.ts";
import type { Measurements, Milestones, Tuning } from "../load-protocol.ts";

/** The part of the warm-up whose rate `earlyRateRatio` compares with the warm rate. */
const EARLY_FROM_SECONDS = 3;
const EARLY_UNTIL_SECONDS = 8;

/** Runs W1 and returns the rate of acknowledged messages. */
export async function throughput(
  driver: Driver,
  options: {
    readonly tuning: Tuning;
    readonly bodyBytes: number;
    readonly warmUpSeconds: number;
    readonly seconds: number;
    readonly window: number;
    /** The drivers that each receive a copy of every message. By default, only the sending driver receives. */
    readonly subscribers?: readonly Driver[];
  },
  milestones: Milestones,
): Promise<Measurements> {
  const { batch, senders, receivers } = options.tuning;
  const { subscribers = [driver] } = options;
  const bodies = bodySource(options.bodyBytes);
  let sent = 0;
  let done = 0;
  let running = true;
  const send = async (): Promise<void> => {
    while (running) {
      if (sent - done / subscribers.length > options.window) {
        await pause(1);
        continue;
      }
      sent += batch;
      await driver.send(Array.from({ length: batch }, bodies));
    }
  };
  const work = async (subscriber: Driver): Promise<void> => {
    while (running) {
      const messages = await subscriber.receive(batch, 1_000);
      await messages.acknowledge();
      done += messages.bodies.length;
    }
  };
  const all = [
    ...Array.from({ length: senders }, send),
    ...subscribers.flatMap((each) => Array.from({ length: receivers }, () => work(each))),
  ];
  for (const one of all) one.catch(fail);
  const measure = async (seconds: number): Promise<{ messages: number; perSecond: number }> => {
    const [doneBefore, startedMs] = [done, performance.now()];
    await pause(seconds * 1_000);
    const messages = done - doneBefore;
    return { messages, perSecond: (messages * 1_000) / (performance.now() - startedMs) };
  };
  const [early] = await Promise.all([
    options.warmUpSeconds < EARLY_UNTIL_SECONDS
      ? undefined
      : pause(EARLY_FROM_SECONDS * 1_000).then(() =>
          measure(EARLY_UNTIL_SECONDS - EARLY_FROM_SECONDS),
        ),
    pause(options.warmUpSeconds * 1_000),
  ]);
  milestones.begin();
  const warm = await measure(options.seconds);
  milestones.end();
  running = false;
  if (early === undefined || warm.messages === 0) return warm;
  return { ...warm, earlyRateRatio: early.perSecond / warm.perSecond };
}

function fail(error: unknown): void {
  console.error(error);
  process.exit(1);
}
