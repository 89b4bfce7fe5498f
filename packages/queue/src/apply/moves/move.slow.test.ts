/** Tests the cost and the order of move task steps in a FIFO queue that has a large blocked group. */
import { afterEach, expect, test, vi } from "vitest";
import type { TestCommand } from "../../../test/commands.ts";
import { Driver } from "../../../test/driver.ts";
import { queueId } from "../../format/ids.ts";
import { Page } from "../../state/pages/page.ts";

const HOUR = 3_600_000;

afterEach(() => {
  vi.restoreAllMocks();
});

/**
 * Starts a move task on a queue in which 5,000 messages are blocked by an in-flight message of their group. They are
 * followed by 100 messages of one free group, or by one message for each of `groups` free groups.
 */
function startMoveTask(groups = 1): Driver {
  const driver = new Driver();
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
  const sendTo = (group: string, count: number): TestCommand => {
    const ids = Array.from({ length: count }, (_, i) => `${group}${driver.index}-${i}`);
    const messages = ids.map((deduplicationId) => ({ size: 0, group, deduplicationId }));
    return { op: "sendFifo", queue: 1, messages };
  };
  driver.run([1, 2].map((queue) => ({ op: "create", queue, attributes: { fifo } })));
  driver.run([sendTo("blocked", 1), receive(HOUR)]);
  for (let i = 0; i < 5; i++) driver.run([sendTo("blocked", 1_000)]);
  if (groups === 1) driver.run([sendTo("free", 100)]);
  else driver.run(Array.from({ length: groups }, (_, i) => sendTo(`free${i}`, 1)));
  driver.run([{ op: "startMove", queue: 1, task: 1, destination: 2, perSecond: 10 }]);
  driver.run([], driver.timeMs + 1_000);
  return driver;
}

function receive(visibilityMs: number, limit = 1): TestCommand {
  return { op: "receive", queue: 1, limit, visibilityMs };
}

/** Runs the next step, which must move something, and returns how many messages it examined. */
function examinedInStep(driver: Driver): number {
  const moved = driver.machine.available(queueId(2));
  const spy = vi.spyOn(Page.prototype, "group");
  driver.run([], driver.timeMs + 1_000);
  expect(driver.machine.available(queueId(2))).toBeGreaterThan(moved);
  return spy.mock.calls.length;
}

/** Returns the original sequence numbers of the most recently moved messages. */
function movedLast(driver: Driver, count: number): readonly number[] | undefined {
  const peeked = driver.machine.peek(queueId(2), { order: "all", after: 0, limit: 100 });
  return peeked?.messages.slice(-count).map(({ originSequence }) => originSequence);
}

test("a move task scans the messages of a blocked group once, not in every step", () => {
  const driver = startMoveTask();
  expect(examinedInStep(driver)).toBeLessThan(1_000);
  expect(movedLast(driver, 4)).toEqual([5_002, 5_003, 5_004, 5_005]);
});

test("a move task does not rescan a blocked group while a consumer works through it", () => {
  const driver = startMoveTask();
  // The free group is served first. Its 1 ms lease expires before the next step.
  driver.run([{ op: "tombstone", queue: 1, leases: [[1, 1]] }, receive(1), receive(HOUR)]);
  expect(examinedInStep(driver)).toBeLessThan(1_000);
  expect(movedLast(driver, 4)).toEqual([5_002, 5_003, 5_004, 5_005]);
});

test("when the blocking message is released, it and the rest of its group are moved first", () => {
  const driver = startMoveTask();
  driver.run([{ op: "release", queue: 1, leases: [[1, 1, 0]] }]);
  driver.run([], driver.timeMs + 1_000);
  expect(movedLast(driver, 2)).toEqual([1, 2]);
});

test("a move task does not rescan a group whose first message was only briefly ready", () => {
  const driver = startMoveTask(2_000);
  const free = 2_000 - driver.machine.available(queueId(2));
  driver.run([{ op: "release", queue: 1, leases: [[1, 1, 0]] }]);
  // The other groups are received first, and their 1 ms leases expire before the next step.
  driver.run([receive(1, 1_000), receive(1, free - 1_000), receive(HOUR)]);
  expect(driver.machine.describe(queueId(1))?.inFlight).toBe(free + 1);
  const spy = vi.spyOn(Page.prototype, "nextReady");
  for (let i = 0; i < 3; i++) driver.run([], driver.timeMs + 1_000);
  expect(spy.mock.calls.length).toBeLessThan(1_000);
  expect(movedLast(driver, 2)?.[0]).toBeGreaterThan(5_001);
  expect(driver.machine.available(queueId(2))).toBeGreaterThan(2_000 - free);
  expect(driver.machine.checkInvariants()).toBeUndefined();
});
