/** Compares the count of the jobs that could start with what real receives get from a copy of the state. */

import { must, Prng } from "@kqueuey/base";
import fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { type JobAttributes, PRIORITIES, queueId } from "../src/index.ts";
import { GroupTable } from "../src/state/order/group-table.ts";
import { EXAMINED_GROUPS_MAX, type RunnableJobs } from "../src/views/queues/runnable-view.ts";
import { keyOf, type TestLease } from "./commands.ts";
import { type Driver, resumed } from "./driver.ts";
import { leasesOf } from "./fixtures.ts";
import { atOnce, FIFO_QUEUE, JobDriver, perSecond, type TestJob } from "./job-driver.ts";
import { runs } from "./scenario.ts";

const STEPS = 40;
const NO_LIMIT = atOnce(0);
const LIMITS = [
  NO_LIMIT,
  atOnce(1),
  atOnce(3),
  perSecond(10, 4),
  { ...perSecond(5, 2), inFlight: 2 },
];

function runnable({ machine, timeMs }: Driver): RunnableJobs {
  return must(machine.jobs.runnable(queueId(1), timeMs), "the queue");
}

/** Lets new workers take one message each, and returns how many of them get one. */
function startWorkers(driver: Driver): number {
  let started = 0;
  while (leasesOf(driver, 1, 1, 30_000).length > 0) started += 1;
  return started;
}

function drawLimits(random: Prng): JobAttributes {
  const override = { group: "a", key: keyOf("a"), limit: random.pick(LIMITS) };
  return {
    limit: random.chance(1, 3) ? random.pick(LIMITS) : NO_LIMIT,
    groupLimit: random.pick(LIMITS),
    groupOverrides: random.chance(1, 2) ? [override] : [],
    pausedGroups: named(["a", "b"].filter(() => random.chance(1, 3))),
  };
}

function named(groups: readonly string[]): NonNullable<JobAttributes["pausedGroups"]> {
  return groups.map((group) => ({ group, key: keyOf(group) }));
}

function drawJob(random: Prng, isFifo: boolean): TestJob {
  const group = random.pick(["a", "a", "b", "c", "d"]);
  const ttlMs = random.pick([0, 0, 200]) || undefined;
  if (isFifo) return { group, ttlMs, deduplicationId: String(random.between(0, 1_000_000)) };
  return {
    ttlMs,
    group: random.chance(1, 4) ? undefined : group,
    priority: random.pick(PRIORITIES),
    delayMs: random.pick([0, 0, 80]),
    slot: random.chance(1, 6) ? "slot" : undefined,
  };
}

function compareWithReceives(seed: number, isFifo: boolean): void {
  const random = new Prng(seed);
  const driver = new JobDriver({ ...(isFifo && FIFO_QUEUE), jobs: drawLimits(random) });
  const leases: TestLease[] = [];
  const takeLease = (): TestLease => {
    const [[number, token] = [1, 1]] = leases.splice(-random.between(1, 3), 1);
    return [number, token, random.pick([0, 0, 60])];
  };
  const send = () => {
    const messages = Array.from({ length: random.between(1, 5) }, () => drawJob(random, isFifo));
    driver.job({ op: isFifo ? "sendFifoJobs" : "sendJobs", queue: 1, messages });
  };
  const receive = () => leases.push(...driver.lease(random.pick([1, 4]), 1, 300));
  const actions: readonly (() => unknown)[] = [
    ...[send, send, receive, receive],
    () => driver.job({ op: "complete", queue: 1, lease: takeLease() }),
    () => {
      const holdGroupMs = random.pick([0, 150]);
      driver.job({ op: "releaseJobs", queue: 1, lease: takeLease(), holdGroupMs });
    },
    () =>
      random.chance(1, 5)
        ? driver.run([{ op: "purge", queue: 1 }])
        : driver.run([{ op: "set", queue: 1, attributes: { jobs: drawLimits(random) } }]),
  ];
  for (let step = 0; step < STEPS; step++) {
    driver.timeMs += random.pick([0, 0, 10, 70]);
    random.pick(actions)();
    const counted = runnable(driver);
    const copy = resumed(driver);
    expect(runnable(copy)).toEqual(counted);
    expect(counted.startable).toBe(startWorkers(copy));
    expect(runnable(copy).startable).toBe(0);
    const paused = driver.machine.jobs.pausedBacklog(queueId(1))?.available ?? 0;
    const [available = 0, inFlight = 0] = driver.depth();
    const isWaiting = driver.machine.backlog(queueId(1)).waitingSince !== undefined;
    if (counted.startable > 0) expect(isWaiting).toBe(true);
    if (available - paused + inFlight === 0) expect(isWaiting).toBe(false);
    expect(counted.running > 0).toBe(driver.depth()[1] !== 0);
  }
}

