/** Tests the child's side of fan-in: how each ending marks a place, heirs, and the table of unreported blocks. */

import { groupId } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { PLAIN_JOB } from "../src/format/messages/job-record.ts";
import {
  BLOCK_PLACES,
  CHILDREN_MAX,
  type ChildReport,
  DEAD_LETTER_NOW,
  DELIVERY,
  encodeClearReports,
  encodeDeliver,
  encodeReportRoom,
  type OutboxMessage,
  PLACE,
  type Place,
  placeState,
  type QueueAttributeChanges,
  queueId,
  SETTLED,
  sequence,
} from "../src/index.ts";
import { recordOf, type TestLease } from "./commands.ts";
import { checkpoint, type Driver, entryOf, restored, resumed, type UnitStore } from "./driver.ts";
import { encoded } from "./group-commands.ts";
import {
  atOnce,
  deadLettersTo,
  FIFO_QUEUE,
  JobDriver,
  type TestFollowUp,
  type TestJob,
} from "./job-driver.ts";
import { TOPIC } from "./topic-commands.ts";
import { TopicDriver } from "./topic-driver.ts";
import { arriving, deliver, recall, settle, ship } from "./transfer-commands.ts";

const PARENT = { group: groupId(3), queueId: queueId(9), sequence: sequence(4) };
/** A queue in Raft group 7. */
const REMOTE = 50;
const HEIR = { inheritsParent: true } as const;
const TO_2 = deadLettersTo(2, 1);
const TO_REMOTE = deadLettersTo(REMOTE, 1, 7);
const LIMITED = { jobs: { limit: atOnce(5) } };

function placeAt(index: number, parent = PARENT): Place {
  return { index, ...parent };
}

function reportsOf({ machine }: Driver): ChildReport[] {
  return [...machine.unreported.groups()].flatMap((group) => machine.unreported.reportsFor(group));
}

/** Lists the places of the unreported blocks that are not pending, as in "5 done". */
function marksOf(driver: Driver): string[] {
  return reportsOf(driver).flatMap(({ number, bits }) =>
    Array.from({ length: BLOCK_PLACES }, (_, at) => number * BLOCK_PLACES + at)
      .filter((index) => placeState(bits, index) !== PLACE.pending)
      .map((index) => `${index} ${placeState(bits, index) === PLACE.done ? "done" : "failed"}`),
  );
}

function clear(driver: Driver, reports = reportsOf(driver)): void {
  if (reports.length > 0)
    driver.apply(
      entryOf(
        encoded((writer) => encodeClearReports(writer, reports)),
        driver.timeMs,
      ),
    );
}

function acknowledge(driver: JobDriver, queue = 1): void {
  driver.run([{ op: "tombstone", queue, leases: driver.lease(1_000, queue) }]);
}

function complete(driver: JobDriver, ...messages: readonly TestFollowUp[]): void {
  driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), messages });
}

function kill(driver: JobDriver, queue = 1): void {
  const [number, token] = driver.leaseOne(queue);
  driver.run([{ op: "fail", queue, leases: [[number, token, DEAD_LETTER_NOW]] }]);
}

function cancel(driver: JobDriver, queue = 1): void {
  driver.job({ op: "changeMessage", queue, action: "cancel", message: 1, includesRunning: true });
}

/** Lets a first lease expire, leases the message again, and acknowledges it with the first receipt. */
function acknowledgeLate(driver: JobDriver): void {
  const first = driver.leaseOne(1, 10);
  driver.advance(10);
  driver.leaseOne();
  driver.run([{ op: "tombstone", queue: 1, leases: [first], acceptsEarlier: true }]);
}

function outboxOf({ machine }: Driver, source = 1): OutboxMessage[] {
  return [...machine.transfers.messages({ source: queueId(source), target: REMOTE })];
}

/** Ships the first message of the outbox, and logs its result. */
function transfer(driver: Driver, result: number): void {
  driver.run([ship(1, outboxOf(driver).slice(0, 1)), settle(1, result)]);
}

type Step = (driver: JobDriver) => unknown;

