/** Tests when a unique message is a duplicate, and the index of results by slot. */
import { expect, test } from "vitest";
import { encodeLimitMemory } from "../src/format/limits/limit-memory-command.ts";
import { PLAIN_JOB } from "../src/format/messages/job-record.ts";
import { queueId } from "../src/index.ts";
import { checkpoint, entryOf, plain, restored, type UnitStore } from "./driver.ts";
import { encoded } from "./group-commands.ts";
import { encodeJobCommand, JobDriver, type TestJob } from "./job-driver.ts";
import { arriving, deliver } from "./transfer-commands.ts";

const UNIQUE = { slot: "s", isUnique: true } as const;

function restart(driver: JobDriver): void {
  const store: UnitStore = new Map();
  checkpoint(driver.machine, store, { mode: "full" });
  driver.replace(restored(store));
}

test("a retry of 1,000 duplicates gets the same occupants after a restart, and from the archive", () => {
  const driver = new JobDriver({});
  driver.send(UNIQUE);
  const messages = Array<TestJob>(1_000).fill(UNIQUE);
  const command = { op: "sendJobs", queue: 1, id: "h1", messages } as const;
  const first = driver.job(command);
  expect(first["occupants"]).toHaveLength(1_000);
  driver.job({ op: "complete", queue: 1, lease: driver.leaseOne() });
  restart(driver);
  expect(driver.job(command)).toEqual({ ...first, replayed: true });
  for (let minute = 0; minute < 4; minute++) driver.advance(61_000);
  const of = { kind: "sendJobs", queueId: queueId(1) } as const;
  const archived = driver.machine.archivedOutcome(encodeJobCommand(command), of);
  expect(archived && plain(archived)).toEqual({ ...first, replayed: true });
  expect(driver.depth()).toEqual([0, 0, 0]);
});

test("a duplicate of a running message needs no room in a full queue", () => {
  const driver = new JobDriver({ jobs: { maxMessages: 1 } });
  driver.send(UNIQUE);
  driver.leaseOne();
  expect(driver.send(UNIQUE)).toMatchObject({ occupants: [{ sequence: 1 }] });
  expect(driver.send({ slot: "s" })).toMatchObject({ reason: "queue-full" });
  const storesNothing = (...messages: TestJob[]): boolean =>
    driver.machine.jobs.hasOnlyDuplicates(
      queueId(1),
      encodeJobCommand({ op: "sendJobs", queue: 1, messages }),
    );
  expect([storesNothing(UNIQUE), storesNothing(UNIQUE, {})]).toEqual([true, false]);
});

test("a unique message is stored behind a cancelled one that still runs", () => {
  const driver = new JobDriver({});
  driver.send(UNIQUE);
  const lease = driver.leaseOne();
  driver.job({
    op: "changeMessage",
    queue: 1,
    action: "cancel",
    message: "s",
    includesRunning: true,
  });
  expect(driver.send(UNIQUE, UNIQUE)).toMatchObject({ occupants: [{ position: 1, sequence: 2 }] });
  expect(driver.take()).toEqual([]);
  driver.job({ op: "complete", queue: 1, lease });
  expect(driver.take()).toEqual([2]);
});

test("an expired message whose timer is behind ends as expired, and frees its slot", () => {
  const driver = new JobDriver({});
  for (let batch = 0; batch < 12; batch++) driver.send(...Array<TestJob>(1_000).fill({ ttlMs: 5 }));
  driver.send({ ttlMs: 6, keepResultMs: 1_000, ...UNIQUE });
  driver.advance(10);
  const sent = driver.send(UNIQUE);
  expect(driver.depth()[0]).toBeGreaterThan(1);
  expect([sent["occupants"], sent["replacements"]]).toEqual([undefined, undefined]);
  expect(driver.result(12_001)?.status).toBe("expired");
});

test("a result that a duplicate has asked for belongs to the sender of the occupant", () => {
  const driver = new JobDriver({});
  driver.send({ owner: "first", ...UNIQUE });
  restart(driver);
  driver.send({ owner: "second", keepResultMs: 1_000, ...UNIQUE });
  driver.job({ op: "complete", queue: 1, lease: driver.leaseOne() });
  expect(driver.result(1)).toMatchObject({ status: "done", owner: "first" });
});

test("a slot finds only its newest result while its results expire in any order", () => {
  const driver = new JobDriver({});
  for (const keepResultMs of [3_000, 1_000, 2_000]) {
    driver.send({ keepResultMs, ...UNIQUE });
    driver.job({ op: "complete", queue: 1, lease: driver.leaseOne() });
  }
  restart(driver);
  for (const expected of [3, 3, undefined]) {
    expect(driver.machine.jobs.messagesOfSlot(queueId(1), "s", true)[0]?.sequence).toBe(expected);
    driver.advance(1_000);
  }
});

test("a repeated shipment names the same occupant for a duplicate follow-up after that job has ended", () => {
  const driver = new JobDriver({});
  driver.send(UNIQUE);
  const job = { ...PLAIN_JOB, followUp: { isFifo: false, options: UNIQUE } };
  const shipment = [deliver(1, arriving(1, { job }))];
  const first = driver.run(shipment);
  expect(first).toMatchObject([{ originals: [{ position: 0, queueId: 1, sequence: 1 }] }]);
  driver.job({ op: "complete", queue: 1, lease: driver.leaseOne() });
  restart(driver);
  expect(driver.run(shipment)).toEqual(first);
  expect(driver.depth()).toEqual([0, 0, 0]);
});

test("a capped queue whose jobs are all in its outbox takes follow-ups, so a cycle of queues keeps running", () => {
  const driver = new JobDriver({});
  driver.send({});
  const limit = { isCapped: true, evictBytes: 0 };
  const cap = encoded((writer) => encodeLimitMemory(writer, queueId(1), limit));
  driver.apply(entryOf(cap, driver.timeMs));
  const messages = [{ target: 1, ...UNIQUE }];
  driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), messages });
  expect(driver.depth()).toEqual([0, 0, 0]);
  const followUp = (slot: string) =>
    arriving(1, { job: { ...PLAIN_JOB, followUp: { isFifo: false, options: { slot } } } });
  driver.run([deliver(1, followUp("a"), followUp("b"))]);
  expect(driver.depth()).toEqual([1, 0, 0]);
});
