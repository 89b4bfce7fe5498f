/**
 * Pins the checkpoints from feature level 6 on, for states that the recorded data directories lack, because they are
 * brief, or need an upgrade, access keys or a shortage of memory. Released versions have written these checkpoints, so
 * an existing row must never change.
 */

import { crc32 } from "node:zlib";
import { assert, clusterTime, groupId, wallTime } from "@kqueuey/base";
import { expect, test } from "vitest";
import { KEEP_DEADLINE_STOPPING } from "../src/format/commands/job-commands.ts";
import { encodeLimitMemory } from "../src/format/limits/limit-memory-command.ts";
import { ENTRY_OPERATIONS_MAX, GROUP_STEPS_MAX } from "../src/format/limits.ts";
import { PLAIN_JOB } from "../src/format/messages/job-record.ts";
import { DELIVERY, encodeShip } from "../src/format/transfers/transfer-commands.ts";
import {
  EntryBuilder,
  encodeReportRoom,
  type QueueAttributeChanges,
  queueId,
  sequence,
} from "../src/index.ts";
import { parseTable } from "./command-forms.ts";
import { keyOf } from "./commands.ts";
import { checkpoint, Driver, entryOf, restore, type UnitStore } from "./driver.ts";
import {
  advancePartition,
  confirmSync,
  encoded,
  partitionQueue,
  syncQueue,
} from "./group-commands.ts";
import {
  atOnce,
  deadLettersTo,
  encodeJobCommand,
  FIFO_QUEUE,
  type JobDriver,
  Level5Driver,
  perSecond,
} from "./job-driver.ts";
import { FIRST, Level11Driver } from "./parent-driver.ts";
import { adoptSchedules, dropSchedules } from "./schedule-commands.ts";
import { arriving, deliver, itemsOf, settle, ship } from "./transfer-commands.ts";

const CHECKPOINTS = `
state                           bytes  CRC-32
marks of workers and a grace    349    b2c8e2e4
interruptions                   375    9745a2b7
turns of groups                 549    473f0d47
capped queue                    236    03ec1ab4
review of parked groups         44474  3a81d1d7
owners of a job and a result    363    4c43cbbf
room in a destination           403    010381e7
FIFO key with time in transit   427    112b190c
awaited schedules               337    2fc757a5
pending runs                    595    c1b1533e
data group after a handover     221    eaa52ec9
two outages                     299    759e3c3c
unfinished FIFO delay change    488206  0235e960
lowest token of a replacement   356    a15bf418
superseded moved message        496    fb4e526d
evicted history                 349    fda66808
shipped range of follow-ups     508    98a324f7
over 256 quiet FIFO partitions  10285  c1e702c2
owner of a unique job           372    05a04f65
occupants of a delivery         349    74603c36
returned and skipped messages   641    3f6868fa
move to a capped queue          473    594ed0bd
follow-up for a capped queue    464    e5d17519
revival after a backoff         395    586239e1
lease extended by a grace       424    016bc90b
overtaken follow-up             579    f1889dc1
outbox order in a slot          388    c63b9b8a
claims and a closed parent      672    0f5cf4ab
children and an heir            521    027ac6de
retention marks                 349    8ff42d62
`;

const RAISE = { op: "raise", level: 6 } as const;
const WITH_HISTORY = { jobs: { historyMs: 600_000 } };
const UNIQUE = { slot: "s", isUnique: true } as const;
const CAP = encoded((writer) =>
  encodeLimitMemory(writer, queueId(1), { isCapped: true, evictBytes: 0 }),
);
const SCHEDULE = { queue: 1, name: "n" };
const PUT_SCHEDULE = encodeJobCommand({ op: "putSchedule", ...SCHEDULE });