const purge: Step = (driver) => driver.run([{ op: "purge", queue: 1 }]);
const deleteQueue: Step = (driver) => driver.run([{ op: "delete", queue: 1 }]);
const lease: Step = (driver) => driver.leaseOne();
const wait: Step = (driver) => driver.advance(60_000);
const replace: Step = (driver) => driver.send({ slot: "s" });
const discard: Step = (driver) => driver.run([recall(outboxOf(driver), "discarded")]);
const stored: Step = (driver) => transfer(driver, DELIVERY.stored);
const refused: Step = (driver) => transfer(driver, DELIVERY.noQueue);
const remoteHeir: Step = (driver) => complete(driver, { target: REMOTE, ...HEIR });
const localHeir: Step = (driver) => complete(driver, { target: 2 }, { target: 2, ...HEIR });
const acknowledgeIn2: Step = (driver) => acknowledge(driver, 2);
const retry: Step = (driver) =>
  driver.job({ op: "changeMessage", queue: 2, action: "retry", message: 1 });

function move(queue: number, destination?: number): Step {
  return (driver) => {
    driver.run([{ op: "startMove", queue, task: 1, destination }]);
    driver.advance(1_000);
  };
}

/** Lets a move task put the child in the outbox, which it does once the destination has reported its room. */
function moveAway(driver: JobDriver): void {
  move(1, REMOTE)(driver);
  const report = encoded((writer) =>
    encodeReportRoom(writer, { source: 1, target: REMOTE, room: 9 }),
  );
  driver.apply(entryOf(report, driver.timeMs));
  driver.advance(1_000);
  expect(outboxOf(driver)).toHaveLength(1);
}

/**
 * The child has place 5 and is the first message of queue 1. After each step, the test notes the bit that the step has
 * set, or "-", and clears it.
 */