/** Returns a queue that has three messages in each of its groups. */
function withGroups(count: number, jobs: JobAttributes, isFifo = false): JobDriver {
  const driver = new JobDriver({ ...(isFifo && FIFO_QUEUE), jobs });
  for (const round of [1, 2, 3]) {
    const messages = Array.from({ length: count }, (_, at) => ({
      group: `g${at}`,
      deduplicationId: isFifo ? `${round}-${at}` : undefined,
    }));
    driver.job({ op: isFifo ? "sendFifoJobs" : "sendJobs", queue: 1, messages });
  }
  return driver;
}

describe.each([
  ["standard", false],
  ["FIFO", true],
])("the runnable jobs of a %s queue", (_kind, isFifo) => {
  it("as many jobs are startable as new workers can receive", () => {
    fc.assert(
      fc.property(fc.noShrink(fc.nat()), (seed) => compareWithReceives(seed, isFifo)),
      { numRuns: runs(15) },
    );
  });

  it("paused groups are not startable, even if there are more than a view examines", () => {
    const paused = Array.from({ length: EXAMINED_GROUPS_MAX + 50 }, (_, at) => `g${at}`);
    const driver = withGroups(paused.length + 1, {}, isFifo);
    driver.run([{ op: "set", queue: 1, attributes: { jobs: { pausedGroups: named(paused) } } }]);
    expect(runnable(driver).startable).toBe(isFifo ? 1 : 3);
    expect(driver.machine.jobs.counts(queueId(1))?.limitedGroups).toBe(0);
    expect(driver.machine.jobs.isNearLimit(queueId(1))).toBe(false);
  });

  it.each<[string, JobAttributes, number]>([
    ["a concurrency limit", { groupLimit: atOnce(2) }, 2],
    ["a rate limit", { groupLimit: perSecond(1) }, 1],
    [
      "no default limit",
      { groupOverrides: [{ group: "a", key: keyOf("a"), limit: atOnce(1) }] },
      3,
    ],
  ])("with %s, many groups are counted without examining all of them", (_what, jobs, perGroup) => {
    const groups = EXAMINED_GROUPS_MAX + 50;
    const driver = withGroups(groups, jobs, isFifo);
    const lookups = vi.spyOn(GroupTable.prototype, "keyOf");
    const { startable } = runnable(driver);
    const examined = lookups.mock.calls.length;
    lookups.mockRestore();
    expect([startable, examined]).toEqual([groups * (isFifo ? 1 : perGroup), EXAMINED_GROUPS_MAX]);
  });
});

it("a FIFO group is one running job, however many of its messages a worker holds", () => {
  const driver = withGroups(3, {}, true);
  expect(driver.take(6)).toHaveLength(6);
  expect(runnable(driver)).toEqual({ startable: 1, running: 2 });
});

it.each(["limit", "groupLimit"])("the tokens of a %s refill without any log entry", (name) => {
  const driver = withGroups(1, { [name]: perSecond(2) });
  driver.take(1);
  expect(runnable(driver)).toEqual({ startable: 1, running: 1 });
  driver.timeMs += 500;
  expect(runnable(driver).startable).toBe(2);
});
