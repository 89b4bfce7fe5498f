/** Tests fair queues: the order of noisy groups, the cost of a receive, and the cleanup of groups. */
import { describe, expect, it, vi } from "vitest";
import { LEVEL_MAX } from "../src/format/limits.ts";
import { queueId, readEntryHeader } from "../src/index.ts";
import { PagePool } from "../src/state/pages/page-pool.ts";
import type { TestCommand, TestLease } from "./commands.ts";
import { type Driver, driverAtLevel, encodeEntry, resumed } from "./driver.ts";

const THIRTY = { fairness: { inFlightMin: 30, inFlightPercent: 10 } };

/** Level 10 is the last one that serves noisy groups last. */
function emptyQueue(attributes = {}, level = 10): Driver {
  const driver = driverAtLevel(level);
  driver.run([{ op: "create", queue: 1, attributes }], 1_000);
  return driver;
}

function send(driver: Driver, group: string | undefined, count: number): void {
  for (let left = count; left > 0; left -= 1_000) {
    const messages = Array.from({ length: Math.min(left, 1_000) }, () => ({ size: 0, group }));
    driver.run([{ op: "send", queue: 1, messages }]);
  }
}

function receive(driver: Driver, limit: number): { sequences: number[]; leases: TestLease[] } {
  const [grant] = driver.run([{ op: "receive", queue: 1, limit }]);
  const sequences = grant?.["sequences"] as number[];
  const tokens = grant?.["tokens"] as number[];
  return { sequences, leases: sequences.map((sequence, i) => [sequence, tokens[i] ?? 0]) };
}

function fairnessOf(driver: Driver): { noisyGroups: number; availableQuiet: number } {
  const view = driver.machine.describe(queueId(1));
  return {
    noisyGroups: view?.noisyGroups ?? -1,
    availableQuiet: view?.availableQuiet ?? -1,
  };
}

function run(from: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => from + i);
}