const ENDINGS: readonly (readonly [
  title: string,
  marks: string,
  steps: readonly Step[],
  setup?: { readonly queue?: QueueAttributeChanges; readonly child?: TestJob },
])[] = [
  ["a tombstone", "done", [acknowledge]],
  ["a completion", "done", [(driver) => complete(driver)]],
  [
    "a completion with an ordinary follow-up message",
    "done -",
    [(driver) => complete(driver, { target: 2 }), acknowledgeIn2],
  ],
  ["an acknowledgement in a FIFO queue", "done", [acknowledge], { queue: FIFO_QUEUE }],
  ["an earlier receipt", "done", [acknowledgeLate]],
  [
    "an earlier receipt while the lease counts towards a limit",
    "- done",
    [acknowledgeLate, wait],
    { queue: LIMITED },
  ],
  [
    "an earlier receipt and then a deletion",
    "- done",
    [acknowledgeLate, deleteQueue],
    { queue: LIMITED },
  ],
  ["an expired lease and a second delivery", "- - done", [lease, wait, acknowledge]],
  ["a cancellation", "failed", [cancel]],
  ["a cancellation in flight", "- - failed", [lease, cancel, wait]],
  [
    "a completion with an heir after a cancellation",
    "failed",
    [
      (driver) => {
        const held = driver.leaseOne();
        cancel(driver);
        driver.job({ op: "complete", queue: 1, lease: held, messages: [{ target: 2, ...HEIR }] });
        expect(driver.depth(2)).toEqual([0, 0, 0]);
      },
    ],
  ],
  ["the end of its time to live", "failed", [wait], { child: { ttlMs: 5 } }],
  [
    "the end of its time to live in a FIFO queue",
    "failed",
    [wait],
    { queue: FIFO_QUEUE, child: { ttlMs: 5 } },
  ],
  ["the end of its retention period", "failed", [wait], { queue: { retentionMs: 1_000 } }],
  [
    "a replacement that takes its position",
    "failed -",
    [replace, acknowledge],
    { child: { slot: "s" } },
  ],
  [
    "a replacement during its delay",
    "failed -",
    [replace, acknowledge],
    { child: { slot: "s", delayMs: 9 } },
  ],
  [
    "a replacement during its lease",
    "- - failed -",
    [lease, replace, wait, acknowledge],
    { child: { slot: "s" } },
  ],
  ["a purge", "failed", [purge]],
  ["a purge in flight", "- failed -", [lease, purge, wait]],
  ["a purge of a running job", "- - failed", [lease, purge, wait], { queue: LIMITED }],
  ["a purge of a FIFO queue", "failed", [purge], { queue: FIFO_QUEUE }],
  ["the deletion of its queue", "failed", [deleteQueue]],
  ["its last expired lease", "- failed", [lease, wait], { queue: TO_2 }],
  [
    "its death, and an acknowledgement of the dead letter",
    "failed -",
    [kill, acknowledgeIn2],
    { queue: TO_2 },
  ],
  [
    "its death, and a cancellation of the dead letter",
    "failed -",
    [kill, (driver) => cancel(driver, 2)],
    { queue: TO_2 },
  ],
  ["its death and a retry", "failed - done", [kill, retry, acknowledge], { queue: TO_2 }],
  ["its death and a redrive", "failed - done", [kill, move(2), acknowledge], { queue: TO_2 }],
  [
    "its death and a redrive in a FIFO queue",
    "failed - done",
    [kill, move(2), acknowledge],
    { queue: { ...FIFO_QUEUE, ...TO_2 } },
  ],
  [
    "its death and a redrive to its slot",
    "failed - done",
    [kill, move(2), acknowledge],
    { queue: TO_2, child: { slot: "s", ttlMs: 9_000 } },
  ],
  [
    "a redrive to a slot with a newer message",
    "failed - failed -",
    [kill, replace, move(2), acknowledge],
    { queue: TO_2, child: { slot: "s" } },
  ],
  [
    "its death, and an heir of the dead letter",
    "failed - done",
    [
      kill,
      (driver) =>
        driver.job({
          op: "complete",
          queue: 2,
          lease: driver.leaseOne(2),
          messages: [{ target: 1, ...HEIR }],
        }),
      acknowledge,
    ],
    { queue: TO_2 },
  ],
  ["its death with a remote dead-letter queue", "failed -", [kill, stored], { queue: TO_REMOTE }],
  [
    "its return from a deleted dead-letter queue",
    "failed - done",
    [kill, refused, acknowledge],
    { queue: TO_REMOTE },
  ],
  ["a move", "- done", [move(1, 2), acknowledgeIn2]],
  ["a move to another Raft group", "- -", [moveAway, stored]],
  ["a move that its destination refuses", "- - done", [moveAway, refused, acknowledge]],
  ["a purge during a move", "- failed", [moveAway, purge]],
  ["a lost body during a move", "- failed", [moveAway, discard]],
  ["an heir that is acknowledged", "- done", [localHeir, acknowledgeIn2]],
  [
    "an heir that is purged",
    "- failed",
    [localHeir, (driver) => driver.run([{ op: "purge", queue: 2 }])],
  ],
  [
    "an heir in its own queue",
    "- done",
    [(driver) => complete(driver, { target: 1, ...HEIR }), acknowledge],
  ],
  [
    "an heir that waits in its own slot",
    "- done",
    [(driver) => complete(driver, { target: 1, slot: "s", ...HEIR }), acknowledge],
    { child: { slot: "s" } },
  ],
  ["an heir that another Raft group stores", "- -", [remoteHeir, stored]],
  ["an heir in transit that survives a purge", "- - -", [remoteHeir, purge, stored]],
  ["an undeliverable heir", "- failed", [remoteHeir, refused]],
  ["an undeliverable heir of a deleted queue", "- - failed", [remoteHeir, deleteQueue, refused]],
  [
    "an heir whose target is gone before the shipment",
    "- failed",
    [remoteHeir, (driver) => driver.run([recall(outboxOf(driver))])],
  ],
  ["an heir whose body is lost in the outbox", "- failed", [remoteHeir, discard]],
];

