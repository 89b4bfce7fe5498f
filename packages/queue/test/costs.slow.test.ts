/** Tests the costs of messages, and how rates in costs charge them. */
import { describe, expect, test } from "vitest";
import { DEBT_MS_MAX } from "../src/format/limits.ts";
import { PLAIN_JOB } from "../src/format/messages/job-record.ts";
import { commandVersion, type Limit, queueId } from "../src/index.ts";
import { encodeCommand } from "./commands.ts";
import { resumed } from "./driver.ts";
import { encodeJobCommand, FIFO_QUEUE, JobDriver, perSecond, type TestJob } from "./job-driver.ts";
import { publish } from "./topic-commands.ts";
import { arriving, deliver } from "./transfer-commands.ts";

const DAY = 86_400_000;

function inCosts(count: number, perMs: number, burst: number): Limit {
  return { inFlight: 0, rate: { count, perMs, burst, unit: "cost" } };
}

function costsIn(driver: JobDriver): (number | undefined)[] | undefined {
  const page = driver.machine.peek(queueId(1), { order: "all", after: 0, limit: 100 });
  return page?.messages.map(({ job }) => job?.cost);
}

describe.each([
  ["a standard queue", "limit", false],
  ["a FIFO queue", "limit", true],
  ["a group of a standard queue", "groupLimit", false],
  ["a group of a FIFO queue", "groupLimit", true],
] as const)("the rate of %s", (_name, attribute, isFifo) => {
  function start(limit: Limit, costs: readonly (number | undefined)[]): JobDriver {
    const retentionMs = 730 * DAY;
    const driver = new JobDriver({
      retentionMs,
      jobs: { [attribute]: limit },
      ...(isFifo && FIFO_QUEUE),
    });
    const messages = costs.map((cost, at) => ({
      cost,
      group: "g",
      deduplicationId: isFifo ? `${at}` : undefined,
    }));
    driver.job({ op: isFifo ? "sendFifoJobs" : "sendJobs", queue: 1, messages });
    return driver;
  }

  /** Receives and acknowledges what the rate allows after `ms`, in a machine that has just loaded a checkpoint. */
  function takeAfter(driver: JobDriver, ms: number): number[] {
    driver.advance(ms);
    driver.replace(resumed(driver).machine);
    const leases = driver.lease(100);
    if (leases.length > 0) driver.run([{ op: "tombstone", queue: 1, leases }]);
    return leases.map(([number]) => number);
  }

  test("delivers a message above the burst, and nothing else until the debt is paid", () => {
    const driver = start(inCosts(1_000, 1_000, 100), [60, undefined, 5_000, 1]);
    expect(takeAfter(driver, 0)).toEqual([1, 2, 3]);
    expect(takeAfter(driver, 5_061 - 100)).toEqual([]);
    expect(takeAfter(driver, 1)).toEqual([4]);
  });

  test("ignores costs if it counts deliveries", () => {
    const driver = start(perSecond(2), [5_000, 5_000, 5_000]);
    expect(takeAfter(driver, 0)).toEqual([1, 2]);
    expect(takeAfter(driver, 500)).toEqual([3]);
  });

  test.each([
    [150_000_000, 60_000, 1_000_000, 400],
    [7_000_000, 60_000, 700_000, 6_000],
    [1_000_000_000, 31 * DAY, 1_000_000, 2_678_400],
  ])("is exact at %i per %i ms", (count, perMs, cost, waitMs) => {
    const driver = start(inCosts(count, perMs, 1), [cost, 1]);
    expect(takeAfter(driver, 0)).toEqual([1]);
    expect(takeAfter(driver, waitMs - 1)).toEqual([]);
    expect(takeAfter(driver, 1)).toEqual([2]);
  });

  test("delays the next delivery by at most 31 days", () => {
    const driver = start(inCosts(1, 31 * DAY, 3), [1_000_000, 1]);
    expect(takeAfter(driver, 0)).toEqual([1]);
    expect(takeAfter(driver, DEBT_MS_MAX - 1)).toEqual([]);
    expect(takeAfter(driver, 1)).toEqual([2]);
  });

  test("refunds nothing for a lease that is undone, and charges its next delivery again", () => {
    const driver = start(inCosts(1_000, 1_000, 1), [500, 1]);
    driver.run([{ op: "undelivered", queue: 1, leases: driver.lease(1) }]);
    expect(takeAfter(driver, 499)).toEqual([]);
    expect(takeAfter(driver, 1)).toEqual([1]);
    expect(takeAfter(driver, 499)).toEqual([]);
    expect(takeAfter(driver, 1)).toEqual([2]);
  });

  test("stops prefetching, however many tokens are left", () => {
    const driver = start(inCosts(1_000_000, 1_000, 1_000_000), [2]);
    expect(driver.machine.jobs.isNearLimit(queueId(1))).toBe(true);
  });
});

test("only a different rate clears a queue's debt, and it leaves the bucket empty", () => {
  const limit = inCosts(1_000, 1_000, 100);
  const driver = new JobDriver({ jobs: { limit } });
  const takeUnder = (changed: Limit): number[] => {
    driver.run([{ op: "set", queue: 1, attributes: { jobs: { limit: changed } } }]);
    driver.advance(1);
    return driver.take();
  };
  driver.send({ cost: 1_000_000 }, {}, {}, {});
  expect(driver.take()).toEqual([1]);
  expect(takeUnder({ ...limit, inFlight: 9 })).toEqual([]);
  expect(takeUnder(inCosts(2_000, 1_000, 100))).toEqual([2, 3]);
});

test("a command with a cost or a rate in costs has an entry version that release 2.0.0 never receives", () => {
  const [queue, job, limit] = [1, { cost: 2 }, inCosts(9, 1_000, 1)];
  const followUp = { isFifo: false, options: job };
  const override = { group: "g", key: new Uint8Array(16), limit };
  const commands = [
    encodeJobCommand({ op: "sendJobs", queue, messages: [{}, job] }),
    encodeJobCommand({ op: "complete", queue, lease: [1, 2], messages: [{ target: 2, ...job }] }),
    encodeJobCommand({ op: "putSchedule", queue, name: "n", job }),
    publish([{ to: [] }, { to: [10], copyOptions: { ageMs: 0, ...job } }]),
    ...[job, { followUp }].map((fields) =>
      encodeCommand(deliver(1, arriving(queue, { job: { ...PLAIN_JOB, ...fields } }))),
    ),
    ...[{ limit }, { groupLimit: limit }, { groupOverrides: [override] }].map((jobs) =>
      encodeCommand({ op: "set", queue, attributes: { jobs } }),
    ),
  ];
  expect(commands.map((command) => commandVersion(command))).toEqual(commands.map(() => 12));
});

test("messages that share a job record keep their own costs through failures and a checkpoint", () => {
  const driver = new JobDriver({});
  const options: readonly TestJob[] = [{}, { ttlMs: DAY }, { priority: "high" }];
  const messages = options.flatMap((each) =>
    [7, undefined, 9, 7, 1_000_000].map((cost) => ({ ...each, cost })),
  );
  driver.send(...messages);
  for (const [number, token] of driver.lease(100))
    driver.job({ op: "releaseJobs", queue: 1, lease: [number, token, 0], failure: "failed" });
  driver.replace(resumed(driver).machine);
  expect(costsIn(driver)).toEqual(messages.map(({ cost }) => cost));
});