const STATES: Readonly<Record<string, () => Driver>> = {
  "marks of workers and a grace"() {
    const driver = withQueue(deadLettersTo(50, 2, 1), 9);
    const receive = {
      op: "receive",
      queue: 1,
      limit: 1,
      visibilityMs: 1_000,
      claimsLastAttempts: true,
    } as const;
    driver.send({}, {});
    driver.run([receive]);
    driver.run([receive], driver.timeMs + 1_000);
    driver.resumeAfter(5_000);
    expect(driver.depth()).toEqual([1, 1, 0]);
    return driver;
  },
  interruptions() {
    const driver = withQueue({}, 10);
    driver.send({}, {}, {});
    driver.run([{ op: "receive", queue: 1, limit: 2, claimsLastAttempts: true }]);
    driver.job({ op: "releaseJobs", queue: 1, lease: [1, 1], isInterrupted: true });
    driver.job({ op: "extendJobs", queue: 1, lease: [2, 2, KEEP_DEADLINE_STOPPING], progress: "" });
    expect(driver.depth()).toEqual([2, 1, 0]);
    return driver;
  },
  "turns of groups"() {
    const driver = withQueue({ jobs: { groupLimit: atOnce(1) } }, 10);
    driver.send({}, {}, { group: "parked" }, { group: "parked" }, { group: "waiting" });
    expect(driver.lease(2).map(([sequence]) => sequence)).toEqual([1, 3]);
    return driver;
  },
  "capped queue"() {
    return apply(withQueue({}), CAP);
  },
  "review of parked groups"() {
    const driver = withQueue({ jobs: { groupLimit: perSecond(1) } });
    const messages = Array.from({ length: GROUP_STEPS_MAX + 1 }, (_, i) => ({ group: `g${i}` }));
    driver.send(...messages);
    driver.run([{ op: "tombstone", queue: 1, leases: driver.lease(messages.length) }]);
    driver.send(...messages);
    expect([driver.take(), driver.take()]).toEqual([[], []]);
    driver.run([{ op: "set", queue: 1, attributes: { jobs: { groupLimit: atOnce(0) } } }]);
    expect(driver.machine.pending()).toBe(true);
    return driver;
  },
  "owners of a job and a result"() {
    const driver = withQueue({});
    const job = { keepResultMs: 60_000, owner: "producer" };
    driver.send(job, job);
    driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), result: "ok" });
    expect(driver.result(1)).toMatchObject({ owner: "producer" });
    return driver;
  },
  "room in a destination"() {
    const driver = withQueue({});
    driver.send({}, {});
    driver.run([{ op: "startMove", queue: 1, task: 1, destination: 50 }]);
    driver.advance(100);
    return apply(
      driver,
      encoded((writer) => encodeReportRoom(writer, { source: 1, target: 50, room: 9 })),
    );
  },
  "FIFO key with time in transit"() {
    const driver = withQueue(FIFO_QUEUE);
    const options = { groupKey: keyOf("g"), deduplicationKey: keyOf("d") };
    const job = { ...PLAIN_JOB, followUp: { isFifo: true, options } };
    driver.run([deliver(1, arriving(1, { isFifo: true, ageMs: 500, job }))]);
    expect(driver.depth()).toEqual([1, 0, 0]);
    return driver;
  },
  "awaited schedules": awaitingSchedules,
  "pending runs"() {
    const driver = awaitingSchedules();
    const local = driver.machine.jobs.registry.localSchedules();
    apply(driver, adoptSchedules(local), dropSchedules(local), adoptSchedules([]));
    for (const [tickMs, mode] of (["advance", "send", "manual"] as const).entries()) {
      const version = driver.machine.jobs.schedule(queueId(1), "n")?.version ?? 0;
      const tick = { mode, version, tickMs, nextMs: tickMs + 1 };
      apply(driver, encodeJobCommand({ op: "fireSchedule", ...tick, ...SCHEDULE }));
    }
    expect(driver.machine.jobs.registry.lanes.size).toBe(1);
    return driver;
  },
  "data group after a handover"() {
    const driver = new Driver(groupId(1), { level: 1 });
    driver.run([{ op: "raise", level: 5 }]);
    apply(driver, syncQueue(1, 1, {}), PUT_SCHEDULE).run([RAISE]);
    return apply(driver, dropSchedules(driver.machine.jobs.registry.localSchedules()));
  },
  "two outages"() {
    const driver = withQueue({ retentionMs: 60_000 }, 7);
    for (const timeMs of [1_000_000, 3_000_000]) {
      driver.send({});
      driver.advance(5_000);
      driver.timeMs = timeMs;
      const times = { clusterTimeMs: clusterTime(timeMs), wallTimeMs: wallTime(timeMs) };
      driver.apply(new EntryBuilder().finish({ endsOutage: true, ...times }));
    }
    expect(driver.depth()).toEqual([2, 0, 0]);
    return driver;
  },
  "unfinished FIFO delay change"() {
    const driver = withQueue({ delayMs: 60_000, ...FIFO_QUEUE }, 7);
    const length = ENTRY_OPERATIONS_MAX / 8;
    // The change needs more than the two entries that follow these sends.
    const sends = 17;
    for (let i = 0; i < sends; i++) {
      const messages = Array.from({ length }, (_, at) => ({
        group: "g",
        deduplicationId: `${i}-${at}`,
      }));
      driver.job({ op: "sendFifoJobs", queue: 1, messages });
    }
    driver.run([{ op: "set", queue: 1, attributes: { delayMs: 30_000 } }]);
    const exempt = { message: sends * length, delayMs: 5_000 };
    apply(
      driver,
      encodeJobCommand({ op: "changeMessage", queue: 1, action: "reschedule", ...exempt }),
    );
    expect(driver.machine.pending()).toBe(true);
    return driver;
  },
  "lowest token of a replacement"() {
    const driver = withQueue({}, 7);
    driver.send({ slot: "s" });
    driver.run([{ op: "undelivered", queue: 1, leases: [driver.leaseOne()] }]);
    driver.send({ slot: "s" });
    expect(driver.depth()).toEqual([1, 0, 0]);
    return driver;
  },
  "superseded moved message"() {
    const driver = withQueue(WITH_HISTORY, 7);
    driver.send({ slot: "s" });
    const job = { ...PLAIN_JOB, movedSlot: { name: "s", leftAtMs: 5 } };
    driver.run([deliver(1, arriving(1, { sourceQueue: 0, job }))]);
    expect(historyOf(driver)).toMatchObject([{ outcome: "cancelled", job: { slot: "s" } }]);
    return driver;
  },
  "evicted history"() {
    const driver = withQueue(WITH_HISTORY, 7);
    driver.send({ keepResultMs: 60_000 });
    driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), result: "ok" });
    const limit = { isCapped: false, evictBytes: 1 };
    apply(
      driver,
      encoded((writer) => encodeLimitMemory(writer, queueId(1), limit)),
    );
    expect([historyOf(driver), driver.result(1)?.status]).toEqual([[], "done"]);
    return driver;
  },
  "shipped range of follow-ups"() {
    const driver = withQueue({}, 7);
    driver.send({});
    const messages = [{ target: 50 }, { target: 50 }];
    driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), messages });
    const ranges = [{ queue: 1, target: 50, count: 2 }];
    const ship = encoded((writer) =>
      encodeShip(writer, { group: groupId(7), number: 1, items: [], ranges }),
    );
    expect(driver.apply(entryOf(ship, driver.timeMs))).toMatchObject([{ changed: true }]);
    return driver;
  },
  "over 256 quiet FIFO partitions"() {
    const driver = new Level5Driver();
    const fifo = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;
    driver.run([
      { op: "raise", level: 7 },
      { op: "reserve", name: "q.fifo" },
      { op: "create", queue: 1, attributes: { fifo } },
      { op: "confirm", queue: 1 },
    ]);
    for (const count of [64, 63, 64, 63, 64, 2]) repartition(driver, count);
    expect(partitionsAt(driver, "quiet")).toHaveLength(319);
    return driver;
  },
  "owner of a unique job"() {
    const driver = withQueue({}, 8);
    driver.send({ owner: "producer", ...UNIQUE }, { keepResultMs: 60_000, ...UNIQUE });
    driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), result: "ok" });
    expect(driver.result(1)).toMatchObject({ owner: "producer" });
    driver.send({ ...UNIQUE, slot: "other", owner: "producer" });
    return driver;
  },
  "occupants of a delivery"() {
    const driver = withQueue({}, 8);
    driver.send(UNIQUE);
    const job = { ...PLAIN_JOB, followUp: { isFifo: false, options: UNIQUE } };
    expect(driver.run([deliver(1, arriving(1, { job }))])).toMatchObject([
      { originals: [{ sequence: 1 }] },
    ]);
    return driver;
  },
  "returned and skipped messages"() {
    const driver = withQueue({}, 8);
    driver.send({ slot: "returned" }, { slot: "skipped" }, { slot: "in the outbox" });
    driver.run([{ op: "startMove", queue: 1, task: 1, destination: 50 }]);
    driver.advance(100);
    apply(
      driver,
      encoded((writer) => encodeReportRoom(writer, { source: 1, target: 50, room: 9 })),
    );
    driver.advance(1_000);
    driver.run([
      ship(1, itemsOf(1, 50, 1, 2)),
      settle(1, DELIVERY.queueFull, DELIVERY.slotConflict),
    ]);
    expect(driver.machine.moveTasks(queueId(1))).toMatchObject([{ status: "running", skipped: 1 }]);
    return driver;
  },
  "move to a capped queue"() {
    const driver = new Level5Driver({}, {});
    driver.run([{ op: "raise", level: 8 }]);
    for (const queue of [1, 2]) driver.job({ op: "sendJobs", queue, messages: [{}] });
    apply(driver, CAP).run([{ op: "startMove", queue: 2, task: 1, destination: 1 }]);
    driver.advance(1_000);
    expect(driver.machine.moveTasks(queueId(2))).toMatchObject([{ status: "running", moved: 0 }]);
    return driver;
  },
  "follow-up for a capped queue"() {
    const driver = withQueue({}, 8);
    driver.send({});
    driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), messages: [{ target: 50 }] });
    const job = { ...PLAIN_JOB, followUp: { isFifo: false, options: { slot: "s" } } };
    apply(driver, CAP).run([deliver(1, arriving(1, { job }))]);
    expect(driver.depth()).toEqual([1, 0, 0]);
    return driver;
  },
  "revival after a backoff"() {
    const retry = { initialMs: 60_000, maxMs: 60_000, factorPercent: 100, jitterPercent: 0 };
    const driver = withQueue({ jobs: { retry } }, 8);
    driver.send({});
    const [sequence, token] = driver.leaseOne(1, 1_000);
    driver.advance(2_000);
    const leases = [0, 2_000].map((ms) => [sequence, token, ms] as const);
    driver.run([{ op: "extend", queue: 1, leases, revives: true }]);
    expect(driver.depth()).toEqual([0, 1, 0]);
    return driver;
  },
  "lease extended by a grace"() {
    const driver = withQueue(WITH_HISTORY, 9);
    driver.send({ slot: "s" });
    driver.run([
      { op: "receive", queue: 1, limit: 1, visibilityMs: 1_000, claimsLastAttempts: true },
    ]);
    driver.resumeAfter(5_000);
    driver.resumeAfter(20_000);
    expect(driver.depth()).toEqual([0, 1, 0]);
    return driver;
  },
  "overtaken follow-up"() {
    const driver = withQueue(WITH_HISTORY, 9);
    driver.advance(10_000);
    driver.send({ slot: "s" });
    const options = { slot: "s", keepResultMs: 60_000 };
    const job = { ...PLAIN_JOB, followUp: { isFifo: false, options } };
    driver.run([deliver(1, arriving(1, { ageMs: 5_000, job }))]);
    expect(historyOf(driver)).toMatchObject([{ outcome: "cancelled", job: { keepsResult: true } }]);
    return driver;
  },
  "outbox order in a slot"() {
    const driver = withQueue({}, 9);
    const job = { ...PLAIN_JOB, followUp: { isFifo: false, options: { slot: "s" } } };
    const messages = [2, 1].map((originSequence) => arriving(1, { originSequence, job }));
    driver.run([deliver(1, ...messages)]);
    expect(driver.depth()).toEqual([1, 0, 0]);
    return driver;
  },
  "claims and a closed parent"() {
    const driver = new Level11Driver({});
    driver.send({ children: 2 });
    driver.claimMany(33);
    driver.close(FIRST);
    return driver;
  },
  "children and an heir"() {
    const driver = withQueue({}, 10);
    const parent = { group: groupId(3), queueId: queueId(9), sequence: sequence(4) };
    driver.send(...[0, 1, 2].map((index) => ({ place: { index, ...parent } })));
    for (const messages of [[], [{ target: 50, inheritsParent: true } as const]])
      driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), messages });
    expect(driver.machine.unreported.isEmpty).toBe(false);
    return driver;
  },
  "retention marks"() {
    const driver = withQueue({ retentionMs: 30 * 86_400_000 }, 11);
    const extra = new Map([["kqueuey.retention", "inherited"]]);
    for (const days of [20, 14]) {
      driver.send({});
      driver.run([{ op: "set", queue: 1, attributes: { retentionMs: days * 86_400_000 }, extra }]);
    }
    driver.advance(15 * 86_400_000);
    expect(driver.depth()).toEqual([2, 0, 0]);
    return driver;
  },
};

