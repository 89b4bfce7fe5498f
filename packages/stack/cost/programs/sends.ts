/** The programs whose sends are at risk of being refused, or of being dropped as duplicates. */
import { assert, nodeId } from "@kqueuey/base";
import type { StackCluster } from "../../src/cluster/stack-cluster.ts";
import { CLUSTER, MIB } from "../cluster.ts";
import { type Handler, workFor } from "./application.ts";
import type { Program } from "./measure-program.ts";

const BURST = { sends: 10_000, bodyBytes: 10_000, queues: 10, syncMs: 500 };
const HOUR_MS = 3_600_000;
const WEEK_HOURS = 7 * 24;
/** The nodes run for this long in each skipped hour. */
const AWAKE_MS = 2_000;
/** Moving the origin of a monotonic clock makes that clock jump. */
const SKIPPING_CLOCK = { driftPpm: 0, originMs: 0, wallOffsetMs: 0 };

/** The workers start after the burst, so the longest wait includes the time that the burst took. */
export const SLOW_DISK: Program = {
  description:
    "10,000 concurrent sends of 10 KB to ten queues, on a disk that needs 500 ms for a write",
  // Segments have their default size, because the node could not prepare smaller ones in time.
  cluster: { nodes: 1, sizes: { ...CLUSTER.sizes, walSegmentBytes: 64 * MIB } },
  async run(app) {
    const { sim } = app.stack;
    const queueOf = (index: number): string => `jobs-${index % BURST.queues}`;
    const queues = Array.from({ length: BURST.queues }, (_, index) => queueOf(index));
    for (const queue of queues) await app.createQueue(queue);
    const disks = sim.ids.map((id) => sim.disk(id).faults);
    for (const disk of disks)
      Object.assign(disk, { slowSync: { of: 1, outOf: 1 }, slowSyncMs: BURST.syncMs });
    const job = { bodyBytes: BURST.bodyBytes };
    await Promise.all(
      Array.from({ length: BURST.sends }, (_, index) => app.send(queueOf(index), job)),
    );
    for (const disk of disks) disk.slowSyncMs = 0;
    for (const queue of queues) app.startWorker(queue, (delivery) => delivery.job.finish());
  },
};

/** A key lasts for a day, so every job must run, even though no other traffic advances the cluster's log. */
export const WEEKLY_JOB: Program = {
  description: "a quiet cluster gets one job per week for six weeks, always with the same key",
  cluster: { nodes: 1, clocks: [SKIPPING_CLOCK] },
  async run(app) {
    await app.createQueue("reports");
    for (let week = 0; week < 6; week++) {
      if (week > 0) await skipHours(app.stack, WEEK_HOURS);
      const worker = app.startWorker("reports", workFor(100));
      await app.send("reports", { key: "weekly-report" });
      await app.drain();
      await worker.stop();
      await app.disconnect();
    }
  },
};

/** The forwarded copy of a job must not count as a duplicate of the original. */
export const FORWARDED_JOBS: Program = {
  description: "handlers defer plain, keyed and FIFO jobs once, by forwarding their messages",
  async run(app) {
    for (const queue of ["orders", "parked", "steps.fifo"]) await app.createQueue(queue);
    const deferred = new Set<string>();
    const deferOnceTo =
      (target: string): Handler =>
      ({ job, message, context }) => {
        if (deferred.has(message.text)) return job.finish();
        deferred.add(message.text);
        context.send(target, message);
      };
    app.startWorker("orders", deferOnceTo("parked"));
    app.startWorker("parked", ({ message, context }) => void context.send("orders", message));
    app.startWorker("steps.fifo", deferOnceTo("steps.fifo"));
    const rounds = 10;
    for (let round = 0; round < rounds; round++) {
      await app.send("orders");
      await app.send("orders", { key: `order-${round}` });
      await app.send("steps.fifo", { groupId: "steps" });
    }
    assert(await app.stack.until(() => deferred.size === 3 * rounds), "every job must be deferred");
  },
};

/** Simulating each tick of an idle week would take minutes, so the node's clocks jump ahead by an hour at a time. */
async function skipHours(stack: StackCluster, hours: number): Promise<void> {
  for (let hour = 0; hour < hours; hour++) {
    SKIPPING_CLOCK.originMs += HOUR_MS - AWAKE_MS;
    stack.sim.jumpClock(nodeId(1), HOUR_MS - AWAKE_MS);
    await stack.sleep(AWAKE_MS);
  }
}