describe("the place of a child", () => {
  it.for(ENDINGS)("after %s is marked: %s", ([, marks, steps, { queue = {}, child = {} } = {}]) => {
    const isFifo = queue.fifo !== undefined;
    const driver = new JobDriver(queue, isFifo ? FIFO_QUEUE : {});
    const message = {
      place: placeAt(5),
      ...child,
      ...(isFifo && { group: "g", deduplicationId: "d" }),
    };
    driver.job({ op: isFifo ? "sendFifoJobs" : "sendJobs", queue: 1, messages: [message] });
    const store: UnitStore = new Map();
    const seen = steps.map((step) => {
      step(driver);
      // Each step begins from the incremental checkpoints, so that a place or a bit that they omit is missed.
      checkpoint(driver.machine, store, { mode: "changed" });
      const machine = restored(store);
      expect(machine.stateHash()).toBe(driver.machine.stateHash());
      driver.replace(machine);
      const marked = marksOf(driver).join().replace("5 ", "");
      clear(driver);
      return marked || "-";
    });
    expect(seen.join(" ")).toBe(marks);
  });

  it("is marked for each child in a range of receipts", () => {
    const driver = new JobDriver({});
    driver.send({}, { place: placeAt(0) }, { place: placeAt(1) }, {});
    driver.run([{ op: "tombstone", queue: 1, leases: driver.lease(4), usesRanges: true }]);
    expect(marksOf(driver)).toEqual(["0 done", "1 done"]);
  });

  it("never reaches a neighbour with the same options", () => {
    const driver = new JobDriver({});
    const options = { ttlMs: 9_000, keepResultMs: 9_000 };
    driver.send(
      { place: placeAt(0), ...options },
      options,
      { place: placeAt(2), ...options },
      options,
    );
    const leases = driver.lease(4).filter(([number]) => number !== 1);
    driver.run([{ op: "tombstone", queue: 1, leases }]);
    expect(marksOf(driver)).toEqual(["2 done"]);
  });

  it("stays pending when a FIFO queue drops a repeated send of the child", () => {
    const driver = new JobDriver(FIFO_QUEUE);
    const child = { place: placeAt(0), group: "g", deduplicationId: "d" };
    driver.job({ op: "sendFifoJobs", queue: 1, messages: [child, child] });
    expect([marksOf(driver), driver.depth()]).toEqual([[], [1, 0, 0]]);
  });

  it("keeps the child from being removed by an export", () => {
    const driver = new JobDriver({});
    driver.send({ place: placeAt(0) });
    const removal = { sequence: 1, originQueue: 1, originSequence: 1 };
    expect(driver.job({ op: "removeMessages", queue: 1, removal })).toMatchObject({
      results: [SETTLED.stale],
    });
  });

  it.each([
    { title: "a redriven child", sourceQueue: 0, marks: ["5 done"] },
    { title: "a dead letter", sourceQueue: REMOTE, marks: [] },
  ])("arrives from another Raft group with $title", ({ sourceQueue, marks }) => {
    const driver = new JobDriver({});
    driver.run([
      deliver(1, arriving(1, { sourceQueue, job: { ...PLAIN_JOB, place: placeAt(5) } })),
    ]);
    acknowledge(driver);
    expect(marksOf(driver)).toEqual(marks);
  });

  it("of a keyed follow-up message fails only if its send is given up", () => {
    const driver = new JobDriver({});
    driver.send({});
    complete(
      driver,
      ...[0, 1].map((index) => ({
        target: REMOTE,
        place: placeAt(index),
        deduplicationId: `${index}`,
      })),
    );
    const waiting = outboxOf(driver);
    driver.run([recall(waiting.slice(0, 1), "discarded"), recall(waiting.slice(1))]);
    expect(marksOf(driver)).toEqual(["1 failed"]);
  });
});

describe("an heir", () => {
  const fifoHeir = { isFifo: true, group: "g", deduplicationId: "same content", ...HEIR };

  it("takes its place through the outbox to another Raft group", () => {
    const source = new JobDriver({});
    source.send({ place: placeAt(5) });
    remoteHeir(source);
    const target = new JobDriver({});
    const job = outboxOf(resumed(source))[0]?.envelope.job;
    target.run([deliver(1, arriving(1, { sourceQueue: 0, job }))]);
    acknowledge(target);
    expect(marksOf(target)).toEqual(["5 done"]);
  });

  it("fails its place if its slot has a newer message when it arrives", () => {
    const driver = new JobDriver({});
    driver.advance(10_000);
    driver.send({ slot: "s" });
    const place = placeAt(5);
    const job = { ...PLAIN_JOB, place, followUp: { isFifo: false, options: { slot: "s", place } } };
    driver.run([deliver(1, arriving(1, { ageMs: 5_000, job }))]);
    expect(marksOf(driver)).toEqual(["5 failed"]);
  });

  it("is undeliverable to a topic, which accepts the same message without a place", () => {
    const driver = new TopicDriver();
    const messages = [placeAt(5), undefined].map((place) => {
      const job = { ...PLAIN_JOB, place, followUp: { isFifo: false, options: { place } } };
      const envelope = { groupKey: undefined, ...arriving(TOPIC, { job }) };
      return { envelope, record: recordOf(1), publish: { version: 1, matches: [] } };
    });
    const command = encoded((writer) =>
      encodeDeliver(writer, { group: groupId(2), number: 1, messages }),
    );
    expect(driver.do(command)).toMatchObject({ results: [DELIVERY.noQueue, DELIVERY.stored] });
  });

  it("is not dropped as a duplicate of a message with the same content", () => {
    const driver = new JobDriver({}, FIFO_QUEUE);
    driver.send({ place: placeAt(0) }, { place: placeAt(1) });
    complete(driver, { target: 2, ...fifoHeir });
    complete(driver, { target: 2, ...fifoHeir });
    acknowledge(driver, 2);
    expect(marksOf(driver)).toEqual(["0 done", "1 done"]);
  });

  it("of a message without a place is an ordinary follow-up message", () => {
    const driver = new JobDriver({}, FIFO_QUEUE);
    driver.send({}, {});
    complete(driver, { target: 2, ...fifoHeir });
    complete(driver, { target: 2, ...fifoHeir });
    expect(driver.depth(2)).toEqual([1, 0, 0]);
    acknowledge(driver, 2);
    expect(driver.machine.unreported.isEmpty).toBe(true);
  });

  it("leaves the place with the child if the acknowledgement is rejected", () => {
    const driver = new JobDriver({}, {});
    driver.send({ place: placeAt(5) });
    const held: TestLease = driver.leaseOne();
    const outcome = driver.job({
      op: "complete",
      queue: 1,
      lease: held,
      messages: [{ target: 2, ...fifoHeir }],
    });
    expect(outcome).toMatchObject({ kind: "rejected" });
    driver.run([{ op: "tombstone", queue: 1, leases: [held] }]);
    expect(marksOf(driver)).toEqual(["5 done"]);
  });
});

