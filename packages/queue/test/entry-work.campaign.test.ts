/** Tests that the work of one entry does not grow with the size of the state, by counting steps. */
import { afterEach, expect, test, vi } from "vitest";
import { encodeReportRoom, queueId } from "../src/index.ts";
import { WindowLog } from "../src/state/dedup/window-log.ts";
import { DeadlineIndex } from "../src/state/order/deadline-index.ts";
import { GroupTable } from "../src/state/order/group-table.ts";
import { Page } from "../src/state/pages/page.ts";
import { PagePool } from "../src/state/pages/page-pool.ts";
import { QueueState } from "../src/state/queue.ts";
import { QueueJobs } from "../src/state/queue-jobs.ts";
import { TimerHeap } from "../src/state/timers/timer-heap.ts";
import { type Driver, driverAtLevel, entryOf, resumed } from "./driver.ts";
import { filled, HOUR, send } from "./fixtures.ts";
import { encoded } from "./group-commands.ts";
import { deadLettersTo, encodeJobCommand, FIFO_QUEUE, JobDriver } from "./job-driver.ts";

const RECEIVE = { op: "receive", queue: 1, limit: 1_000, visibilityMs: 1_000 } as const;

afterEach(() => {
  vi.restoreAllMocks();
});

/** Applies entries at `timeMs` until no work is left, and returns the number of available messages. */
function availableAt(driver: Driver, timeMs: number): number {
  do driver.run([], timeMs);
  while (driver.machine.pending());
  return driver.machine.available(queueId(1));
}

/** Returns a FIFO queue with 5,000 messages that are due at 10,000 ms. The first has a group of its own. */
function withDelayedMessages(level: number): Driver {
  const driver = driverAtLevel(level);
  driver.run([{ op: "create", queue: 1, attributes: { ...FIFO_QUEUE, delayMs: 10_000 } }]);
  for (let batch = 0; batch < 5; batch++) {
    const messages = Array.from({ length: 1_000 }, (_, i) => {
      return { size: 0, group: batch + i === 0 ? "first" : "g", deduplicationId: `${batch}-${i}` };
    });
    driver.run([{ op: "sendFifo", queue: 1, messages }]);
  }
  return driver;
}

function setDelay(delayMs: number) {
  return { op: "set", queue: 1, attributes: { delayMs } } as const;
}

/** Returns a queue with 3,000 dead letters in transit, and then 10 messages of a move task in the same lane. */
function withMessagesInTransit(): Driver {
  const driver = new JobDriver(deadLettersTo(9, 1, 7));
  for (let i = 0; i < 3; i++) driver.run([send(1, 1_000, { group: "g" }), RECEIVE]);
  availableAt(driver, 5_000);
  driver.run([send(1, 10), { op: "startMove", queue: 1, task: 1, destination: 9 }]);
  driver.advance(200);
  const room = { source: queueId(1), target: 9, room: 10 };
  driver.apply(
    entryOf(
      encoded((writer) => encodeReportRoom(writer, room)),
      driver.timeMs,
    ),
  );
  driver.advance(200);
  expect([...driver.machine.transfers.messages(room)]).toHaveLength(3_010);
  return resumed(driver);
}

test("an entry visits few of the many leases that expire together", () => {
  const driver = filled(5_000);
  for (let i = 0; i < 5; i++) driver.run([RECEIVE]);
  const spy = vi.spyOn(PagePool.prototype, "pageOf");
  driver.run([], HOUR);
  expect([driver.machine.available(queueId(1)), spy.mock.calls.length]).toEqual([1_024, 1_024]);
});

test.each([
  [6, 5_000],
  [7, 4_096],
])("at level %i, the entry that changes a FIFO delay shifts %i messages", (level, count) => {
  const driver = withDelayedMessages(level);
  const spy = vi.spyOn(DeadlineIndex.prototype, "insert");
  driver.run([setDelay(20_000)]);
  expect([spy.mock.calls.length, driver.machine.pending()]).toEqual([count, level === 7]);
});

