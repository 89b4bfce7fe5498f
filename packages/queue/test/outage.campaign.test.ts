/** Tests the state machine across an outage of months. */
import { ByteWriter, clusterTime, groupId, must, wallTime } from "@kqueuey/base";
import { expect, test } from "vitest";
import { encodeBodyRecord } from "../src/format/messages/body-record.ts";
import { encodeOptions } from "../src/format/messages/message-options.ts";
import type { Envelope } from "../src/format/transfers/transfer-commands.ts";
import { EntryBuilder, encodeKeyedFollowUp, queueId } from "../src/index.ts";
import { sum32 } from "./commands.ts";
import { entryOf, resumed } from "./driver.ts";
import { FIFO_QUEUE, JobDriver } from "./job-driver.ts";

const DAY_MS = 86_400_000;
const OUTAGE_MS = 100 * DAY_MS;

/** Applies the entry that ends an outage, and returns it. */
function outage(driver: JobDriver): Uint8Array {
  driver.timeMs += OUTAGE_MS;
  const times = { clusterTimeMs: clusterTime(driver.timeMs), wallTimeMs: wallTime(1) };
  const entry = new EntryBuilder().finish({ endsOutage: true, ...times });
  driver.apply(entry);
  return entry;
}

function firstInOutbox({ machine }: JobDriver, target: number, nowMs: number): Envelope {
  const lane = [...machine.transfers.lanes].find((each) => each.target === target);
  const [message] = machine.transfers.messages(must(lane, "a lane"), nowMs);
  return must(message, "a message in the outbox").envelope;
}

test("the forms of the entry that ends an outage and of a time in transit are pinned", () => {
  expect([...outage(new JobDriver()).subarray(0, 2)]).toEqual([8, 6]);
  const writer = new ByteWriter();
  encodeOptions(writer, { ttlMs: 5, transitMs: 9 });
  expect([...writer.take()]).toEqual([16, 0, 0, 0, 0, 9, 0, 0, 0, 0, 0, 5, 0, 0, 0]);
});

test("a message gets exactly its retention period in service, across outages and checkpoints", () => {
  const driver = new JobDriver({ retentionMs: 60_000 });
  driver.send({});
  for (let i = 0; i < 3; i++) {
    outage(driver);
    driver.replace(resumed(driver).machine);
    driver.advance(20_000);
  }
  expect(driver.depth()).toEqual([1, 0, 0]);
  expect(driver.machine.nextDue()).toBe(driver.timeMs + 1_000);
  driver.advance(1_000);
  expect(driver.depth()).toEqual([0, 0, 0]);
});

test.each([1, 2])("a lease that expires in an outage loses no message, with %i attempts", (max) => {
  const retry = { initialMs: 1_000, maxMs: 1_000, factorPercent: 100, jitterPercent: 0 };
  const deadLetter = { group: groupId(0), queueId: queueId(2), maximumReceives: max };
  const driver = new JobDriver({ deadLetter, jobs: { retry } }, {});
  driver.send({});
  driver.leaseOne();
  outage(driver);
  driver.advance(2_000);
  expect([driver.take(1, 1), driver.take(1, 2)]).toEqual(max === 1 ? [[], [1]] : [[1], []]);
});

test("a dead letter for another Raft group does not age during an outage", () => {
  const deadLetter = { group: groupId(2), queueId: queueId(9), maximumReceives: 1 };
  const driver = new JobDriver({ deadLetter });
  driver.send({});
  driver.leaseOne();
  driver.advance(30_000);
  expect(firstInOutbox(driver, 9, driver.timeMs + OUTAGE_MS).ageMs).toBe(30_000);
  outage(driver);
  expect(firstInOutbox(driver, 9, driver.timeMs + 5).ageMs).toBe(30_005);
});

test.each([
  ["standard", {}, undefined],
  ["fair", {}, "a"],
  ["FIFO", FIFO_QUEUE, "a"],
])("a %s queue delivers no expired message while expiries are pending", (kind, queue, group) => {
  const driver = new JobDriver(queue);
  for (let batch = 0; batch < 4; batch++) {
    const messages = Array.from({ length: 1_000 }, (_, at) => ({
      group,
      ttlMs: DAY_MS,
      deduplicationId: kind === "FIFO" ? `${batch}/${at}` : undefined,
    }));
    driver.job({ op: kind === "FIFO" ? "sendFifoJobs" : "sendJobs", queue: 1, messages });
  }
  outage(driver);
  expect(driver.take()).toEqual([]);
  expect(driver.machine.pending()).toBe(true);
});

test.each([
  [DAY_MS - 1, [1]],
  [OUTAGE_MS, []],
])("%i ms in transit count toward the time to live of a keyed follow-up", (ageMs, delivered) => {
  const driver = new JobDriver({}, {});
  driver.send({});
  const messages = [{ target: 2, ttlMs: DAY_MS, deduplicationId: "key" }];
  driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), messages });
  driver.advance(ageMs);
  const record = new ByteWriter();
  const fields = { sentAtMs: wallTime(1), sender: "", traceHeader: undefined, attributes: [] };
  const bytes = new Uint8Array(16);
  encodeBodyRecord(record, { body: bytes, bodyMd5: bytes, ...fields }, sum32);
  const send = encodeKeyedFollowUp(firstInOutbox(driver, 2, driver.timeMs), record.take(), 7);
  const entry = entryOf(send, driver.timeMs);
  expect(entry[0]).toBe(8);
  driver.apply(entry);
  expect(driver.take(1, 2)).toEqual(delivered);
});
