/**
 * The load process of `compare-versions.ts`. It generates load only while a sample is being measured.
 *
 * It is bundled with the drivers of each compared checkout, so the paths and names of its value imports must also exist
 * in older versions.
 */
import { setTimeout as pause } from "node:timers/promises";
import { bodySource } from "./bodies.ts";
import { openDriver } from "./drivers/open.ts";
import type { Measurements, Target } from "./load-protocol.ts";
import { RawSqsDriver } from "./sqs/raw-driver.ts";
import { latency } from "./workloads/latency.ts";

/** The workloads that can be compared: batches, latency, single messages, and the SQS API over raw HTTP. */
export type WorkloadName = "W1" | "W2" | "W3" | "W7";

/**
 * A command that the parent process sends to this load generator. If `target` is set, the generator connects to that
 * cluster and prepares the workload `kind`. Otherwise it measures for `ms` milliseconds.
 */
export interface LoadCommand {
  readonly target?: Target;
  readonly kind?: WorkloadName | undefined;
  readonly ms?: number;
}

/** Senders stay at most `window` messages ahead of the receivers. */
const SINGLE = { callers: 32, messages: 1, window: 5_000 } as const;
const BATCHES = { callers: 8, messages: 500, window: 20_000 } as const;
const LATENCY_RATE = 500;
const SQS_CALLERS = 32;
const SQS_BATCH = 10;
const BODY_BYTES = 128;
/** The unmeasured start of each sample. Batches are smaller just after an idle period. */
const SETTLE_MS = 200;
const QUEUE = "bench";

let measure: (ms: number) => Promise<Measurements> = measureRate;
let isActive = false;
let sent = 0;
let done = 0;

process.on("message", (command: LoadCommand) => {
  const result =
    command.target === undefined
      ? measure(command.ms ?? 0)
      : connect(command.target, command.kind ?? "W3");
  result.then(
    (measurements) => process.send?.(measurements),
    (error: unknown) => fail(error),
  );
});

async function connect(target: Target, kind: WorkloadName): Promise<Measurements> {
  const driver = await openDriver(target);
  await driver.open(QUEUE);
  if (kind === "W2") {
    const load = { bodyBytes: BODY_BYTES, rate: LATENCY_RATE, warmUpSeconds: SETTLE_MS / 1_000 };
    measure = (ms) => latency(driver, { ...load, seconds: ms / 1_000 });
    return {};
  }
  const bodies = bodySource(BODY_BYTES);
  if (kind === "W7") {
    const [url = ""] = target.addresses;
    const text = Buffer.from(bodies()).toString("hex").slice(0, BODY_BYTES);
    for (let i = 0; i < SQS_CALLERS; i++) {
      const caller = await RawSqsDriver.open(url, `${url}/000000000000/${QUEUE}`, undefined);
      callSqs(caller, text).catch(fail);
    }
    return {};
  }
  const { callers, messages, window } = kind === "W1" ? BATCHES : SINGLE;
  const send = async (): Promise<void> => {
    if (sent - done > window) return void (await pause(1));
    sent += messages;
    await driver.send(Array.from({ length: messages }, bodies));
  };
  const work = async (): Promise<void> => {
    const batch = await driver.receive(messages, 1_000);
    await batch.acknowledge();
    done += batch.bodies.length;
  };
  for (let i = 0; i < callers; i++) {
    whileActive(send).catch(fail);
    forever(work).catch(fail);
  }
  return {};
}

/** Measures messages per second, or for W7 rounds of four calls per second. */
async function measureRate(ms: number): Promise<Measurements> {
  isActive = true;
  await pause(SETTLE_MS);
  const [before, beganMs] = [done, performance.now()];
  await pause(ms);
  const perSecond = ((done - before) * 1_000) / (performance.now() - beganMs);
  isActive = false;
  while (sent > done) await pause(5);
  return { perSecond };
}

/** Repeats the four SQS actions. Each round sends ten messages and deletes up to ten, which may be another caller's. */
async function callSqs(caller: RawSqsDriver, text: string): Promise<never> {
  const bodies = Array.from({ length: SQS_BATCH - 1 }, () => text);
  const round = async (): Promise<void> => {
    sent += 1;
    await caller.send(text);
    await caller.sendBatch(bodies);
    const handles = await caller.receive();
    if (handles.length > 0) await caller.deleteBatch(handles);
    done += 1;
  };
  return await whileActive(round);
}

async function whileActive(step: () => Promise<void>): Promise<never> {
  return await forever(async () => {
    if (isActive) await step();
    else await pause(1);
  });
}

async function forever(step: () => Promise<void>): Promise<never> {
  for (;;) await step();
}

function fail(error: unknown): void {
  console.error(error);
  process.exit(1);
}
