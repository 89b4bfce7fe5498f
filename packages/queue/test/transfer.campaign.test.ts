/** Tests transfers between two Raft groups step by step: repeated and delayed deliveries, refusals, and move tasks. */

import { groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { LEVEL_MAX } from "../src/format/limits.ts";
import { encodeReportRoom } from "../src/format/transfers/transfer-commands.ts";
import {
  bodyRecordsOf,
  DEAD_LETTER_NOW,
  DELIVERY,
  type OutboxMessage,
  type QueueAttributeChanges,
  queueId,
} from "../src/index.ts";
import { recordBytes, type TestCommand, type TestLease } from "./commands.ts";
import {
  type Driver,
  driverAtLevel,
  encodeEntry,
  entryOf,
  resumed,
  WALL_AHEAD_MS,
} from "./driver.ts";
import { HOUR, leasesOf, send } from "./fixtures.ts";
import { encoded } from "./group-commands.ts";
import { arriving, deliver, itemsOf, recall, settle, ship } from "./transfer-commands.ts";

const SOURCE = 1;
const TARGET = 9;
const { stored, omitted, noQueue, full } = DELIVERY;
const FIFO = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
const POLICY = { queueId: queueId(TARGET), group: groupId(7), maximumReceives: 1 };
const UNEXPECTED = [{ kind: "rejected", reason: "not-as-expected" }];

function withQueue(
  queue: number,
  attributes: QueueAttributeChanges = {},
  level: number = LEVEL_MAX,
): Driver {
  const driver = driverAtLevel(level);
  driver.run([{ op: "create", queue, attributes }], 1_000);
  return driver;
}

function deadLetter(source: Driver, count: number): void {
  const leases = leasesOf(source, SOURCE, count, HOUR).map(
    ([sequence, token]): TestLease => [sequence, token, DEAD_LETTER_NOW],
  );
  source.run([{ op: "fail", queue: SOURCE, leases, failure: "a time-out" }]);
}

function withDeadLetters(count: number): Driver {
  const source = withQueue(SOURCE, { deadLetter: POLICY });
  source.run([send(SOURCE, count)]);
  deadLetter(source, count);
  return source;
}

function outboxOf(source: Driver): OutboxMessage[] {
  return [...source.machine.transfers.messages({ source: SOURCE, target: TARGET })];
}

/** Ships the given messages, and returns the delivery for the target. */
function shipped(source: Driver, number: number, ...sequences: number[]): TestCommand {
  source.run([ship(number, itemsOf(SOURCE, TARGET, ...sequences))]);
  const messages = source.machine.transfers.shipment(groupId(7));
  return deliver(number, ...messages.map((each) => each && { size: 0, ...each.envelope }));
}

function countsOf(driver: Driver, queue: number = SOURCE): readonly unknown[] {
  expect(driver.machine.checkInvariants()).toBeUndefined();
  const view = driver.machine.describe(queueId(queue));
  return [view?.available, view?.outbox];
}

describe("a stream between two Raft groups", () => {
  it("a dead letter keeps its id, source, receive count, first receive, age and failure reason", () => {
    const source = withDeadLetters(1);
    const target = withQueue(TARGET, { retentionMs: 30_000 });
    source.run([], 21_000);
    target.run([shipped(source, 1, 1)], 500_000);
    expect(target.run([{ op: "receive", queue: TARGET, limit: 9, visibilityMs: 0 }])).toMatchObject(
      [
        {
          ...{ originQueues: [SOURCE], originSequences: [1], sourceQueues: [SOURCE] },
          ...{
            receiveCounts: [2],
            firstReceived: [WALL_AHEAD_MS + 1_000],
            failures: ["a time-out"],
          },
        },
      ],
    );
    target.run([], 510_000);
    expect(countsOf(target, TARGET)).toEqual([1, 0]);
    target.run([], 511_000);
    expect(countsOf(target, TARGET)).toEqual([0, 0]);
  });

  it("a repeated delivery stores nothing, even after a purge of the target and a snapshot", () => {
    const delivery = shipped(withDeadLetters(2), 1, 1, 2);
    const first = withQueue(TARGET);
    first.run([delivery, { op: "purge", queue: TARGET }]);
    const target = resumed(first);
    expect(target.run([delivery])).toEqual([{ kind: "delivered", results: [stored, stored] }]);
    expect(countsOf(target, TARGET)).toEqual([0, 0]);
  });

  it("a new source leader gets the first results after the target queue is deleted, and a delayed copy is rejected", () => {
    const target = withQueue(TARGET);
    const before = withDeadLetters(2);
    const first = shipped(before, 1, 1);
    target.run([first, { op: "delete", queue: TARGET }]);
    // The response is lost. If the target refused the copy now, the source would take back a stored message.
    const source = resumed(before);
    expect(target.run([first])).toEqual([{ kind: "delivered", results: [stored] }]);
    source.run([settle(1, stored)]);
    expect(target.run([shipped(source, 2, 2)])).toMatchObject([{ results: [noQueue] }]);
    expect(target.run([first])).toEqual(UNEXPECTED);
    source.run([settle(2, noQueue)]);
    expect(countsOf(source)).toEqual([1, 0]);
  });

  it("a delayed copy of an earlier shipment is not stored after the next shipment", () => {
    const target = withQueue(TARGET);
    const first = deliver(1, arriving(TARGET));
    target.run([first, deliver(2, arriving(TARGET)), first]);
    expect(countsOf(target, TARGET)).toEqual([2, 0]);
  });

  it("a refusal is repeated even if the target could store the message by then", () => {
    const target = withQueue(2);
    const delivery = deliver(1, arriving(TARGET), undefined);
    target.run([delivery, { op: "create", queue: TARGET, attributes: {} }]);
    const complete = deliver(1, arriving(TARGET), arriving(TARGET));
    expect(target.run([complete])).toMatchObject([{ results: [noQueue, omitted] }]);
    expect(countsOf(target, TARGET)).toEqual([0, 0]);
  });

  it("only one shipment is in flight, and only its own results end it", () => {
    const source = withDeadLetters(3);
    shipped(source, 1, 1);
    expect(source.run([ship(2, itemsOf(SOURCE, TARGET, 2))])).toEqual(UNEXPECTED);
    source.run([settle(1, stored)]);
    expect(source.run([ship(1, itemsOf(SOURCE, TARGET, 2))])).toEqual(UNEXPECTED);
    shipped(source, 2, 2);
    expect(source.run([settle(1, stored)])).toEqual(UNEXPECTED);
    expect(countsOf(source)).toEqual([0, 2]);
  });

  it("a recall skips a shipped message, which the target may have stored", () => {
    const source = withDeadLetters(2);
    shipped(source, 1, 1);
    source.run([recall(itemsOf(SOURCE, TARGET, 1, 2))]);
    expect(outboxOf(source)).toMatchObject([{ sequence: 1, isShipped: true }]);
  });

  it("the results of a shipment do not affect messages that enter the outbox after a purge", () => {
    const source = withDeadLetters(1);
    shipped(source, 1, 1);
    source.run([{ op: "purge", queue: SOURCE }, send(SOURCE, 1)]);
    deadLetter(source, 1);
    expect(source.machine.transfers.shipment(groupId(7))).toMatchObject([{ sequence: 1 }]);
    source.run([settle(1, stored)]);
    expect(outboxOf(resumed(source))).toMatchObject([{ sequence: 2, isShipped: false }]);
  });

  it("a shipment can be settled after its source queue is deleted", () => {
    const before = withDeadLetters(1);
    shipped(before, 1, 1);
    before.run([{ op: "delete", queue: SOURCE }]);
    const source = resumed(before);
    expect(source.machine.transfers.isIdle).toBe(false);
    source.run([settle(1, noQueue)]);
    expect(resumed(source).machine.transfers.isIdle).toBe(true);
  });

  it("a dead letter that was omitted or found a full queue waits for the next shipment, and does not expire", () => {
    const source = withDeadLetters(3);
    shipped(source, 1, 1, 2, 3);
    source.run([settle(1, omitted, stored, full)], 1_000 * HOUR);
    const waiting = [1, 3].map((sequence) => ({ sequence, isShipped: false }));
    expect(outboxOf(source)).toMatchObject(waiting);
  });

  it("a dead letter whose target is gone is redelivered until the policy names another queue", () => {
    const before = withDeadLetters(1);
    before.run([recall(itemsOf(SOURCE, TARGET, 1))]);
    const source = resumed(before);
    expect(source.machine.attributes(queueId(SOURCE))?.deadLetter).toEqual(POLICY);
    expect(leasesOf(source, SOURCE, 1, 0)).toHaveLength(1);
    const other = { ...POLICY, queueId: queueId(10) };
    source.run([{ op: "set", queue: SOURCE, attributes: { deadLetter: other } }]);
    expect(leasesOf(source, SOURCE, 1, 0)).toEqual([]);
    expect(countsOf(source)).toEqual([0, 1]);
  });

  it("returned FIFO messages go back to the front of their message group", () => {
    const source = withQueue(SOURCE, { fifo: FIFO, deadLetter: POLICY });
    const messages = ["1", "2", "3"].map((id) => ({ size: 0, group: "a", deduplicationId: id }));
    source.run([{ op: "sendFifo", queue: SOURCE, messages }]);
    deadLetter(source, 2);
    source.run([recall(itemsOf(SOURCE, TARGET, 1, 2))]);
    expect(leasesOf(source, SOURCE, 9, HOUR).map(([sequence]) => sequence)).toEqual([1, 2, 3]);
  });

  it("storage finds the body records of a delivery", () => {
    const messages = [arriving(TARGET, { failure: "why", group: "a" }), undefined, arriving(2)];
    const entry = encodeEntry([deliver(1, ...messages)], 0);
    const lengths = bodyRecordsOf(entry)?.map((offset) => (entry[offset] ?? 0) + 8);
    expect(lengths).toEqual([recordBytes(1), recordBytes(1)]);
  });
});

describe.each([LEVEL_MAX, 3])("a move task to another Raft group at level %i", (level) => {
  const start = (task: number): TestCommand => {
    return { op: "startMove", queue: SOURCE, task, destination: TARGET, perSecond: 100_000 };
  };

  function moving(count: number): Driver {
    const source = withQueue(SOURCE, {}, level);
    for (let left = count; left > 0; left -= 1_000)
      source.run([send(SOURCE, Math.min(left, 1_000))]);
    source.run([start(1)]);
    return step(source);
  }

  function step(source: Driver): Driver {
    source.run([], source.timeMs + 100);
    for (const request of source.machine.transfers.roomRequests()) {
      const report = encoded((writer) => encodeReportRoom(writer, { room: 10_000, ...request }));
      source.apply(entryOf(report, source.timeMs));
      source.run([], source.timeMs + 100);
    }
    return resumed(source);
  }

  function tasksOf(source: Driver): readonly string[] | undefined {
    const tasks = source.machine.moveTasks(queueId(SOURCE));
    return tasks?.map(({ status, failure, moved }) => `${status} ${failure} ${moved}`);
  }

  it("the task counts a message when it is stored, and completes when none is in transit", () => {
    const source = moving(2);
    const envelope = { originQueue: SOURCE, sourceQueue: 0, receiveCount: 0, ageMs: 0 };
    expect(outboxOf(source)).toMatchObject([{ envelope }, { envelope }]);
    expect(tasksOf(step(source))).toEqual(["running none 0"]);
    shipped(source, 1, 1, 2);
    source.run([settle(1, stored, stored)]);
    expect(tasksOf(step(source))).toEqual(["completed none 2"]);
  });

  it("the task pauses at 2,048 messages in the outbox, without asking for an entry all the time", () => {
    const source = step(step(step(moving(3_000))));
    expect(outboxOf(source)).toHaveLength(2_048);
    expect(source.machine.nextDue()).toBe(source.timeMs + 100);
  });

  it("a cancellation returns the waiting messages, and a shipped one still counts for its task", () => {
    const source = moving(3);
    shipped(source, 1, 1, 2);
    source.run([{ op: "cancelMove", queue: SOURCE, task: 1 }]);
    expect([countsOf(source), outboxOf(source).length]).toEqual([[3, 0], 2]);
    source.run([start(2), { op: "cancelMove", queue: SOURCE, task: 2 }]);
    source.run([settle(1, stored, omitted)]);
    expect(countsOf(source)).toEqual([2, 0]);
    expect(tasksOf(source)).toEqual(["cancelled none 0", "cancelled none 1"]);
    expect(source.run([{ op: "receive", queue: SOURCE, limit: 9 }])).toMatchObject([
      { sequences: [2, 3], receiveCounts: [1, 1] },
    ]);
  });

  it.each([noQueue, full])(
    "the result %i fails the task and returns all its messages",
    (result) => {
      const source = moving(3);
      shipped(source, 1, 1, 2);
      source.run([settle(1, stored, result)]);
      expect([tasksOf(source), countsOf(source)]).toEqual([["failed queue-gone 1"], [2, 0]]);
    },
  );

  it("after a purge of the source, the task waits for the shipment and counts it", () => {
    const source = moving(3);
    shipped(source, 1, 1);
    source.run([{ op: "purge", queue: SOURCE }]);
    expect(tasksOf(step(source))).toEqual(["running none 0"]);
    source.run([settle(1, stored)]);
    expect(tasksOf(step(source))).toEqual(["completed none 1"]);
  });

  it("a task that returns messages to their source fails at one without a source, after the earlier ones arrived", () => {
    const source = withQueue(SOURCE, {}, level);
    source.run([deliver(1, arriving(SOURCE, { sourceQueue: TARGET })), send(SOURCE, 1)]);
    source.run([{ op: "startMove", queue: SOURCE, task: 1 }]);
    expect(tasksOf(step(source))).toEqual(["running none 0"]);
    shipped(source, 1, 1);
    source.run([settle(1, stored)]);
    expect(tasksOf(step(source))).toEqual(["failed no-source 1"]);
  });
});