describe("the unreported blocks", () => {
  function finish(driver: JobDriver, ...places: readonly Place[]): void {
    driver.send(...places.map((place) => ({ place })));
    acknowledge(driver);
  }

  it("keep the bits that were set after the report that is cleared", () => {
    const driver = new JobDriver(TO_2, {});
    driver.send({ place: placeAt(0) });
    kill(driver);
    finish(driver, placeAt(1));
    const reports = reportsOf(driver);
    retry(driver);
    finish(driver, placeAt(2));
    clear(driver, reports);
    clear(driver, reports);
    expect(marksOf(driver)).toEqual(["0 done", "2 done"]);
    clear(driver);
    expect([driver.machine.unreported.isEmpty, [...driver.machine.unreported.groups()]]).toEqual([
      true,
      [],
    ]);
  });

  it("are separate for each parent, and are listed by the parent's Raft group", () => {
    const driver = new JobDriver({});
    const others = [{ group: groupId(4) }, { queueId: queueId(8) }, { sequence: sequence(5) }];
    finish(
      driver,
      placeAt(0),
      placeAt(CHILDREN_MAX - 1),
      ...others.map((other) => placeAt(1, { ...PARENT, ...other })),
    );
    const { unreported } = resumed(driver).machine;
    const counts = [...unreported.groups()].map((group) => [
      group,
      unreported.reportsFor(group).length,
    ]);
    expect(counts).toEqual([
      [3, 4],
      [4, 1],
    ]);
  });

  it("offer a block that keeps changing only after the others", () => {
    const driver = new JobDriver({});
    finish(driver, placeAt(0), placeAt(BLOCK_PLACES));
    const first = (): ChildReport[] => driver.machine.unreported.reportsFor(PARENT.group, 1);
    const reports = first();
    finish(driver, placeAt(1));
    clear(driver, reports);
    expect([...reports, ...first()].map(({ number }) => number)).toEqual([0, 1]);
  });

  it("survive a purge and the deletion of the queue, and count as backlog until they are cleared", () => {
    const driver = new JobDriver({});
    finish(driver, placeAt(0));
    purge(driver);
    deleteQueue(driver);
    expect(marksOf(resumed(driver))).toEqual(["0 done"]);
    expect(driver.machine.meter.update().totals).toMatchObject({ evictable: 0 });
    expect(driver.machine.meter.totals.backlog).toBeGreaterThan(BLOCK_PLACES / 4);
    clear(driver);
    expect(driver.machine.meter.update().totals.backlog).toBe(0);
  });

  it("appear in a checkpoint as they were when it began", () => {
    const driver = new JobDriver({});
    finish(driver, placeAt(0));
    const store: UnitStore = new Map();
    const hash = driver.machine.stateHash();
    let index = 1;
    checkpoint(driver.machine, store, {
      mode: "full",
      bytes: 1,
      between: () => finish(driver, placeAt(index++)),
    });
    expect([restored(store).stateHash(), index > 1]).toEqual([hash, true]);
  });
});
