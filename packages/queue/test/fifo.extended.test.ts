/** Tests FIFO queues at their limits: many groups, memory use, the in-flight limit and deduplication expiry. */
import { describe, expect, it } from "vitest";
import { queueId } from "../src/index.ts";
import type { TestCommand, TestLease } from "./commands.ts";
import { checkpoint, Driver, resumed, type UnitStore } from "./driver.ts";

const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;

/** Creates a FIFO queue with `groups` groups of `perGroup` messages each. */
function filled(groups: number, perGroup: number): Driver {
  const driver = new Driver();
  driver.run([{ op: "create", queue: 1, attributes: { fifo } }], 1_000);
  for (let copy = 0; copy < perGroup; copy++) {
    for (let from = 0; from < groups; from += 1_000) {
      const messages = Array.from({ length: Math.min(1_000, groups - from) }, (_, i) => ({
        size: 0,
        group: `${from + i}`,
        deduplicationId: `${from + i}.${copy}`,
      }));
      driver.run([{ op: "sendFifo", queue: 1, messages }]);
    }
  }
  return driver;
}

function receive(driver: Driver, limit: number): { sequences: number[]; leases: TestLease[] } {
  const [grant] = driver.run([{ op: "receive", queue: 1, limit }]);
  const sequences = grant?.["sequences"] as number[];
  const tokens = grant?.["tokens"] as number[];
  return { sequences, leases: sequences.map((sequence, i) => [sequence, tokens[i] ?? 0]) };
}

describe("a FIFO queue with many groups", () => {
  const groups = 1_000_000;

  it("a million groups are served round-robin, survive a restore, and take under 160 bytes each", () => {
    const driver = filled(groups, 1);
    const memory = driver.machine.memory();
    expect(memory.messages).toBe(groups);
    // The total includes the pages, the chains, the groups and five minutes of deduplication ids.
    const { messages, ...bytes } = memory;
    const total = Object.values(bytes).reduce((sum, part) => sum + part, 0);
    expect(total / messages).toBeLessThan(160);
    expect(driver.machine.receivable(queueId(1))).toBe(groups);
    for (let i = 0; i < 20; i++) {
      const { sequences } = receive(driver, 1_000);
      expect(sequences[0]).toBe(i * 1_000 + 1);
      expect(sequences.at(-1)).toBe((i + 1) * 1_000);
    }
    expect(driver.machine.receivable(queueId(1))).toBe(groups - 20_000);
    const other = resumed(driver);
    expect(other.machine.stateHash()).toBe(driver.machine.stateHash());
    expect(other.machine.checkInvariants()).toBeUndefined();
    expect(receive(other, 1_000)).toEqual(receive(driver, 1_000));
  }, 300_000);

  it("groups and deduplication records are freed after their messages are deleted", () => {
    const driver = filled(10_000, 2);
    const before = driver.machine.memory().tableBytes;
    for (let i = 0; i < 20; i++) {
      const { leases } = receive(driver, 1_000);
      expect(leases.length).toBe(1_000);
      driver.run([{ op: "tombstone", queue: 1, leases }]);
    }
    expect(driver.machine.describe(queueId(1))).toMatchObject({ available: 0, inFlight: 0 });
    expect(driver.machine.memory().tableBytes).toBeLessThan(before);
    const unitsAt = (timeMs: number): number => {
      driver.run([], timeMs);
      while (driver.machine.pending()) driver.run([]);
      const store: UnitStore = new Map();
      checkpoint(driver.machine, store, { mode: "full" });
      return store.size;
    };
    // After five minutes, one chunk of expired records is kept for follow-up messages that are still in transit.
    expect(unitsAt(400_000)).toBe(3);
    // A day later, only the header and the queue remain.
    expect(unitsAt(400_000 + 86_400_000)).toBe(2);
    expect(driver.machine.checkInvariants()).toBeUndefined();
  });
});

describe("the FIFO in-flight limit", () => {
  it("a receive returns nothing at 120,000 in-flight messages, and long polls wake when the count drops", () => {
    const driver = filled(121_000, 1);
    let last: TestLease[] = [];
    for (let i = 0; i < 120; i++) last = receive(driver, 1_000).leases;
    expect(driver.machine.receivable(queueId(1))).toBe(0);
    expect(receive(driver, 1).sequences).toEqual([]);
    driver.machine.drainWoken();
    driver.run([{ op: "tombstone", queue: 1, leases: last.slice(0, 3) }]);
    expect(driver.machine.drainWoken()).toEqual([1]);
    expect(receive(driver, 10).sequences.length).toBe(3);
  });
});

describe("FIFO deduplication records", () => {
  it("expired deduplication records are freed chunk by chunk while new ones arrive", () => {
    const driver = filled(1, 1);
    const sendAt = (from: number, timeMs: number): void => {
      const messages = Array.from({ length: 1_000 }, (_, i) => {
        return { size: 0, group: "g", deduplicationId: `id ${from + i}` };
      });
      driver.run([{ op: "sendFifo", queue: 1, messages }], timeMs);
    };
    for (let i = 0; i < 60; i++) {
      sendAt(i * 1_000, 1_000 + i * 30_000);
      expect(driver.machine.checkInvariants()).toBeUndefined();
    }
    // Of the 60,000 ids, only the last 10,000 are within the five-minute deduplication window. Memory is freed in
    // chunks of about 2,000 ids, so little more than those 10,000 may remain.
    expect(driver.machine.memory().tableBytes).toBeLessThan(1_500_000);
    const again: TestCommand = {
      op: "sendFifo",
      queue: 1,
      messages: ["id 59999", "id 50000", "id 49999", "id 1"].map((deduplicationId) => {
        return { size: 0, group: "g", deduplicationId };
      }),
    };
    const [sent] = driver.run([again]);
    expect(sent?.["sequences"]).toEqual([60_001, 50_002, 60_002, 60_003]);
  });
});

it("a FIFO receive returns one message that exceeds its byte limit, but not a second", () => {
  const driver = filled(0, 0);
  const messages = ["a", "b"].map((group) => ({ size: 2_000, group, deduplicationId: group }));
  driver.run([{ op: "sendFifo", queue: 1, messages }]);
  const [grant] = driver.run([{ op: "receive", queue: 1, limit: 10, maxBytes: 1_000 }]);
  expect(grant?.["sequences"]).toEqual([1]);
});
