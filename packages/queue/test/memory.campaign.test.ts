/** Tests the memory use of the message index, and the incremental freeing of memory after a purge. */
import { logIndex } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { queueId } from "../src/index.ts";
import type { TestLease } from "./commands.ts";
import { checkpoint, Driver, restored, resumed, type UnitStore } from "./driver.ts";
import { filled, HOUR, leasesOf, send } from "./fixtures.ts";

/** Returns the total memory of the index divided by the number of messages. */
function bytesPerMessage(driver: Driver): number {
  const { messages, spareBytes } = driver.machine.memory();
  return (bytesInUse(driver) + spareBytes) / messages;
}

function bytesInUse(driver: Driver): number {
  const { messages: _, spareBytes: __, ...bytes } = driver.machine.memory();
  return Object.values(bytes).reduce((sum, part) => sum + part, 0);
}

describe("memory use", () => {
  it("a million leased messages take at most 48 bytes each, and a peek scans only part of them", () => {
    const driver = filled(1_000_000);
    expect(driver.machine.memory().messages).toBe(1_000_000);
    expect(bytesPerMessage(driver)).toBeLessThanOrEqual(27);
    for (let i = 0; i < 1_000; i++) driver.run([{ op: "receive", queue: 1, limit: 1_000 }]);
    expect(driver.machine.describe(queueId(1))?.inFlight).toBe(1_000_000);
    const { planeBytes, bitmapBytes, originBytes } = driver.machine.memory();
    // The last page is partly unused, which adds up to 512 slots to the million.
    expect(planeBytes / 1_000_000).toBeLessThan(44.03);
    expect(bitmapBytes / 1_000_000).toBeLessThan(0.26);
    expect(originBytes).toBe(0);
    expect(bytesPerMessage(driver)).toBeLessThanOrEqual(48);
    const delayed = { order: "delayed", limit: 1 } as const;
    const peekAfter = (after: number) => driver.machine.peek(queueId(1), { ...delayed, after });
    const { messages, nextAfter = 0 } = peekAfter(0) ?? {};
    expect(messages).toEqual([]);
    expect(nextAfter).toBeGreaterThan(199_000);
    expect(nextAfter).toBeLessThan(200_000);
    expect(peekAfter(nextAfter)?.nextAfter).toBeGreaterThan(nextAfter + 199_000);
    expect(peekAfter(990_000)).toEqual({ messages: [], nextAfter: undefined });
  });

  it("ten thousand small queues each use the smallest page size", () => {
    const driver = new Driver();
    for (let queue = 1; queue <= 10_000; queue++) {
      driver.run([{ op: "create", queue, attributes: {} }, send(queue, 1)]);
    }
    expect(driver.machine.memory().planeBytes).toBe(10_000 * 16 * 24);
  });

  it("a single remaining message of a 512-slot page takes under 3 KB, also after a restore", () => {
    const driver = filled(102_400);
    for (let i = 0; i < 200; i++) {
      const leases = leasesOf(driver, 1, 512, HOUR);
      driver.run([{ op: "tombstone", queue: 1, leases: leases.slice(1) }]);
    }
    const both = [driver, resumed(driver)];
    for (const each of both) {
      expect(each.machine.memory().messages).toBe(200);
      // Subtract the size of an empty machine. The planes of an unpacked page take 22,528 bytes.
      const bytes = bytesInUse(each) - bytesInUse(new Driver());
      expect(bytes / 200).toBeLessThan(3_000);
    }
    const redelivered = both.map((each) => {
      each.run([], 2 * HOUR);
      return leasesOf(each, 1, 512, HOUR);
    });
    expect(redelivered[0]?.map(([sequence]) => sequence)).toEqual(
      Array.from({ length: 200 }, (_, i) => i * 512 + 1),
    );
    expect(redelivered[1]).toEqual(redelivered[0]);
  });

  it("all pages of a deep queue are freed when it is drained", () => {
    const driver = filled(100_000);
    for (let i = 0; i < 100; i++) {
      const [grant] = driver.run([{ op: "receive", queue: 1, limit: 1_000 }]);
      const sequences = grant?.["sequences"] as number[];
      const tokens = grant?.["tokens"] as number[];
      const leases = sequences.map((sequence, k): TestLease => [sequence, tokens[k] ?? 0]);
      driver.run([{ op: "tombstone", queue: 1, leases }]);
    }
    expect(driver.machine.memory()).toMatchObject({ messages: 0, planeBytes: 0 });
    expect(driver.bodies.size).toBe(0);
    expect(driver.machine.checkInvariants()).toBeUndefined();
  });
});

describe("purging", () => {
  it("a purge frees memory incrementally and does not affect a running checkpoint", () => {
    const driver = filled(20_000);
    driver.run([{ op: "receive", queue: 1, limit: 1_000, visibilityMs: 5_000 }]);
    const before = driver.machine.stateHash();
    const store: UnitStore = new Map();
    let purged = false;
    checkpoint(driver.machine, store, {
      mode: "full",
      bytes: 50_000,
      between: () => {
        if (!purged) driver.run([{ op: "purge", queue: 1 }]);
        purged = true;
        // The leases of the purged messages expire, which must have no effect.
        driver.run([], 8_000);
      },
    });
    expect(restored(store).stateHash()).toBe(before);
    expect(driver.machine.checkInvariants()).toBeUndefined();
    while (driver.machine.sweep(7)) driver.countBodies();
    driver.countBodies();
    expect(driver.bodies.size).toBe(0);
    expect(driver.machine.memory().planeBytes).toBe(0);
    // The next checkpoint records the removal of the pages.
    checkpoint(driver.machine, store, { mode: "changed" });
    expect(restored(store).stateHash()).toBe(driver.machine.stateHash());
    expect(store.size).toBe(2);
  });

  it("purged messages are not reported as live bodies even before they are swept", () => {
    const driver = new Driver();
    driver.run([{ op: "create", queue: 1, attributes: {} }], 1_000);
    for (let i = 0; i < 5; i++) driver.run([send(1, 1_000)]);
    driver.run([{ op: "purge", queue: 1 }, send(1, 2)]);
    const { machine } = driver;
    const bodies: (readonly [entry: number, count: number])[] = [];
    machine.forEachLiveBody((entry, count) => bodies.push([entry, count]));
    const range = { from: logIndex(0), upTo: logIndex(100) };
    machine.visitLiveBodies(range, (entry) => bodies.push([entry, 1]));
    expect(bodies).toEqual([
      [7, 2],
      [7, 1],
      [7, 1],
    ]);
    expect(machine.sweep(1)).toBe(true);
  });

  it("each entry frees four purged pages", () => {
    const driver = new Driver();
    driver.run([{ op: "create", queue: 1, attributes: {} }], 1_000);
    for (let i = 0; i < 5; i++) driver.run([send(1, 1_000)]);
    const pages = (): number => driver.machine.memory().planeBytes / (512 * 24);
    expect(pages()).toBe(10);
    driver.run([{ op: "purge", queue: 1 }]);
    expect(pages()).toBe(6);
    driver.run([]);
    expect(pages()).toBe(2);
    expect(driver.machine.sweep(1)).toBe(true);
    expect(driver.machine.sweep(1)).toBe(false);
    expect(pages()).toBe(0);
  });
});
