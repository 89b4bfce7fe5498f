/** Tests how the round-trip time changes a worker's prefetch, and how long the worker defers its acknowledgements. */
import type { CreateQueueOptions, MessageOptions, WorkOptions } from "@kqueuey/client";
import { describe, expect, test } from "vitest";
import { PLAIN_CLUSTER } from "../../src/cluster/cluster-plan.ts";
import { type StackCluster, simulate } from "../../src/cluster/stack-cluster.ts";

const HANDLER_MS = 20;
const WARM_UP_MS = 1_500;
const MEASURED_MS = 1_500;

/** The latency of a client's connection applies in each direction. */
const PLACES = {
  nearby: { clientLatencyMs: 1 },
  "80 ms away": { clientLatencyMs: 40 },
  "with an fsync of 40 ms": {
    clientLatencyMs: 1,
    disk: { ...PLAIN_CLUSTER.disk, syncLatencyMs: { from: 40, to: 40 } },
  },
};

function bodies(count: number): string[] {
  return Array.from({ length: count }, () => "job");
}

/** Starts a worker on a new queue, and records the most messages that have waited for its handlers. */
async function startWorker(stack: StackCluster, options: WorkOptions, hasResult = false) {
  const app = stack.spawn("worker");
  const client = app.client();
  await client.createQueue("jobs");
  const queue = client.queue("jobs");
  const seen = { finished: 0, waitingMax: 0 };
  const worker = queue.work(async () => {
    seen.waitingMax = Math.max(seen.waitingMax, worker.stats().waiting);
    await app.sleep(HANDLER_MS);
    seen.finished += 1;
    return hasResult ? "done" : undefined;
  }, options);
  return { queue, seen };
}

describe("prefetch", () => {
  test.each<[keyof typeof PLACES, number, "plain jobs" | "jobs with results"]>([
    ["nearby", 10, "plain jobs"],
    ["80 ms away", 1, "plain jobs"],
    ["80 ms away", 10, "plain jobs"],
    ["80 ms away", 50, "plain jobs"],
    ["80 ms away", 10, "jobs with results"],
    ["with an fsync of 40 ms", 10, "plain jobs"],
  ])(
    "a worker %s is busy for 90 percent of the time, with a concurrency of %i and %s",
    (place, concurrency, kind) =>
      simulate({ ...PLACES[place], skipsCheckers: true }, async (stack) => {
        const hasResult = kind === "jobs with results";
        const { queue, seen } = await startWorker(stack, { concurrency }, hasResult);
        const jobs = bodies((concurrency * (WARM_UP_MS + MEASURED_MS)) / HANDLER_MS);
        await queue.sendBatch(
          jobs.map((body) => ({ body, ...(hasResult && { keepResultMs: 60_000 }) })),
        );
        await stack.sleep(WARM_UP_MS);
        const before = seen.finished;
        await stack.sleep(MEASURED_MS);
        const utilization = ((seen.finished - before) * HANDLER_MS) / (concurrency * MEASURED_MS);
        expect(utilization).toBeGreaterThanOrEqual(0.9);
      }),
  );

  test("a nearby worker whose polls have waited for messages prefetches only 50 ms of work", () =>
    simulate(PLACES.nearby, async (stack) => {
      const concurrency = 4;
      const { queue, seen } = await startWorker(stack, { concurrency });
      // Each burst fills a poll that has waited for most of the interval.
      for (let bursts = 0; bursts < 10; bursts++) {
        await queue.sendBatch(bodies(20));
        await stack.sleep(300);
      }
      await queue.sendBatch(bodies(300));
      await stack.until(() => seen.finished === 500);
      expect(seen.waitingMax).toBeLessThanOrEqual(concurrency * (1 + 50 / HANDLER_MS));
    }));
});

interface Kind {
  readonly job?: Omit<MessageOptions, "children">;
  readonly hasSlots?: true;
  readonly hasParent?: true;
  readonly attributes?: CreateQueueOptions["attributes"];
}

/** Runs two jobs that end 7 ms apart. Returns the time between their acknowledgements, which take 5 or 6 ms each. */
function deferralOf({ job, hasSlots, hasParent, attributes = {} }: Kind): Promise<number> {
  const calls: number[] = [];
  let nowMs = (): number => 0;
  const onCall = (operation: string) => {
    if (operation.startsWith("tombstone")) calls.push(nowMs());
    return () => {};
  };
  return simulate({ clientLatencyMs: 2, onCall }, async (stack) => {
    nowMs = () => stack.nowMs;
    const app = stack.spawn("worker");
    const client = app.client();
    await client.createQueue("jobs", { attributes });
    const queue = client.queue("jobs");
    const jobs = ["10", "17"].map((body) => ({ body, ...job, ...(hasSlots && { slot: body }) }));
    if (hasParent) {
      await client.createQueue("parents");
      const children = jobs.map(({ body }) => ({ queue, body }));
      await client.fanOut({ parent: { queue: "parents", body: "parent", key: "k" }, children });
    } else await queue.sendBatch(jobs);
    queue.work(({ text }) => app.sleep(Number(text)), { concurrency: 2 });
    expect(await stack.until(() => calls.length === 2)).toBe(true);
    const [first = 0, second = 0] = calls;
    return Math.round(second - first);
  });
}

describe("deferred acknowledgements", () => {
  test("a plain job waits for five times the last response time", async () => {
    const ms = await deferralOf({});
    expect(ms).toBeGreaterThanOrEqual(25);
    expect(ms).toBeLessThanOrEqual(35);
  });

  test.each<[string, Kind]>([
    ["has a slot", { hasSlots: true }],
    ["is unique", { hasSlots: true, job: { replace: false } }],
    ["has a parent", { hasParent: true }],
    ["counts towards a maximum length", { attributes: { maxMessages: 2 } }],
    ["has a short lease", { attributes: { visibilityTimeoutMs: 500 } }],
  ])("a job that %s waits for 10 ms after the previous acknowledgement", async (_, kind) => {
    expect(await deferralOf(kind)).toBe(10);
  });

  test.each<[string, Kind]>([
    ["keeps a result", { job: { keepResultMs: 60_000 } }],
    ["is in a queue with a limit per group", { attributes: { groupLimit: { inFlight: 2 } } }],
    ["counts towards a limit", { attributes: { limit: { inFlight: 2 } } }],
  ])("a job that %s is acknowledged as soon as it ends", async (_, kind) => {
    expect(await deferralOf(kind)).toBe(7);
  });
});
