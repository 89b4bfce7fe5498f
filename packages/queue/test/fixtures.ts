/** Test fixtures: prepared machines, and shorthands for sending and receiving. */
import { groupId } from "@kqueuey/base";
import { type QueueId, queueId } from "../src/index.ts";
import type { TestCommand, TestLease } from "./commands.ts";
import { Driver, type PlainOutcome } from "./driver.ts";

export const HOUR = 3_600_000;
/** The ids of the queues that `populatedDriver` creates. `PLAIN` is a standard queue without message groups. */
export const PLAIN = 1;
export const FAIR = 2;
export const FIFO = 3;
/** The source of a running move task. */
export const MOVED = 4;
/** A queue whose messages are dead letters in transit to another Raft group. */
export const OUTBOX = 6;
/** A queue whose last page is full. */
export const FULL = 7;
/** A queue whose last page is empty. */
export const EMPTY = 8;
export const ALL: readonly QueueId[] = [1, 2, 3, 4, 5, 6, 7, 8].map(queueId);

/** Receives messages and returns their leases. */
export function leasesOf(
  driver: Driver,
  queue: number,
  limit: number,
  visibilityMs: number,
): TestLease[] {
  const [grant] = driver.run([{ op: "receive", queue, limit, visibilityMs }]);
  return leasesIn(grant);
}

/** Returns the leases in the outcome of a receive. */
export function leasesIn(grant: PlainOutcome | undefined): TestLease[] {
  const { sequences, tokens } = grant as { sequences: number[]; tokens: number[] };
  return sequences.map((sequence, i) => [sequence, tokens[i] ?? 0]);
}

/** Builds a send of `count` identical messages. */
export function send(
  queue: number,
  count: number,
  rest: { group?: string; delayMs?: number } = {},
): TestCommand {
  return { op: "send", queue, messages: Array(count).fill({ size: 0, ...rest }) };
}

/** Creates a machine with one queue that holds `count` messages. */
export function filled(count: number): Driver {
  const driver = new Driver();
  driver.run([{ op: "create", queue: 1, attributes: {} }], 1_000);
  for (let left = count; left > 0; left -= 1_000) driver.run([send(1, Math.min(left, 1_000))]);
  return driver;
}

function sendFifo(...groups: string[]): TestCommand {
  const messages = groups.map((group, i) => ({ size: 0, group, deduplicationId: `${group}${i}` }));
  return { op: "sendFifo", queue: FIFO, messages };
}

/** Creates queues of every type with messages in every state. The last entry sends a message exactly on a second. */
export function populatedDriver(driver: Driver = new Driver()): Driver {
  const deadLetter = { queueId: queueId(9), group: groupId(7), maximumReceives: 1 };
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
  const attributes = [
    {},
    { fairness: { inFlightMin: 2, inFlightPercent: 20 } },
    { fifo, deadLetter },
    {},
    {},
  ];
  const creates = [...attributes, { deadLetter }, {}, {}].map((each, i): TestCommand => {
    return { op: "create", queue: i + 1, attributes: each };
  });
  driver.run(creates, 1_000);
  driver.run([
    ...[send(PLAIN, 16), send(PLAIN, 10), send(PLAIN, 1, { delayMs: HOUR })],
    ...[send(FAIR, 3, { group: "a" }), send(FAIR, 2, { group: "b" }), send(FAIR, 1)],
    ...[sendFifo("d", "d"), send(MOVED, 5), send(OUTBOX, 2), send(FULL, 16), send(EMPTY, 1)],
    { op: "startMove", queue: MOVED, task: 1, destination: 5, perSecond: 1 },
    { op: "cancelMove", queue: MOVED, task: 1 },
    { op: "startMove", queue: MOVED, task: 2, destination: 5, perSecond: 1 },
  ]);
  leasesOf(driver, PLAIN, 4, 500);
  leasesOf(driver, OUTBOX, 2, 500);
  leasesOf(driver, FIFO, 1, 500);
  leasesOf(driver, FAIR, 2, HOUR);
  driver.run([{ op: "tombstone", queue: EMPTY, leases: leasesOf(driver, EMPTY, 1, HOUR) }], 2_000);
  for (let i = 0; i < 65; i++) leasesOf(driver, PLAIN, 1, 0);
  driver.run([{ op: "fail", queue: PLAIN, leases: leasesOf(driver, PLAIN, 2, HOUR).slice(1) }]);
  // The group's first message goes to the outbox, and the second is deleted.
  driver.run([{ op: "tombstone", queue: FIFO, leases: leasesOf(driver, FIFO, 1, HOUR) }]);
  driver.run([sendFifo("a", "a", "b", "b", "c", "c")]);
  leasesOf(driver, FIFO, 1, HOUR);
  driver.run([send(PLAIN, 1)], 3_000);
  return driver;
}