describe("fair queues", () => {
  it("quiet groups are served first while one group is noisy, and the noisy group fills the rest", () => {
    const driver = emptyQueue(THIRTY);
    send(driver, "noisy", 100);
    expect(receive(driver, 29).sequences).toEqual(run(1, 29));
    send(driver, "quiet", 2);
    send(driver, undefined, 2);
    expect(fairnessOf(driver)).toEqual({ noisyGroups: 0, availableQuiet: 75 });
    // 29 in-flight messages are below the threshold, so the oldest message still comes first.
    expect(receive(driver, 1).sequences).toEqual([30]);
    expect(fairnessOf(driver)).toEqual({ noisyGroups: 1, availableQuiet: 4 });
    expect(receive(driver, 3).sequences).toEqual([103, 101, 104]);
    expect(receive(driver, 3).sequences).toEqual([102, 31, 32]);
    expect(driver.machine.checkInvariants()).toBeUndefined();
  });

  it("a group with at most 10 % of the in-flight messages is not noisy", () => {
    const driver = emptyQueue();
    send(driver, undefined, 270);
    receive(driver, 270);
    send(driver, "busy", 40);
    receive(driver, 30);
    send(driver, "quiet", 1);
    expect(fairnessOf(driver)).toEqual({ noisyGroups: 0, availableQuiet: 11 });
    expect(receive(driver, 1).sequences).toEqual([301]);
    expect(fairnessOf(driver)).toEqual({ noisyGroups: 1, availableQuiet: 1 });
  });

  it("a noisy group becomes quiet when its in-flight count drops below the threshold", () => {
    const driver = emptyQueue(THIRTY);
    send(driver, "noisy", 60);
    const { leases } = receive(driver, 30);
    send(driver, "quiet", 1);
    expect(fairnessOf(driver).noisyGroups).toBe(1);
    driver.run([{ op: "tombstone", queue: 1, leases: leases.slice(0, 1) }]);
    expect(fairnessOf(driver)).toEqual({ noisyGroups: 0, availableQuiet: 31 });
    expect(receive(driver, 1).sequences).toEqual([31]);
  });

  it("custom thresholds apply, and at 100 % no group is noisy", () => {
    const driver = emptyQueue({ fairness: { inFlightMin: 2, inFlightPercent: 50 } });
    send(driver, "noisy", 5);
    receive(driver, 2);
    send(driver, "quiet", 1);
    expect(fairnessOf(driver).noisyGroups).toBe(1);
    const off = { inFlightMin: 1, inFlightPercent: 100 };
    driver.run([{ op: "set", queue: 1, attributes: { fairness: off } }]);
    expect(fairnessOf(driver).noisyGroups).toBe(0);
    expect(receive(driver, 1).sequences).toEqual([3]);
  });

  it("a group's redelivered message precedes its older message whose delay ended meanwhile", () => {
    const driver = emptyQueue();
    const messages = [
      { size: 0, group: "a", delayMs: 5_000 },
      ...Array(2).fill({ size: 0, group: "a" }),
    ];
    driver.run([{ op: "send", queue: 1, messages }]);
    const { sequences, leases } = receive(driver, 1);
    expect(sequences).toEqual([2]);
    driver.run([{ op: "release", queue: 1, leases }], 7_000);
    expect(receive(driver, 3).sequences).toEqual([2, 1, 3]);
  });

  it("a restored fair queue has the same state and delivers in the same order", () => {
    const driver = emptyQueue();
    send(driver, "noisy", 50);
    receive(driver, 40);
    send(driver, "quiet", 3);
    const other = resumed(driver);
    expect(other.machine.stateHash()).toBe(driver.machine.stateHash());
    expect(fairnessOf(other)).toEqual({ noisyGroups: 1, availableQuiet: 3 });
    expect(receive(other, 5)).toEqual(receive(driver, 5));
    expect(other.machine.chainHash).toBe(driver.machine.chainHash);
  });

  it("a receive finds a quiet message behind 200,000 noisy ones with few page lookups", () => {
    const driver = emptyQueue();
    send(driver, "noisy", 200_000);
    receive(driver, 100);
    send(driver, "quiet", 1);
    send(driver, undefined, 1);
    const lookups = vi.spyOn(PagePool.prototype, "pageOf");
    expect(receive(driver, 2).sequences).toEqual([200_002, 200_001]);
    // A heap of this many messages is about 18 levels deep.
    expect(lookups.mock.calls.length).toBeLessThan(1_000);
    lookups.mockRestore();
  });

  it("a queue serves 100,000 groups efficiently and frees them when it is purged", () => {
    const driver = emptyQueue({}, LEVEL_MAX);
    const groups = 100_000;
    for (let from = 0; from < groups; from += 1_000) {
      const messages = run(from, 1_000).map((i) => ({ size: 0, group: `${i}` }));
      driver.run([{ op: "send", queue: 1, messages }]);
    }
    const lookups = vi.spyOn(PagePool.prototype, "pageOf");
    const { leases, sequences } = receive(driver, 1_000);
    expect(sequences).toEqual(run(1, 1_000));
    expect(lookups.mock.calls.length / 1_000).toBeLessThan(20);
    lookups.mockRestore();
    driver.run([{ op: "tombstone", queue: 1, leases }]);
    expect(driver.machine.checkInvariants()).toBeUndefined();
    driver.run([{ op: "purge", queue: 1 }]);
    while (driver.machine.sweep(1_000));
    expect(driver.machine.checkInvariants()).toBeUndefined();
    expect(driver.machine.memory().tableBytes).toBeLessThan(1_000_000);
  }, 300_000);
});

describe("entry versions for fair queues", () => {
  const version = (command: TestCommand): number | undefined =>
    readEntryHeader(encodeEntry([command], 1_000))?.version;

  it("an entry has version 2 with a message group or fairness settings, and otherwise version 1", () => {
    const sent = (group: string | undefined): TestCommand => {
      return { op: "send", queue: 1, messages: [{ size: 1 }, { size: 1, group }] };
    };
    expect(version(sent(undefined))).toBe(1);
    expect(version(sent("a"))).toBe(2);
    const fairness = { inFlightMin: 5, inFlightPercent: 20 };
    expect(version({ op: "set", queue: 1, attributes: { fairness } })).toBe(2);
    expect(version({ op: "set", queue: 1, attributes: { delayMs: 1 } })).toBe(1);
  });
});
