/**
 * Pins the checkpoints of feature level 6 for states that the recorded data directories lack, because they are brief,
 * or need an upgrade, access keys or a shortage of memory. Released versions have written these checkpoints, so an
 * existing row must never change.
 */

import { crc32 } from "node:zlib";
import { assert, groupId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { encodeLimitMemory } from "../src/format/limits/limit-memory-command.ts";
import { GROUP_STEPS_MAX } from "../src/format/limits.ts";
import { PLAIN_JOB } from "../src/format/messages/job-record.ts";
import { encodeReportRoom, type QueueAttributeChanges, queueId } from "../src/index.ts";
import { parseTable } from "./command-forms.ts";
import { keyOf } from "./commands.ts";
import { checkpoint, Driver, entryOf, restore, type UnitStore } from "./driver.ts";
import { encoded, syncQueue } from "./group-commands.ts";
import {
  atOnce,
  encodeJobCommand,
  FIFO_QUEUE,
  type JobDriver,
  Level5Driver,
  perSecond,
} from "./job-driver.ts";
import { adoptSchedules, dropSchedules } from "./schedule-commands.ts";
import { arriving, deliver } from "./transfer-commands.ts";

const CHECKPOINTS = `
state                           bytes  CRC-32
capped queue                    236    03ec1ab4
review of parked groups         44474  3a81d1d7
owners of a job and a result    363    4c43cbbf
room in a destination           403    010381e7
FIFO key with time in transit   427    112b190c
awaited schedules               337    2fc757a5
pending runs                    595    c1b1533e
data group after a handover     221    eaa52ec9
`;

const RAISE = { op: "raise", level: 6 } as const;
const SCHEDULE = { queue: 1, name: "n" };
const PUT_SCHEDULE = encodeJobCommand({ op: "putSchedule", ...SCHEDULE });

const STATES: Readonly<Record<string, () => Driver>> = {
  "capped queue"() {
    const limit = { isCapped: true, evictBytes: 0 };
    return apply(
      withQueue({}),
      encoded((writer) => encodeLimitMemory(writer, queueId(1), limit)),
    );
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

function withQueue(attributes: QueueAttributeChanges): JobDriver {
  const driver = new Level5Driver(attributes);
  driver.run([RAISE]);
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

function apply(driver: Driver, ...commands: readonly Uint8Array[]): Driver {
  for (const command of commands)
    expect(driver.apply(entryOf(command, driver.timeMs))[0]).not.toMatchObject({
      kind: "rejected",
    });
  return driver;
}
