/**
 * Workload W7: runs four SQS actions in separate phases, each with many concurrent callers, to measure latency and CPU
 * time per action. The messages that one phase sends are received and deleted by the next phases. The queue therefore
 * ends empty, and the in-flight limit is never exceeded.
 */
import { createClient } from "@kqueuey/client";
import hdr from "hdr-histogram-js";
import { textSource } from "../bodies.ts";
import type { Assignment, Measurements, Milestones, SqsSpec } from "../load-protocol.ts";
import { BATCH, type SqsDriver } from "../sqs/driver.ts";
import { RawSqsDriver } from "../sqs/raw-driver.ts";
import { SdkSqsDriver } from "../sqs/sdk-driver.ts";

/** Unmeasured rounds that let V8 optimise the servers first. */
const WARM_UP_ROUNDS = 3;

type Phase = "send" | "sendBatch" | "receive" | "deleteBatch";

/** Runs W7 and returns the call rate and latency percentiles of each action. */
export async function sqs(
  assignment: Assignment,
  work: SqsSpec,
  milestones: Milestones,
): Promise<Measurements> {
  const [url = ""] = assignment.target.addresses;
  const { queue } = assignment;
  const client = createClient({ endpoints: assignment.target.addresses, name: "bench" });
  await client.createQueue(queue, { attributes: { visibilityTimeoutMs: 600_000 } });
  await client.close();
  const drivers = await openDrivers(url, `${url}/000000000000/${queue}`, work);
  const bodies = textSource(assignment.bodyBytes);
  for (let done = 0; done < WARM_UP_ROUNDS; done += 1) {
    await round({ drivers, bodies, calls: work.calls });
  }
  const measurements = await round({ drivers, bodies, calls: work.calls }, milestones);
  for (const driver of drivers) driver.close();
  return measurements;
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
    if (handles.length > 0) received.push(handles);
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