test("every pinned state keeps the bytes of its checkpoint, and loads from them", () => {
  const rows = Object.entries(STATES).map(([name, build]) => {
    const { machine } = build();
    const store: UnitStore = new Map();
    checkpoint(machine, store, { mode: "full" });
    const loaded = restore(store, groupId(name.startsWith("data group") ? 1 : 0));
    assert(typeof loaded !== "string", `the checkpoint must load: ${name}`);
    expect(loaded.stateHash(), name).toBe(machine.stateHash());
    const bytes = Buffer.concat([...store].sort(([a], [b]) => a - b).map(([, unit]) => unit));
    return [name, String(bytes.length), crc32(bytes).toString(16).padStart(8, "0")];
  });
  expect(rows).toEqual(parseTable(CHECKPOINTS));
});

function withQueue(attributes: QueueAttributeChanges, level = 6): JobDriver {
  const driver = new Level5Driver(attributes);
  driver.run([{ op: "raise", level }]);
  return driver;
}

/** Returns group 0 just after its upgrade from level 5, at which it stored a queue with a schedule. */
function awaitingSchedules(): Driver {
  const driver = new Level5Driver();
  driver.run([
    { op: "reserve", name: "q" },
    { op: "create", queue: 1, attributes: {} },
    { op: "confirm", queue: 1 },
  ]);
  apply(driver, PUT_SCHEDULE).run([RAISE]);
  return driver;
}

function historyOf({ machine }: Driver): unknown {
  const query = { queueId: queueId(1), before: 0, limit: 10, id: undefined };
  return machine.history.read(query, machine.now)?.records;
}

/** Gives queue 1 a new generation of partitions, and makes the previous generation quiet. */
function repartition(driver: Driver, count: number): void {
  apply(driver, partitionQueue(1, count));
  for (const stage of ["creating", "sealing"]) {
    const version = driver.machine.remoteQueues.get(queueId(1))?.version ?? 0;
    apply(driver, ...partitionsAt(driver, stage).map((id) => confirmSync(id, version)));
  }
  apply(driver, ...partitionsAt(driver, "sealed").map((id) => advancePartition(id, "quiet")));
}

function partitionsAt({ machine }: Driver, stage: string): number[] {
  const partitions = machine.catalogueEntry(queueId(1))?.partitions ?? [];
  return partitions.filter((each) => each.stage === stage).map((each) => each.queueId);
}

function apply(driver: Driver, ...commands: readonly Uint8Array[]): Driver {
  for (const command of commands)
    expect(driver.apply(entryOf(command, driver.timeMs))[0]).not.toMatchObject({
      kind: "rejected",
    });
  return driver;
}
