/**
 * Workload W7: runs four SQS actions in separate phases, each with many concurrent callers, to measure latency and CPU
 * time per action. The messages that one phase sends are received and deleted by the next phases. The queue therefore
 * ends empty, and the in-flight limit is never exceeded.
 */
import hdr from "hdr-histogram-js";
import { textSource } from "../bodies.ts";
import type { Assignment, Measurements, Milestones, SqsSpec } from "../load-protocol.ts";
import { BATCH, type SqsDriver } from "../sqs/driver.ts";
import { RawSqsDriver } from "../sqs/raw-driver.ts";
import { SdkSqsDriver } from "../sqs/sdk-driver.ts";

/** Calls per phase during the warm-up. Short rounds make it end at about the same time for every system. */
const WARM_UP_CALLS = 500;
/** Long enough that no message is redelivered. */
const VISIBILITY_TIMEOUT_SECONDS = 600;

const PHASES = ["sendBatch", "receive", "deleteBatch", "send"] as const;
type Phase = (typeof PHASES)[number];

/** Runs W7 and returns the call rate and latency percentiles of each action, and the call rate of all four together. */
export async function sqs(
  assignment: Assignment,
  work: SqsSpec,
  milestones: Milestones,
): Promise<Measurements> {
  const [url = ""] = assignment.target.addresses;
  const queueUrl = `${url}/000000000000/${assignment.queue}`;
  const admin = await RawSqsDriver.open(url, queueUrl, work.credentials);
  await admin.createQueue(VISIBILITY_TIMEOUT_SECONDS);
  admin.close();
  const drivers = await openDrivers(url, queueUrl, work);
  const bodies = textSource(assignment.bodyBytes);
  const warmMs = performance.now() + assignment.warmUpSeconds * 1_000;
  while (performance.now() < warmMs) await round({ drivers, bodies, calls: WARM_UP_CALLS });
  const measurements = await round({ drivers, bodies, calls: work.calls }, milestones);
  for (const driver of drivers) driver.close();
  // Every phase makes the same number of calls, so the overall rate is the harmonic mean of their rates.
  const secondsPerCall = PHASES.map((name) => 1 / (measurements[`${name}CallsPerSecond`] ?? 0));
  const allCallsPerSecond = PHASES.length / secondsPerCall.reduce((sum, each) => sum + each);
  return { allCallsPerSecond, ...measurements };
}

/** Returns one driver per caller. With the SDK, all callers share one client and its connection pool. */
async function openDrivers(
  url: string,
  queueUrl: string,
  work: SqsSpec,
): Promise<readonly SqsDriver[]> {
  const { callers, credentials, generator } = work;
  const slots = Array.from({ length: callers });
  if (generator === "raw") {
    return Promise.all(slots.map(() => RawSqsDriver.open(url, queueUrl, credentials)));
  }
  const shared = new SdkSqsDriver(url, queueUrl, credentials);
  return slots.map(() => shared);
}

interface Round {
  readonly drivers: readonly SqsDriver[];
  readonly bodies: () => string;
  /** Calls per phase. */
  readonly calls: number;
}

async function round(options: Round, milestones?: Milestones): Promise<Measurements> {
  const { bodies } = options;
  const received: (readonly string[])[] = [];
  const receive = async (driver: SqsDriver): Promise<void> => {
    const handles = await driver.receive();
    // A short response would be cheaper than a full one, and the rates of two systems would not be comparable.
    if (handles.length < BATCH) {
      throw new Error(`ReceiveMessage returned ${handles.length} messages instead of ${BATCH}`);
    }
    received.push(handles);
  };
  const remove = async (driver: SqsDriver): Promise<void> => {
    const handles = received.pop();
    if (handles !== undefined) await driver.deleteBatch(handles);
  };
  const phase = (name: Phase, call: (driver: SqsDriver) => Promise<void>): Promise<Measurements> =>
    runPhase({ ...options, name, call }, milestones);
  return {
    ...(await phase("sendBatch", (driver) =>
      driver.sendBatch(Array.from({ length: BATCH }, bodies)),
    )),
    ...(await phase("receive", receive)),
    ...(await phase("deleteBatch", remove)),
    ...(await phase("send", (driver) => driver.send(bodies()))),
    ...(await drain(options)),
  };
}

async function runPhase(
  options: Round & { readonly name: Phase; readonly call: (driver: SqsDriver) => Promise<void> },
  milestones?: Milestones,
): Promise<Measurements> {
  const micros = hdr.build({ lowestDiscernibleValue: 1, highestTrackableValue: 120_000_000 });
  let left = options.calls;
  const work = async (driver: SqsDriver): Promise<void> => {
    while (left > 0) {
      left -= 1;
      const began = performance.now();
      await options.call(driver);
      micros.recordValue(Math.max(1, Math.round((performance.now() - began) * 1_000)));
    }
  };
  milestones?.begin();
  const beganMs = performance.now();
  await Promise.all(options.drivers.map(work));
  const tookMs = performance.now() - beganMs;
  milestones?.end({ name: options.name, calls: options.calls });
  return {
    [`${options.name}CallsPerSecond`]: (options.calls * 1_000) / tookMs,
    [`${options.name}P50Ms`]: micros.getValueAtPercentile(50) / 1_000,
    [`${options.name}P99Ms`]: micros.getValueAtPercentile(99) / 1_000,
  };
}

/** Deletes the messages left by the single-send phase. This is not measured. */
async function drain({ drivers }: Round): Promise<Measurements> {
  const work = async (driver: SqsDriver): Promise<void> => {
    for (;;) {
      const handles = await driver.receive();
      if (handles.length === 0) return;
      await driver.deleteBatch(handles);
    }
  };
  await Promise.all(drivers.map(work));
  return {};
}
