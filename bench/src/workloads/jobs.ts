/**
 * Workload W8: the typical use of a job library, where a producer adds jobs and the library's worker runs a handler for
 * each. The first phase measures maximum throughput. The second sends single jobs at a fixed rate and measures the time
 * from each job's scheduled send to the start of its handler. Each phase has its own warm-up, because single jobs run
 * other code than batches, and the first phase leaves background work behind.
 */
import { setTimeout as pause } from "node:timers/promises";
import hdr from "hdr-histogram-js";
import { bodySource, numberedBody, numberOf } from "../bodies.ts";
import type { Driver } from "../driver.ts";
import type { JobsSpec, Measurements, Milestones, Tuning } from "../load-protocol.ts";
import { PreciseTimer } from "../precise-timer.ts";

interface Options extends JobsSpec {
  readonly tuning: Tuning;
  readonly bodyBytes: number;
  readonly warmUpSeconds: number;
}

/** Runs both phases of W8 and returns the job rate and the latency percentiles. */
export async function jobs(
  driver: Driver,
  options: Options,
  milestones: Milestones,
): Promise<Measurements> {
  let handled = 0;
  let onHandlerStart = (_body: Uint8Array): void => {};
  const handle = (body: Uint8Array): void => {
    handled += 1;
    onHandlerStart(body);
  };
  if (driver.work === undefined)
    throw new Error("this system's driver has no worker, so it cannot run W8");
  driver.work(options.concurrency, handle).catch(fail);
  const rate = await measureThroughput(driver, { ...options, handled: () => handled }, milestones);
  const latencies = hdr.build({ lowestDiscernibleValue: 1, highestTrackableValue: 120_000_000 });
  const skipped = options.warmUpSeconds * options.rate;
  const count = skipped + options.seconds * options.rate;
  const before = handled;
  const timer = await PreciseTimer.start();
  const startedMs = performance.now();
  const dueMs = (index: number): number => startedMs + (index * 1_000) / options.rate;
  onHandlerStart = (body) => {
    const index = numberOf(body);
    if (index < skipped) return;
    const lateMs = performance.now() - dueMs(index);
    latencies.recordValue(Math.max(1, Math.round(lateMs * 1_000)));
  };
  const bodies = bodySource(options.bodyBytes);
  const sending: Promise<void>[] = [];
  for (let index = 0; index < count; index++) {
    if (index === skipped) milestones.begin();
    await timer.until(dueMs(index));
    sending.push(driver.send([numberedBody(index, bodies)]));
  }
  await Promise.all(sending);
  while (handled - before < count) await pause(10);
  milestones.end({ name: "paced", calls: count - skipped });
  await timer.stop();
  return {
    ...rate,
    handlerP50Ms: latencies.getValueAtPercentile(50) / 1_000,
    handlerP99Ms: latencies.getValueAtPercentile(99) / 1_000,
  };
}

/** Measures the maximum jobs per second. Senders stay at most `window` jobs ahead of the handlers. */
async function measureThroughput(
  driver: Driver,
  options: Options & { handled(): number },
  milestones: Milestones,
): Promise<Measurements> {
  const { batch, senders } = options.tuning;
  const bodies = bodySource(options.bodyBytes);
  let sent = 0;
  let isRunning = true;
  const send = async (): Promise<void> => {
    while (isRunning) {
      if (sent - options.handled() > options.window) {
        await pause(1);
        continue;
      }
      sent += batch;
      await driver.send(Array.from({ length: batch }, bodies));
    }
  };
  const all = Promise.all(Array.from({ length: senders }, send));
  all.catch(fail);
  await pause(options.warmUpSeconds * 1_000);
  milestones.begin();
  const [before, startedMs] = [options.handled(), performance.now()];
  await pause(options.seconds * 1_000);
  const messages = options.handled() - before;
  const perSecond = (messages * 1_000) / (performance.now() - startedMs);
  milestones.end();
  isRunning = false;
  await all;
  while (options.handled() < sent) await pause(10);
  return { messages, perSecond };
}

function fail(error: unknown): void {
  console.error(error);
  process.exit(1);
}