test("overlapping changes of a FIFO delay survive a checkpoint, and release no message early", () => {
  const driver = withDelayedMessages(7);
  driver.run([setDelay(0), setDelay(20_000)], 9_000);
  const both = [driver, resumed(driver)];
  for (const each of both)
    expect([28_999, 29_000].map((timeMs) => availableAt(each, timeMs))).toEqual([0, 5_000]);
  expect(both[1]?.machine.stateHash()).toBe(driver.machine.stateHash());
});

test("a message that is rescheduled during a change of the delay keeps its new due time", () => {
  const driver = withDelayedMessages(7);
  driver.run([setDelay(9_000), setDelay(1_000)]);
  const change = { action: "reschedule", message: 5_000, delayMs: 7_000 } as const;
  driver.apply(entryOf(encodeJobCommand({ op: "changeMessage", queue: 1, ...change }), 0));
  const other = resumed(driver);
  expect([6_999, 7_000].map((timeMs) => availableAt(other, timeMs))).toEqual([4_999, 5_000]);
});

test.each(["purge", "delete"] as const)("a %s ends an unfinished change of the delay", (op) => {
  const driver = withDelayedMessages(7);
  driver.run([setDelay(20_000), { op, queue: 1 }]);
  expect(driver.machine.pending()).toBe(false);
});

test("a move task does not scan the messages of a locked FIFO group", () => {
  const driver = withDelayedMessages(7);
  availableAt(driver, 10_000);
  driver.run([
    { ...RECEIVE, limit: 1, visibilityMs: 1 },
    { ...RECEIVE, limit: 1, visibilityMs: HOUR },
    { op: "create", queue: 2, attributes: FIFO_QUEUE },
    { op: "startMove", queue: 1, task: 1, destination: 2 },
  ]);
  const spy = vi.spyOn(Page.prototype, "nextReady");
  driver.run([], 11_000);
  expect(driver.machine.available(queueId(2))).toBe(1);
  expect(spy.mock.calls.length).toBeLessThan(10);
});

test("cancelling a move task does not visit the dead letters in transit", () => {
  const driver = withMessagesInTransit();
  const spy = vi.spyOn(QueueState.prototype, "find");
  driver.run([{ op: "cancelMove", queue: 1, task: 1 }]);
  expect(spy.mock.calls.length).toBeLessThan(200);
  expect(resumed(driver).machine.available(queueId(1))).toBe(10);
  expect(driver.machine.checkInvariants()).toBeUndefined();
});

test("a purge does not look up each message in transit or its group", () => {
  const driver = withMessagesInTransit();
  const spies = [vi.spyOn(QueueState.prototype, "find"), vi.spyOn(GroupTable.prototype, "open")];
  driver.run([{ op: "purge", queue: 1 }]);
  for (const spy of spies) expect(spy.mock.calls.length).toBeLessThan(200);
  expect(driver.machine.describe(queueId(1))?.outbox).toBe(3_000);
  expect(driver.machine.checkInvariants()).toBeUndefined();
});

test("the times to live of leased messages end a page at a time", () => {
  const driver = new JobDriver({});
  driver.send(...Array.from({ length: 1_000 }, () => ({ ttlMs: 10 })));
  driver.run([RECEIVE]);
  const spy = vi.spyOn(TimerHeap.prototype, "set");
  driver.advance(10);
  expect(spy.mock.calls.length).toBeLessThan(10);
  driver.advance(1_000);
  expect(driver.depth()).toEqual([0, 0, 0]);
});

test("timers and retention in one queue visit no idle queue", () => {
  const idle = Array.from({ length: 100 }, () => ({ ...FIFO_QUEUE, jobs: { maxMessages: 9 } }));
  const first = new JobDriver({ retentionMs: 1_000 }, ...idle);
  first.send({}, { ttlMs: 10 });
  const driver = resumed(first);
  const spies = [
    vi.spyOn(QueueJobs.prototype, "dueAt", "get"),
    vi.spyOn(QueueState.prototype, "retentionSeconds", "get"),
    vi.spyOn(WindowLog.prototype, "expire"),
  ];
  expect(availableAt(driver, 5_000)).toBe(0);
  for (const spy of spies) expect(spy.mock.calls.length).toBeLessThan(10);
});
