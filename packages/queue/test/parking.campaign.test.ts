/** Tests that an entry handles a bounded number of limited message groups, and that replicas agree on which ones. */

import { describe, expect, it } from "vitest";
import { GROUP_STEPS_MAX } from "../src/format/limits.ts";
import { type JobAttributes, type Limit, queueId } from "../src/index.ts";
import { keyOf, type TestCommand } from "./commands.ts";
import { type PlainOutcome, resumed } from "./driver.ts";
import { atOnce, FIFO_QUEUE, JobDriver, Level5Driver, perSecond } from "./job-driver.ts";

const ONE = queueId(1);
const GROUPS = GROUP_STEPS_MAX + 100;
const NAMES = Array.from({ length: GROUPS }, (_, i) => `user-${i}`);
const RECEIVE: TestCommand = { op: "receive", queue: 1, limit: 1 };

function set(jobs: JobAttributes): TestCommand {
  return { op: "set", queue: 1, attributes: { jobs } };
}

function parked({ machine }: JobDriver): number | undefined {
  return machine.jobs.counts(ONE)?.limitedGroups;
}

/** Applies an entry, and checks that a replica that has just loaded a checkpoint reaches the same state. */
function step(driver: JobDriver, commands: TestCommand[], afterMs = 0): PlainOutcome | undefined {
  const other = resumed(driver);
  other.run(commands, driver.timeMs + afterMs);
  const outcomes = driver.run(commands, driver.timeMs + afterMs);
  expect(other.machine.stateHash()).toBe(driver.machine.stateHash());
  return outcomes.at(-1);
}

it("an expired lease is revived only if its group is not paused", () => {
  const driver = new JobDriver({});
  driver.job({ op: "sendJobs", queue: 1, messages: [{ group: "a" }, { group: "b" }, {}] });
  const leases = driver.lease(3).map(([number, token]) => [number, token, 1_000] as const);
  step(driver, [set({ pausedGroups: [{ group: "a", key: keyOf("a") }] })], 31_000);
  step(driver, [{ op: "extend", queue: 1, leases, revives: true }]);
  expect(driver.machine.jobs.pausedBacklog(ONE)?.groupIds).toEqual(["a"]);
  expect(driver.depth().slice(0, 2)).toEqual([1, 2]);
});

describe.each(["standard", "FIFO"])("many limited groups in a %s queue", (type) => {
  let sent = 0;

  function sendTo(driver: JobDriver, groups: readonly string[]): void {
    const messages = groups.map((group) => ({ group, deduplicationId: String(sent++) }));
    driver.job({ op: type === "FIFO" ? "sendFifoJobs" : "sendJobs", queue: 1, messages });
  }

  /** Each group has used one token, and has another message waiting. */
  function waiting(groupLimit: Limit, level = 6): JobDriver {
    const driver = new Level5Driver({ jobs: { groupLimit }, ...(type === "FIFO" && FIFO_QUEUE) });
    driver.run([{ op: "raise", level }]);
    sendTo(driver, NAMES);
    driver.run([{ op: "tombstone", queue: 1, leases: driver.lease(GROUPS) }]);
    sendTo(driver, NAMES);
    return driver;
  }

  function allParked(): JobDriver {
    const driver = waiting(perSecond(1));
    expect([driver.take(1), driver.take(1), parked(driver)]).toEqual([[], [], GROUPS]);
    return driver;
  }

  it("after a limit is lowered, a receive is interrupted and its repetition finds the free group", () => {
    const driver = waiting(perSecond(1, 2));
    sendTo(driver, ["free"]);
    const first = step(driver, [set({ groupLimit: perSecond(1) }), RECEIVE]);
    expect(first).toMatchObject({ count: 0, isInterrupted: true });
    expect(parked(driver)).toBe(GROUP_STEPS_MAX);
    expect(step(driver, [RECEIVE])).toMatchObject({ sequences: [2 * GROUPS + 1] });
  });

  it("groups that are due together return over several entries", () => {
    const driver = allParked();
    step(driver, [], 1_000);
    expect([parked(driver), driver.machine.pending()]).toEqual([100, true]);
    step(driver, []);
    expect(driver.take(1_000)).toHaveLength(GROUPS);
  });

  it("an override brings back only its own group", () => {
    const driver = allParked();
    const group = `user-${GROUPS - 1}`;
    step(driver, [set({ groupOverrides: [{ group, key: keyOf(group), limit: atOnce(0) }] })]);
    expect([parked(driver), driver.machine.pending()]).toEqual([GROUPS - 1, false]);
    expect(driver.take()).toEqual([2 * GROUPS]);
  });

  it("removing the limit brings all groups back over several entries", () => {
    const driver = allParked();
    step(driver, [set({ groupLimit: atOnce(0) })]);
    expect([parked(driver), driver.machine.pending()]).toEqual([100, true]);
    step(driver, []);
    expect(driver.take(1_000)).toHaveLength(GROUPS);
  });

  it("groups that were parked at level 5 stay parked through the upgrade, and return on time", () => {
    const driver = waiting(perSecond(1), 5);
    expect([driver.take(1), driver.take(1)]).toEqual([[], []]);
    step(driver, [{ op: "raise", level: 6 }]);
    expect([parked(driver), driver.machine.nextDue()]).toEqual([GROUPS, 2_000]);
    step(driver, [], 1_000);
    expect(driver.take(1_000)).toHaveLength(GROUPS);
  });
});
