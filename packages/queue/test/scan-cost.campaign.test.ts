/** Tests that operations on a few messages do not scan the many others, by counting calls to the page accessors. */
import { groupId, logIndex } from "@kqueuey/base";
import { afterEach, expect, test, vi } from "vitest";
import { DEAD_LETTER_NOW, queueId } from "../src/index.ts";
import { Page } from "../src/state/pages/page.ts";
import { PageList } from "../src/state/pages/page-list.ts";
import { PagePool } from "../src/state/pages/page-pool.ts";
import type { TestCommand, TestLease } from "./commands.ts";
import { Driver, resumed } from "./driver.ts";
import { filled, HOUR, leasesOf, send } from "./fixtures.ts";
import { itemsOf, recall } from "./transfer-commands.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

test("visitLiveBodies skips pages outside the requested range of entries", () => {
  const { machine } = filled(5_000);
  const spy = vi.spyOn(Page.prototype, "entry");
  const visit = vi.fn();
  machine.visitLiveBodies({ from: logIndex(50), upTo: logIndex(60) }, visit);
  expect(visit).not.toHaveBeenCalled();
  expect(spy.mock.calls.length).toBeLessThan(100);
});

test("a move task skips in-flight messages without examining each one", () => {
  const driver = filled(5_000);
  for (let i = 0; i < 5; i++) {
    driver.run([{ op: "receive", queue: 1, limit: 1_000, visibilityMs: HOUR }]);
  }
  driver.run([
    { op: "create", queue: 2, attributes: {} },
    send(1, 1),
    { op: "startMove", queue: 1, task: 1, destination: 2 },
  ]);
  const spy = vi.spyOn(Page.prototype, "state");
  driver.run([], driver.timeMs + 1_000);
  expect(driver.machine.available(queueId(2))).toBe(1);
  expect(spy.mock.calls.length).toBeLessThan(100);
});

test("retention in one queue does not scan the pages of other queues", () => {
  const driver = filled(5_000);
  driver.run([{ op: "create", queue: 2, attributes: { retentionMs: 1_000 } }, send(2, 1)]);
  const spy = vi.spyOn(PageList.prototype, "at");
  driver.run([], driver.timeMs + 3_000);
  expect(driver.machine.available(queueId(2))).toBe(0);
  expect(spy.mock.calls.length).toBeLessThan(5);
});

test("dead letters whose transfer to another Raft group failed rejoin their FIFO groups in a single pass", () => {
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
  const deadLetter = { queueId: queueId(9), group: groupId(7), maximumReceives: 1 };
  const messages = Array.from({ length: 500 }, (_, i) => {
    return { size: 0, group: `${i % 2}`, deduplicationId: `${i}` };
  });
  const driver = new Driver();
  driver.run([{ op: "create", queue: 1, attributes: { fifo, deadLetter } }]);
  driver.run([{ op: "sendFifo", queue: 1, messages }]);
  // They enter the outbox in sequence order, alternating between the two groups.
  const leases = leasesOf(driver, 1, 500, HOUR).sort(([a], [b]) => a - b);
  const deadLettered = leases.map(
    ([sequence, token]): TestLease => [sequence, token, DEAD_LETTER_NOW],
  );
  driver.run([{ op: "fail", queue: 1, leases: deadLettered }]);
  expect(driver.machine.describe(queueId(1))?.outbox).toBe(500);
  const spy = vi.spyOn(PagePool.prototype, "pageOf");
  driver.run([recall(itemsOf(1, 9, ...leases.map(([sequence]) => sequence)))]);
  expect(spy.mock.calls.length).toBeLessThan(10_000);
  expect(driver.machine.available(queueId(1))).toBe(500);
  expect(driver.machine.checkInvariants()).toBeUndefined();
});

test("many messages with the same deadline are sorted once, not for every entry", () => {
  const driver = new Driver();
  driver.run([{ op: "create", queue: 1, attributes: {} }]);
  const messages = Array.from({ length: 1_000 }, () => ({ size: 0, delayMs: HOUR }));
  for (let i = 0; i < 20; i++) driver.run([{ op: "send", queue: 1, messages }]);
  driver.run([], driver.timeMs + HOUR);
  const spy = vi.spyOn(PagePool.prototype, "pageOf");
  driver.run([]);
  expect(driver.machine.available(queueId(1))).toBe(2 * 1_024);
  expect(spy.mock.calls.length).toBeLessThan(10_000);
});

test("messages with the same deadline expire in the same order on a machine restored between two entries", () => {
  const driver = new Driver();
  const queues = [1, 2, 3];
  driver.run(queues.map((queue) => ({ op: "create", queue, attributes: {} })));
  for (const queue of [2, 1, 3, 1, 2]) driver.run([send(queue, 1_000, { delayMs: HOUR })]);
  driver.run([], driver.timeMs + HOUR);
  const other = resumed(driver);
  const purge: TestCommand = { op: "purge", queue: 2 };
  for (const commands of [[], [purge], [], [], []]) {
    for (const each of [driver, other]) each.run(commands);
    expect(driver.machine.chainHash).toBe(other.machine.chainHash);
  }
  expect(driver.machine.stateHash()).toBe(other.machine.stateHash());
  expect(driver.machine.available(queueId(1))).toBe(2_000);
});

test.each([false, true])(
  "an entry visits few of the many messages that are due at the same time (purged: %s)",
  (isPurged) => {
    const driver = filled(1);
    const messages = Array.from({ length: 1_000 }, () => ({ size: 1, delayMs: 5_000 }));
    for (let i = 0; i < 20; i++) driver.run([{ op: "send", queue: 1, messages }]);
    if (isPurged) driver.run([{ op: "purge", queue: 1 }]);
    const spy = vi.spyOn(PagePool.prototype, "pageOf");
    driver.run([], driver.timeMs + 5_000);
    expect(driver.machine.available(queueId(1))).toBe(isPurged ? 0 : 1 + 1_024);
    expect(driver.machine.pending()).toBe(!isPurged);
    expect(spy.mock.calls.length).toBeLessThan(2_000);
  },
);
