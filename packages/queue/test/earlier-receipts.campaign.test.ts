/** Tests acknowledgements with the receipt of an earlier delivery. */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import { expect, test } from "vitest";
import { decodeJob, encodeJob, type Job, PLAIN_JOB } from "../src/format/messages/job-record.ts";
import { type QueueAttributeChanges, queueId, SETTLED } from "../src/index.ts";
import type { TestLease } from "./commands.ts";
import { checkpoint, restored, type UnitStore } from "./driver.ts";
import { atOnce, deadLettersTo, FIFO_QUEUE, JobDriver, type TestJob } from "./job-driver.ts";

const LEASE_MS = 30_000;

/** Sends a message, and delivers it twice. */
function redelivered(attributes: QueueAttributeChanges = {}, job: TestJob = {}) {
  const driver = new JobDriver(
    { ...attributes, jobs: { historyMs: 600_000, ...attributes.jobs } },
    {},
  );
  driver.send({ keepResultMs: 600_000, ...job });
  return { driver, ...deliverTwice(driver) };
}

function deliverTwice(driver: JobDriver): { first: TestLease; second: TestLease } {
  const first = driver.leaseOne();
  driver.advance(LEASE_MS);
  return { first, second: driver.leaseOne() };
}

function acknowledge(driver: JobDriver, lease: TestLease, acceptsEarlier = true): unknown {
  const [outcome] = driver.run([{ op: "tombstone", queue: 1, leases: [lease], acceptsEarlier }]);
  const results = outcome?.["results"];
  return Array.isArray(results) ? results[0] : outcome;
}

function restart(driver: JobDriver): void {
  const store: UnitStore = new Map();
  checkpoint(driver.machine, store, { mode: "full" });
  driver.replace(restored(store));
}

function expectDoneOnce(driver: JobDriver): void {
  const query = { queueId: queueId(1), before: 0, limit: 10, id: undefined };
  expect(driver.machine.history.read(query, driver.machine.now)?.records).toMatchObject([
    { outcome: "done" },
  ]);
  expect(driver.result(1)?.status).toBe("done");
}

test("an earlier receipt ends a running message at once, but only if the command accepts it", () => {
  const { driver, first, second } = redelivered();
  expect(acknowledge(driver, first, false)).toBe(SETTLED.stale);
  expect(acknowledge(driver, first)).toBe(SETTLED.ok);
  expect(driver.depth()).toEqual([0, 0, 0]);
  expect(acknowledge(driver, second, false)).toBe(SETTLED.gone);
  expectDoneOnce(driver);
});

test.each([false, true])(
  "an earlier receipt ends a message that waits for a retry (postponed: %s)",
  (isPostponed) => {
    const { driver, first, second } = redelivered({}, { slot: "s" });
    driver.job({
      op: "releaseJobs",
      queue: 1,
      lease: [second[0], second[1], 500],
      ...(isPostponed && { isPostponed }),
    });
    expect(acknowledge(driver, first)).toBe(SETTLED.ok);
    expect(driver.depth()).toEqual([0, 0, 0]);
    expectDoneOnce(driver);
  },
);

test.each<[string, QueueAttributeChanges, TestJob]>([
  ["slot", {}, { slot: "s" }],
  ["queue limit", { jobs: { limit: atOnce(1) } }, {}],
  ["group limit", { jobs: { groupLimit: atOnce(1) } }, { group: "g" }],
])(
  "a running lease keeps its %s until it ends, and is then not dead-lettered",
  (_, attributes, job) => {
    const { driver, first } = redelivered({ ...deadLettersTo(2, 2), ...attributes }, job);
    driver.send(job);
    expect(acknowledge(driver, first)).toBe(SETTLED.ok);
    restart(driver);
    expect(driver.take()).toEqual([]);
    driver.advance(LEASE_MS);
    expect([driver.take(), driver.depth(2)]).toEqual([[2], [0, 0, 0]]);
    expectDoneOnce(driver);
  },
);

test("the worker of a kept lease receives a cancellation, and nothing ends its message a second time", () => {
  const { driver, first, second } = redelivered({}, { slot: "s" });
  acknowledge(driver, first);
  expect(
    driver.run([{ op: "extend", queue: 1, leases: [[second[0], second[1], 500]] }]),
  ).toMatchObject([{ results: [SETTLED.cancelled] }]);
  expect(
    driver.job({
      op: "changeMessage",
      queue: 1,
      action: "cancel",
      message: 1,
      includesRunning: true,
    }),
  ).toMatchObject({ result: "gone" });
  expect(acknowledge(driver, first)).toBe(SETTLED.gone);
  expect(acknowledge(driver, second, false)).toBe(SETTLED.gone);
  expectDoneOnce(driver);
});

test("an earlier receipt does not follow its message to the dead-letter queue or back", () => {
  const { driver, first } = redelivered(deadLettersTo(2, 2));
  driver.advance(LEASE_MS);
  expect(acknowledge(driver, first)).toBe(SETTLED.gone);
  driver.job({ op: "changeMessage", queue: 2, action: "retry", message: 1 });
  deliverTwice(driver);
  expect(acknowledge(driver, first)).toBe(SETTLED.gone);
  expect(driver.depth()).toEqual([0, 1, 0]);
});

test("a receipt from before a purge ends no later message", () => {
  const { driver, first } = redelivered();
  driver.run([{ op: "purge", queue: 1 }]);
  driver.send({});
  deliverTwice(driver);
  expect(acknowledge(driver, first)).toBe(SETTLED.gone);
});

test("the receipt of a replaced message does not end the message that took its position", () => {
  const driver = new JobDriver({});
  driver.send({ slot: "s" });
  const replaced = driver.leaseOne();
  driver.run([{ op: "undelivered", queue: 1, leases: [replaced] }]);
  driver.send({ slot: "s" });
  const { first } = deliverTwice(driver);
  expect(first[0]).toBe(replaced[0]);
  restart(driver);
  expect(acknowledge(driver, replaced)).toBe(SETTLED.stale);
  expect(acknowledge(driver, first)).toBe(SETTLED.ok);
});

test("a token that cannot belong to an earlier delivery is stale", () => {
  const { driver, first, second } = redelivered();
  driver.send({}, {});
  const [, later] = driver.leaseOne();
  const impossible: TestLease[] = [
    [1, later],
    [2, first[1]],
    [3, second[1]],
  ];
  for (const lease of impossible) expect(acknowledge(driver, lease)).toBe(SETTLED.stale);
});

test("a FIFO queue refuses an earlier receipt", () => {
  const driver = new JobDriver(FIFO_QUEUE);
  driver.job({ op: "sendFifoJobs", queue: 1, messages: [{ group: "g", deduplicationId: "a" }] });
  expect(acknowledge(driver, deliverTwice(driver).first)).toBe(SETTLED.stale);
});

test.each<[Partial<Job>, number[]]>([
  [{ endsAs: "cancelled" }, [13, 0]],
  [{ endsAs: "done" }, [29, 0]],
  [{ tokenMin: 258 }, [37, 2, 1, 0, 0, 0, 0]],
])("a job record with %o keeps its stored form", (fields, start) => {
  const job = { ...PLAIN_JOB, ...fields };
  const writer = new ByteWriter();
  encodeJob(writer, job);
  expect([...writer.view().subarray(0, start.length)]).toEqual(start);
  expect(decodeJob(new ByteReader(writer.view()))).toEqual(job);
});
