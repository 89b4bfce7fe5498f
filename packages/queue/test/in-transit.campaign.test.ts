/** Tests that purges, deletions and full targets have the same results for a target in another Raft group. */

import { groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { PLAIN_JOB } from "../src/format/messages/job-record.ts";
import type { MessageOptions } from "../src/format/messages/message-options.ts";
import {
  DELIVERY,
  encodeReportRoom,
  type OutboxMessage,
  type QueueAttributeChanges,
  queueId,
} from "../src/index.ts";
import { ROOMS_MAX } from "../src/state/moves/move-tasks.ts";
import { keyOf } from "./commands.ts";
import {
  checkpoint,
  type Driver,
  entryOf,
  observableState,
  restored,
  resumed,
  type UnitStore,
} from "./driver.ts";
import { encoded } from "./group-commands.ts";
import { deadLettersTo, FIFO_QUEUE, JobDriver, Level5Driver, type TestJob } from "./job-driver.ts";
import { arriving, deliver, recall, settle, ship } from "./transfer-commands.ts";

const SOURCE = queueId(1);
/** A queue in Raft group 7. */
const REMOTE = 50;
const { stored, queueFull, noQueue } = DELIVERY;

function driverWith(...queues: readonly QueueAttributeChanges[]): JobDriver {
  const driver = new JobDriver(...queues);
  return driver;
}

function outboxOf({ machine }: Driver): OutboxMessage[] {
  return [...machine.transfers.messages({ source: SOURCE, target: REMOTE })];
}

/** Ships the first messages of the outbox, and logs one result for each. */
function transfer(driver: Driver, ...results: readonly number[]): void {
  const number = driver.machine.transfers.lastNumber(groupId(7)) + 1;
  driver.run([ship(number, outboxOf(driver).slice(0, results.length)), settle(number, ...results)]);
}

/** Returns a level 5 machine with a dead letter, a follow-up message and a retry in transit among other messages. */
function withMessagesInTransit(isFifo: boolean): JobDriver {
  const driver = new Level5Driver({ ...deadLettersTo(REMOTE, 1, 7), ...(isFifo && FIFO_QUEUE) });
  const jobOf = (group: string): TestJob => ({
    group,
    ttlMs: 60_000,
    keepResultMs: 60_000,
    ...(isFifo ? { deduplicationId: group } : { priority: "high", slot: group }),
  });
  const send = (...groups: string[]): unknown =>
    driver.job({ op: isFifo ? "sendFifoJobs" : "sendJobs", queue: 1, messages: groups.map(jobOf) });
  send("leased", "dead", "done");
  const [, dead, done] = [driver.leaseOne(), driver.leaseOne(), driver.leaseOne()];
  driver.job({ op: "releaseJobs", queue: 1, lease: dead, failure: "broken" });
  driver.take();
  driver.job({ op: "complete", queue: 1, lease: done, messages: [{ target: REMOTE }] });
  driver.run([deliver(1, arriving(1, { isFifo, group: "retried" }))]);
  driver.job({ op: "changeMessage", queue: 1, action: "retry", message: 5 });
  send(...Array.from({ length: 40 }, (_, i) => `ready-${i}`));
  expect(outboxOf(driver).map(({ sequence }) => sequence)).toEqual([2, 4, 5]);
  return driver;
}

describe.each([
  { op: "purge", isFifo: false },
  { op: "purge", isFifo: true },
  { op: "delete", isFifo: false },
  { op: "delete", isFifo: true },
] as const)("$op of a source queue (FIFO: $isFifo)", ({ op, isFifo }) => {
  const upgradeAndRemove = [
    { op: "raise", level: 6 },
    { op, queue: 1 },
  ] as const;

  it("waiting and shipped messages in transit survive unchanged, and nothing else does", () => {
    const driver = withMessagesInTransit(isFifo);
    driver.run([ship(1, outboxOf(driver).slice(0, 1))]);
    const contents = () => outboxOf(driver).map((each) => ({ ...each, orderKey: undefined }));
    const before = contents();
    driver.run(upgradeAndRemove);
    expect(contents()).toEqual(before);
    expect(driver.machine.memory().messages).toBe(3);
    expect(driver.machine.queueIds()).toEqual(op === "purge" ? [1] : []);
    driver.run([settle(1, stored)]);
    transfer(driver, stored, stored);
    expect(driver.machine.transfers.remnants()).toEqual([]);
    expect(driver.bodies.size).toBe(0);
  });

  it("checkpoints before, during and after the transit restore the same state", () => {
    const driver = withMessagesInTransit(isFifo);
    const { machine } = driver;
    const store: UnitStore = new Map();
    const before = machine.stateHash();
    checkpoint(machine, store, {
      mode: "full",
      bytes: 1,
      between: () => driver.run(upgradeAndRemove),
    });
    expect(restored(store).stateHash()).toBe(before);
    checkpoint(machine, store, { mode: "changed" });
    const twin = resumed(driver);
    for (let left = 3; left > 0; left--) {
      for (const each of [driver, twin]) {
        each.run([], each.timeMs + 40_000);
        transfer(each, stored);
      }
      expect(observableState(twin, [])).toEqual(observableState(driver, []));
      checkpoint(machine, store, { mode: "changed" });
      expect(restored(store).stateHash()).toBe(machine.stateHash());
    }
  });

  it("messages in transit survive the restore of a backup", () => {
    const driver = withMessagesInTransit(isFifo);
    driver.run(upgradeAndRemove);
    const copy = resumed(driver);
    copy.machine.endLeases();
    copy.machine.markRestored("backup");
    copy.run([]);
    expect(outboxOf(resumed(copy))).toEqual(outboxOf(driver));
  });

  it("a message whose target is gone does not return to the emptied queue", () => {
    const driver = withMessagesInTransit(isFifo);
    driver.run(upgradeAndRemove);
    transfer(driver, noQueue);
    driver.run([recall(outboxOf(driver))]);
    expect(driver.machine.transfers.remnants()).toEqual([]);
    expect(driver.bodies.size).toBe(0);
  });

  it("below feature level 6, messages in transit are removed", () => {
    const driver = withMessagesInTransit(isFifo);
    driver.run([{ op, queue: 1 }]);
    expect([driver.machine.transfers.isIdle, driver.bodies.size]).toEqual([true, 0]);
  });
});

describe("a redrive to a full queue in another Raft group", () => {
  const taskOf = ({ machine }: Driver) => machine.moveTasks(SOURCE)?.[0];

  /** Reports the room in a destination, and lets the task take its next step. */
  function report(driver: Driver, room: number, target = REMOTE): void {
    const command = encoded((writer) => encodeReportRoom(writer, { source: SOURCE, target, room }));
    driver.apply(entryOf(command, driver.timeMs));
    driver.run([]);
  }

  function redriving(room = 10): JobDriver {
    const driver = driverWith({});
    driver.send(...Array.from({ length: 10 }, () => ({})));
    driver.run([{ op: "startMove", queue: 1, task: 1, destination: REMOTE }]);
    driver.advance(100);
    report(driver, room);
    return driver;
  }

  it("messages count as available until the destination has stored them", () => {
    const driver = redriving();
    expect(outboxOf(driver)).toHaveLength(10);
    transfer(driver, stored);
    expect(driver.machine.describe(SOURCE)).toMatchObject({ available: 9, outbox: 0 });
    expect(driver.machine.stats()).toMatchObject([{ available: 9, removed: 1 }]);
  });

  it("the refused and the waiting messages can be received again", () => {
    const driver = redriving();
    transfer(driver, stored, stored, queueFull);
    expect(taskOf(driver)).toMatchObject({ status: "running", moved: 2 });
    expect(driver.take()).toEqual([3, 4, 5, 6, 7, 8, 9, 10]);
  });

  it("the task takes only as many messages as the destination has room for", () => {
    const driver = redriving(2);
    report(driver, 5, REMOTE + 1);
    driver.advance(1_000);
    const requests = resumed(driver).machine.transfers.roomRequests();
    expect(requests).toMatchObject([{ source: SOURCE, target: REMOTE, offered: 2 }]);
    expect(driver.take()).toEqual([3, 4, 5, 6, 7, 8, 9, 10]);
  });

  it("after a refusal, the task offers nothing until room is reported again", () => {
    const first = redriving(100);
    transfer(first, queueFull);
    const driver = resumed(first);
    driver.run([], driver.timeMs + 1_000);
    expect(outboxOf(driver)).toEqual([]);
    report(driver, 3);
    expect(outboxOf(driver).map(({ sequence }) => sequence)).toEqual([1, 2, 3]);
  });

  it("a task with more destinations than it can remember asks again about the first", () => {
    const driver = driverWith({});
    const targets = Array.from({ length: ROOMS_MAX + 1 }, (_, i) => REMOTE + i);
    const sources = [...targets, REMOTE + 1, REMOTE];
    driver.run(sources.map((sourceQueue, i) => deliver(i + 1, arriving(1, { sourceQueue }))));
    driver.run([{ op: "startMove", queue: 1, task: 1 }]);
    driver.advance(200);
    for (const target of targets) report(driver, 9, target);
    expect(resumed(driver).machine.transfers.roomRequests()).toMatchObject([{ target: REMOTE }]);
  });

  it.each([
    [{ op: "purge", queue: 1 }, "completed", 0],
    [{ op: "cancelMove", queue: 1, task: 1 }, "cancelled", 9],
  ] as const)(
    "%o during an offer ends the task as %s with %i messages left",
    (command, status, left) => {
      const driver = redriving();
      transfer(driver, stored, queueFull);
      driver.advance(100);
      report(driver, 1);
      driver.run([ship(2, outboxOf(driver)), command]);
      expect(driver.machine.transfers.shipment(groupId(7))).toEqual([undefined]);
      driver.run([settle(2, queueFull)]);
      driver.advance(500);
      expect(taskOf(driver)).toMatchObject({ status, moved: 1 });
      expect(driver.take()).toHaveLength(left);
    },
  );
});

describe("a follow-up message from another Raft group", () => {
  const MINUTE = 60_000;
  const KEYS = { groupKey: keyOf("g"), deduplicationKey: keyOf("d") };
  const followUp = (options: MessageOptions, ageMs = 0) => {
    const isFifo = options.deduplicationKey !== undefined;
    return arriving(1, { isFifo, ageMs, job: { ...PLAIN_JOB, followUp: { isFifo, options } } });
  };

  it("the envelope states the time in transit", () => {
    const driver = withMessagesInTransit(false);
    driver.advance(1_234);
    expect(outboxOf(driver)[1]?.envelope.ageMs).toBe(1_234);
  });

  it.each([
    { rival: "a send", ageMs: 10_021, yields: false },
    { rival: "a send", ageMs: 10_022, yields: true },
    { rival: "another outbox", originQueue: 51, ageMs: 11_023, yields: false },
    { rival: "another outbox", originQueue: 51, ageMs: 11_024, yields: true },
    { rival: "its predecessor", originQueue: 50, ageMs: 50_000, yields: false },
    { rival: "its successor", originQueue: 50, originSequence: 3, ageMs: 0, yields: true },
  ])(
    "at an age of $ageMs ms, it yields its slot to $rival from 10 s ago: $yields",
    ({ originQueue, originSequence = 1, ageMs, yields }) => {
      const first = driverWith({});
      const options = { slot: "s", keepResultMs: MINUTE };
      first.advance(MINUTE);
      if (originQueue === undefined) first.job({ op: "sendJobs", queue: 1, messages: [options] });
      else first.run([deliver(1, { ...followUp(options), originQueue, originSequence })]);
      first.leaseOne();
      const driver = resumed(first);
      driver.run(
        [deliver(2, { ...followUp(options, ageMs), originSequence: 2 })],
        driver.timeMs + 10_000,
      );
      expect(driver.machine.memory().messages).toBe(yields ? 1 : 2);
    },
  );

  it("its delay includes the time in transit", () => {
    const driver = driverWith({});
    driver.run([deliver(1, followUp({ delayMs: 5_000 }, 4_000))]);
    driver.advance(999);
    expect(driver.take()).toEqual([]);
    driver.advance(1);
    expect(driver.take()).toEqual([1]);
  });

  it.each([
    [1_999, [1]],
    [2_000, []],
  ])("its time to live includes the time in transit (%i ms after its arrival)", (ms, received) => {
    const driver = driverWith({});
    driver.run([deliver(1, followUp({ delayMs: 1_000, ttlMs: 5_000 }, 4_000))]);
    driver.advance(ms);
    expect(driver.take()).toEqual(received);
  });

  it.each([
    ["standard", {}, { slot: "s" }],
    ["FIFO", FIFO_QUEUE, KEYS],
  ])("one that has expired in transit is never available in a %s queue", (_, queue, options) => {
    const driver = driverWith(queue);
    driver.advance(1);
    driver.run([deliver(1, followUp({ ttlMs: 5_000, ...options }, 60 * MINUTE))]);
    expect(resumed(driver).machine.available(SOURCE)).toBe(0);
    expect(driver.take()).toEqual([]);
    expect(driver.machine.jobs.events(SOURCE)).toMatchObject({ ttlExpired: 1 });
  });

  it.each([
    { minutes: 60, others: 0, isKnownTarget: false, added: 0 },
    { minutes: 60, others: 2_500, isKnownTarget: true, added: 0 },
    { minutes: 60, others: 2_500, isKnownTarget: false, added: 1 },
    { minutes: 24 * 60 + 4, others: 0, isKnownTarget: true, added: 0 },
    { minutes: 24 * 60 + 5, others: 0, isKnownTarget: true, added: 1 },
  ])(
    "a duplicate that arrives after $minutes minutes and $others other ids adds $added messages",
    ({ minutes, others, isKnownTarget, added }) => {
      const first = driverWith(FIFO_QUEUE);
      const send = (ids: readonly string[]): void => {
        const messages = ids.map((deduplicationId) => ({ group: "g", deduplicationId }));
        first.job({ op: "sendFifoJobs", queue: 1, messages });
      };
      if (isKnownTarget) first.run([deliver(1, followUp(KEYS))]);
      else send(["d"]);
      for (let sent = 0; sent < others; sent += 500)
        send(Array.from({ length: 500 }, (_, i) => `${sent + i}`));
      const driver = resumed(first);
      const ageMs = minutes * MINUTE;
      driver.run([deliver(2, followUp(KEYS, ageMs))], driver.timeMs + ageMs);
      expect(driver.machine.nextSequence(SOURCE)).toBe(2 + others + added);
    },
  );

  it("after an outage, only messages that were sent within five minutes of each other are duplicates", () => {
    const driver = driverWith(FIFO_QUEUE);
    driver.run([deliver(1, ...[12, 8, 7, 3].map((minutes) => followUp(KEYS, minutes * MINUTE)))]);
    expect(resumed(driver).machine.available(SOURCE)).toBe(2);
  });

  it("an old message does not end the deduplication of a recent send", () => {
    const driver = driverWith(FIFO_QUEUE);
    const send = (): unknown =>
      driver.job({
        op: "sendFifoJobs",
        queue: 1,
        messages: [{ group: "g", deduplicationId: "d" }],
      });
    send();
    driver.run([deliver(1, followUp(KEYS, 6 * MINUTE))]);
    expect(send()).toMatchObject({ firstSequence: 1 });
    expect(driver.take()).toEqual([1, 2]);
  });

  it("a slot keeps its position when such a message replaces or is replaced by another", () => {
    const driver = driverWith({});
    const origins = () =>
      resumed(driver)
        .machine.peek(SOURCE, { order: "next", after: 0, limit: 9 })
        ?.messages.map(({ sequence, originQueue }) => `${sequence} from ${originQueue}`);
    driver.send({ slot: "s" }, {});
    driver.run([deliver(1, followUp({ slot: "s" }))]);
    expect(origins()).toEqual(["1 from 50", "2 from 1"]);
    driver.send({ slot: "s" });
    expect(origins()).toEqual(["1 from 1", "2 from 1"]);
  });
});

describe("the maximum length", () => {
  it("follow-up messages exceed that of a queue in the same Raft group, and that of their own queue", () => {
    const limited = { jobs: { maxMessages: 1 } };
    const driver = driverWith(limited, limited);
    driver.send({});
    const messages = [1, 1, 2, 2].map((target) => ({ target }));
    driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), messages });
    expect([driver.take(9, 1), driver.take(9, 2)]).toEqual([
      [2, 3],
      [1, 2],
    ]);
    expect(driver.send({})).toMatchObject({ reason: "queue-full" });
  });

  it("a dead letter in transit takes no room in its source from feature level 6", () => {
    const driver = new Level5Driver({ jobs: { maxMessages: 1 }, ...deadLettersTo(REMOTE, 1, 7) });
    driver.send({});
    driver.job({ op: "releaseJobs", queue: 1, lease: driver.leaseOne() });
    expect(driver.send({})).toMatchObject({ reason: "queue-full" });
    driver.run([{ op: "raise", level: 6 }]);
    expect(driver.send({})).toMatchObject({ kind: "sent" });
  });
});
