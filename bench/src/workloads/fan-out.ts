/** Workload W9: runs another workload through a topic. Each subscriber has its own client, and the first publishes. */
import type { Driver } from "../driver.ts";
import { openDriver } from "../drivers/open.ts";
import type { Assignment, FanOutSpec, Measurements, Milestones } from "../load-protocol.ts";
import { fill } from "./fill.ts";
import { latency } from "./latency.ts";
import { throughput } from "./throughput.ts";

const RECEIVERS_PER_QUEUE_MAX = 2;

/** Subscribes the queues and runs the load. Throughput counts acknowledged copies. */
export async function fanOut(
  assignment: Assignment,
  spec: FanOutSpec,
  milestones: Milestones,
): Promise<Measurements> {
  const publisher = await openSubscriber(assignment, 0);
  const subscribers = [publisher];
  while (subscribers.length < spec.subscribers)
    subscribers.push(await openSubscriber(assignment, subscribers.length));
  const { load } = spec;
  if (load.kind === "latency")
    return await latency(publisher, { ...assignment, ...load }, milestones);
  if (load.kind === "throughput") {
    const receivers = Math.min(assignment.tuning.receivers, RECEIVERS_PER_QUEUE_MAX);
    const tuning = { ...assignment.tuning, receivers };
    return await throughput(publisher, { ...assignment, ...load, tuning, subscribers }, milestones);
  }
  milestones.begin();
  const filled = await fill(publisher, { ...assignment, ...load });
  for (const subscriber of subscribers) {
    let depth = 0;
    while (depth < load.messages) depth = await subscriber.depth();
  }
  milestones.end();
  return { ...filled, messages: load.messages };
}

async function openSubscriber({ target, queue }: Assignment, index: number): Promise<Driver> {
  const driver = await openDriver(target);
  if (driver.subscribe === undefined)
    throw new Error(`the driver "${target.driver}" has no topics`);
  await driver.subscribe(queue, `${queue}-${index}`);
  return driver;
}
