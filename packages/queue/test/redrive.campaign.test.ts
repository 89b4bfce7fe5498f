/** Tests the options of redriven messages, move tasks for one source, and late renewals, across checkpoints. */

import { ByteWriter, groupId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { DELIVERY, encodeReportRoom } from "../src/format/transfers/transfer-commands.ts";
import { type QueueAttributeChanges, queueId } from "../src/index.ts";
import { entryOf, resumed } from "./driver.ts";
import { Level5Driver, type TestJob } from "./job-driver.ts";
import { itemsOf, settle, ship } from "./transfer-commands.ts";

const DEAD = 3;
const SOURCE = { deadLetter: { queueId: queueId(DEAD), group: groupId(0), maximumReceives: 1 } };
const IN_SLOT = { slot: "s", keepResultMs: 600_000 };

/** Queues 1 and 2 share a dead-letter queue. */
class RedriveDriver extends Level5Driver {
  constructor(level = 6, first: QueueAttributeChanges = SOURCE) {
    super(first, SOURCE, {});
    this.run([{ op: "raise", level }]);
  }

  deadLetter(messages: readonly TestJob[], queue = 1): void {
    this.job({ op: "sendJobs", queue, messages });
    this.run([{ op: "release", queue, leases: this.lease(messages.length, queue) }]);
  }

  reload(): void {
    this.replace(resumed(this).machine);
  }

  retry(message: number): void {
    this.reload();
    this.job({ op: "changeMessage", queue: DEAD, action: "retry", message });
    this.reload();
  }
}

test.each([
  [6, [0, 1, 0], "cancelled"],
  [5, [1, 1, 0], "waiting"],
])("at level %i, an older retried message leaves the depth %j", (level, depth, status) => {
  const driver = new RedriveDriver(level);
  driver.deadLetter([IN_SLOT]);
  driver.send(IN_SLOT);
  driver.leaseOne();
  driver.retry(1);
  expect([driver.depth(), driver.result(1)?.status]).toEqual([depth, status]);
});

test("a newer retried message waits for the older one in flight, and then has its whole time to live", () => {
  const driver = new RedriveDriver();
  driver.deadLetter([IN_SLOT]);
  driver.deadLetter([{ ...IN_SLOT, ttlMs: 5_000 }]);
  driver.advance(10_000);
  driver.retry(1);
  const lease = driver.leaseOne();
  driver.retry(2);
  driver.advance(10_000);
  expect(driver.depth()).toEqual([0, 1, 1]);
  driver.run([{ op: "tombstone", queue: 1, leases: [lease] }]);
  driver.advance(4_999);
  expect(driver.depth()).toEqual([1, 0, 0]);
  driver.advance(1);
  expect(driver.result(2)?.status).toBe("expired");
});

test("a task for one source passes the messages of others over several entries", () => {
  const driver = new RedriveDriver();
  for (let round = 0; round < 3; round++) {
    driver.deadLetter(
      Array.from({ length: 1_000 }, () => ({})),
      2,
    );
    driver.deadLetter([{}]);
  }
  driver.run([{ op: "startMove", queue: DEAD, task: 1, source: 1 }]);
  const moved = Array.from({ length: 5 }, () => {
    driver.reload();
    driver.advance(1_000);
    return driver.depth()[0];
  });
  expect(moved).toEqual([0, 0, 1, 2, 3]);
  expect(driver.depth(DEAD)).toEqual([3_000, 0, 0]);
  expect(driver.machine.moveTasks(queueId(DEAD))).toMatchObject([
    { status: "completed", moved: 3, toMove: 3 },
  ]);
});

test.for([{}, { source: 1 }])(
  "a task with %o repeats the messages that found no room, but not a skipped one between them",
  (filter) => {
    const remote = 99;
    const driver = new RedriveDriver(8);
    driver.deadLetter([{}, IN_SLOT, {}]);
    driver.run([{ op: "startMove", queue: DEAD, task: 1, destination: remote, ...filter }]);
    const report = new ByteWriter();
    encodeReportRoom(report, { source: DEAD, target: remote, room: 10 });
    const transfer = (number: number, sequences: number[], results: number[]): void => {
      driver.advance(1_000);
      driver.apply(entryOf(report.view(), driver.timeMs));
      driver.advance(1_000);
      driver.run([ship(number, itemsOf(DEAD, remote, ...sequences)), settle(number, ...results)]);
      driver.reload();
    };
    transfer(1, [1, 2, 3], [DELIVERY.queueFull, DELIVERY.slotConflict, DELIVERY.queueFull]);
    transfer(2, [1, 3], [DELIVERY.stored, DELIVERY.stored]);
    driver.advance(1_000);
    expect(driver.depth(DEAD)).toEqual([1, 0, 0]);
    expect(driver.machine.moveTasks(queueId(DEAD))).toMatchObject([
      { status: "completed", moved: 2, skipped: 1 },
    ]);
  },
);

test.each([
  [9, true],
  [8, false],
])("at level %i, a dead letter that its destination refuses keeps its age: %s", (level, keeps) => {
  const remote = 99;
  const driver = new RedriveDriver(level);
  driver.deadLetter([IN_SLOT]);
  const since = driver.machine.oldestSecond(queueId(DEAD));
  driver.run([{ op: "startMove", queue: DEAD, task: 1, destination: remote }]);
  const report = new ByteWriter();
  encodeReportRoom(report, { source: DEAD, target: remote, room: 10 });
  driver.advance(1_000);
  driver.apply(entryOf(report.view(), driver.timeMs));
  driver.advance(1_000);
  driver.run([ship(1, itemsOf(DEAD, remote, 1)), settle(1, DELIVERY.slotConflict)]);
  expect(driver.depth(DEAD)).toEqual([1, 0, 0]);
  expect(driver.machine.oldestSecond(queueId(DEAD)) === since).toBe(keeps);
});

test.each([
  [9, 1],
  [8, 0],
])("at level %i, a retry into the slot of a moved job leaves %i dead letters", (level, left) => {
  const driver = new RedriveDriver(level);
  driver.deadLetter([IN_SLOT]);
  driver.job({ op: "sendJobs", queue: 2, messages: [IN_SLOT] });
  driver.run([{ op: "startMove", queue: 2, task: 1, destination: 1 }]);
  driver.advance(1_000);
  driver.retry(1);
  expect(driver.depth(1)).toEqual([1, 0, 0]);
  expect(driver.depth(DEAD)).toEqual([left, 0, 0]);
});

test("a message that returns from the outbox survives a moved job in its slot", () => {
  const remote = 9;
  const driver = new RedriveDriver(9);
  driver.send(IN_SLOT);
  driver.run([{ op: "startMove", queue: 1, task: 1, destination: remote }]);
  const report = new ByteWriter();
  encodeReportRoom(report, { source: 1, target: remote, room: 10 });
  driver.advance(1_000);
  driver.apply(entryOf(report.view(), driver.timeMs));
  driver.advance(1_000);
  driver.job({ op: "sendJobs", queue: 2, messages: [IN_SLOT] });
  driver.run([{ op: "startMove", queue: 2, task: 2, destination: 1 }]);
  driver.advance(1_000);
  driver.run([ship(1, itemsOf(1, remote, 1)), settle(1, DELIVERY.slotConflict)]);
  driver.reload();
  expect(driver.lease(2)).toHaveLength(2);
});

test("a managed dead-letter queue counts retention from the arrival", () => {
  const driver = new RedriveDriver(6, {
    deadLetter: { ...SOURCE.deadLetter, queueId: queueId(4) },
  });
  driver.run([{ op: "create", queue: 4, name: "q.dead", attributes: { retentionMs: 60_000 } }]);
  driver.send({});
  driver.leaseOne();
  driver.advance(100_000);
  driver.advance(59_000);
  expect(driver.depth(4)).toEqual([1, 0, 0]);
});

test.each([
  { name: "renews the lease", level: 6, ms: 30_000, depth: [0, 1, 0] },
  { name: "of 0 ms ends the backoff", level: 6, ms: 0, depth: [1, 0, 0] },
  { name: "cannot exceed 12 hours in total", level: 6, ms: 43_199_000, depth: [0, 0, 1] },
  { name: "does not undo a rescheduling", level: 6, ms: 30_000, depth: [0, 0, 1], delayMs: 9_000 },
  { name: "is refused at level 5", level: 5, ms: 30_000, depth: [0, 0, 1] },
])("a late extension during the backoff $name", ({ level, ms, depth, delayMs }) => {
  const retry = { initialMs: 60_000, maxMs: 60_000, factorPercent: 100, jitterPercent: 20 };
  const driver = new RedriveDriver(level, { jobs: { retry } });
  driver.send({});
  const [sequence, token] = driver.leaseOne(1, 2_000);
  driver.advance(2_000);
  if (delayMs !== undefined)
    driver.job({ op: "changeMessage", queue: 1, action: "reschedule", message: 1, delayMs });
  driver.reload();
  driver.run([{ op: "extend", queue: 1, leases: [[sequence, token, ms]], revives: true }]);
  expect(driver.depth()).toEqual(depth);
});

test.each([
  [10, true],
  [9, undefined],
])("at level %i, a redrive sets isBeforeRedrive to %s, whatever the clock says", (level, mark) => {
  const driver = new RedriveDriver(level);
  const fail = (): void => {
    driver.job({ op: "releaseJobs", queue: 1, lease: driver.leaseOne(), failure: "broken" });
    driver.reload();
  };
  const attemptsOfDeadLetter = () =>
    driver.machine
      .peek(queueId(DEAD), { order: "all", after: 0, limit: 1 })
      ?.messages[0]?.job?.attempts.map(({ number, isBeforeRedrive }) => [number, isBeforeRedrive]);
  driver.send({});
  fail();
  expect(attemptsOfDeadLetter()).toEqual([[1, undefined]]);
  // No time passes, so both attempts have the same number and the same time.
  driver.retry(1);
  fail();
  expect(attemptsOfDeadLetter()).toEqual([
    [1, mark],
    [1, undefined],
  ]);
});
