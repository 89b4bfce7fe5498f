/** Tests checkpoint pages that are stored as runs: their form, their validation and their expansion on demand. */

import { ByteWriter, groupId, logIndex, must, toHex } from "@kqueuey/base";
import { describe, expect, test, vi } from "vitest";
import { LEVEL_MAX, queueId } from "../src/index.ts";
import { Core } from "../src/state/core.ts";
import { Page } from "../src/state/pages/page.ts";
import { UNIT_KIND } from "../src/state/units/units.ts";
import { CheckpointLoader } from "../src/views/checkpoints/checkpoint-loader.ts";
import { QueueMemory } from "../src/views/memory/queue-memory.ts";
import { forEachLiveBody, visitLiveBodies } from "../src/views/messages/live-bodies.ts";
import type { TestCommand } from "./commands.ts";
import {
  checkpoint,
  type Driver,
  driverAtLevel,
  observableState,
  restore,
  restored,
  resumed,
  type UnitStore,
} from "./driver.ts";
import { HOUR, leasesOf, send } from "./fixtures.ts";
import { FIFO_QUEUE } from "./job-driver.ts";

const PAGE_HEADER_BYTES = 25;

function withQueue(level = 7): Driver {
  const driver = driverAtLevel(level);
  driver.run([{ op: "create", queue: 1, attributes: {} }]);
  return driver;
}

function withFifoMessages(): Driver {
  const driver = driverAtLevel(7);
  const messages = ["a", "b"].map((group) => ({ size: 1, group, deduplicationId: group }));
  driver.run([
    { op: "create", queue: 1, attributes: FIFO_QUEUE },
    { op: "sendFifo", queue: 1, messages },
  ]);
  return driver;
}

function sendSizes(sizes: readonly number[], isBatch = false): TestCommand {
  return { op: "send", queue: 1, isBatch, messages: sizes.map((size) => ({ size })) };
}

function acknowledge(driver: Driver, count: number): void {
  driver.run([{ op: "tombstone", queue: 1, leases: leasesOf(driver, 1, count, HOUR) }]);
}

function storeOf({ machine }: Driver): UnitStore {
  const store: UnitStore = new Map();
  checkpoint(machine, store, { mode: "full" });
  return store;
}

function pagesOf(store: UnitStore): (readonly [key: number, bytes: Uint8Array])[] {
  return [...store].filter(([key]) => key % 8 === UNIT_KIND.page);
}

function versionsOf(store: UnitStore): unknown[] {
  return pagesOf(store).map(([, bytes]) => bytes[0]);
}

function expectRoundTrip(driver: Driver): void {
  expect(new Set(versionsOf(storeOf(driver)))).toEqual(new Set([6]));
  expect(observableState(resumed(driver), [])).toEqual(observableState(driver, []));
}

describe("the form of runs", () => {
  test("a page with a gap, a batch, a past delay and a group keeps its bytes", () => {
    const driver = withQueue();
    driver.run([sendSizes([1, 20, 300], true), sendSizes([1])], 1_000);
    driver.run([send(1, 1, { delayMs: 500 }), send(1, 1, { group: "a" })], 3_000);
    driver.run([], 4_000);
    acknowledge(driver, 1);
    const [, bytes] = must(pagesOf(storeOf(driver))[0], "a page");
    const header = "06010000000000010000000000010000000000100006000500";
    const messages = "0b001e22330419840319221965";
    const table = "1000010302000000010102ac1b0001000000";
    const groups = "010000000001";
    expect(toHex(bytes)).toBe(header + messages + table + groups);
    expectRoundTrip(driver);
  });

  test.each([
    [100, true, 2.1],
    [10, false, 3.5],
    [1, false, 7.1],
  ])(
    "entries of %i messages (stored batch: %s) take %f bytes per message",
    (count, isBatch, size) => {
      const driver = withQueue();
      for (let sent = 0; sent < 1_600; sent += count)
        driver.run([sendSizes(Array(count).fill(128), isBatch)]);
      const [, fullPage] = must(pagesOf(storeOf(driver)).at(-2), "a page");
      expect(fullPage.length / 512).toBeCloseTo(size, 1);
      expectRoundTrip(driver);
    },
  );

  test("log indexes and times beyond 32 bits, and large offsets, survive a checkpoint", () => {
    const driver = withQueue();
    driver.index = 2 ** 39 - 2;
    driver.run([send(1, 2, { delayMs: 1 })], 2 ** 39 + 2 ** 31);
    driver.run([sendSizes([200_000, 1])], driver.timeMs + 65_535_000);
    expectRoundTrip(driver);
  });

  test("a packed page with gaps survives a checkpoint", () => {
    const driver = withQueue();
    const messages = Array.from({ length: 512 }, (_, i) => ({
      size: i,
      delayMs: i % 50 < 2 ? 9 : 0,
    }));
    driver.run([{ op: "send", queue: 1, messages }]);
    acknowledge(driver, 512);
    // The next message closes the page.
    driver.run([send(1, 1)], 10);
    driver.run([]);
    expect(driver.machine.memory().planeBytes).toBeLessThan(2_000);
    expectRoundTrip(driver);
  });

  test("the groups of a FIFO queue survive a checkpoint", () => {
    expectRoundTrip(withFifoMessages());
  });

  test("only the pages with a leased or delayed message are stored as rows", () => {
    const driver = withQueue();
    driver.run([send(1, 16), send(1, 16), send(1, 5), send(1, 1, { delayMs: 1 })]);
    leasesOf(driver, 1, 1, HOUR);
    expect(versionsOf(storeOf(driver))).toEqual([2, 6, 2]);
  });

  test("a checkpoint that begins at level 6 has no runs, and the next one can mix both forms", () => {
    const driver = withQueue(6);
    driver.run([send(1, 16), send(1, 1)]);
    const store: UnitStore = new Map();
    const between = (): unknown => driver.run([{ op: "raise", level: 7 }, send(1, 1)]);
    checkpoint(driver.machine, store, { mode: "full", bytes: 1, between });
    expect(versionsOf(store)).toEqual([2, 2]);
    const oldHeader = must(store.get(0), "a header");
    checkpoint(driver.machine, store, { mode: "changed" });
    expect(versionsOf(store).sort()).toEqual([2, 6]);
    expect(restored(store).stateHash()).toBe(driver.machine.stateHash());
    expect(restore(store.set(0, oldHeader))).toBe("a page has runs below feature level 7");
  });
});

describe("the expansion of runs", () => {
  /** Has three pages, with the log entries 2 and 3, 4 and 5, and 6. */
  function backlog(): Driver {
    const driver = withQueue();
    for (let i = 0; i < 5; i++) driver.run([send(1, 8)], i * 1_000);
    return driver;
  }

  function load(units: Iterable<readonly [number, Uint8Array]>): Core {
    const core = new Core(groupId(0));
    const loader = new CheckpointLoader(core);
    for (const [key, bytes] of units) {
      expect(loader.unit(key, bytes)).toBeUndefined();
      // Storage may reuse the buffer.
      bytes.fill(0xdb);
    }
    expect(loader.finish()).toBeUndefined();
    return core;
  }

  const countExpanded = (core: Core): number =>
    [...core.pool.all()].filter(({ runs }) => runs === undefined).length;

  test("loading, counting the live bodies and measuring the memory expand no page", () => {
    const driver = backlog();
    const core = load([...storeOf(driver)].reverse());
    const bodies = new Map<number, number>();
    forEachLiveBody(core, (entry, count) => bodies.set(entry, count));
    expect(bodies).toEqual(driver.bodies);
    const memory = new QueueMemory(core, queueId(1));
    expect(countExpanded(core)).toBe(0);
    for (const page of core.pool.all()) expect(page.baseBytes).toBe(page.base.byteLength);
    expect(new QueueMemory(core, queueId(1))).toEqual(memory);
  });

  test.each([2, 3, 4, 5, 6])("visiting entry %i finds its bodies and expands one page", (entry) => {
    const core = load(storeOf(backlog()));
    const visited: number[] = [];
    visitLiveBodies(core, { from: logIndex(entry), upTo: logIndex(entry) }, (at) =>
      visited.push(at),
    );
    expect([visited, countExpanded(core)]).toEqual([Array(8).fill(entry), 1]);
  });

  test.each<[string, TestCommand]>([
    ["a send", send(1, 3)],
    ["a receive", { op: "receive", queue: 1, limit: 20 }],
    ["a purge", { op: "purge", queue: 1 }],
    ["retention", { op: "set", queue: 1, attributes: { retentionMs: 60_000 } }],
  ])("%s has the same effect on runs as on rows", (_, command) => {
    const [onRows, onRuns] = [backlog(), resumed(backlog())].map((driver) => {
      const outcomes = driver.run([command]);
      driver.run([], 63_000);
      return observableState(driver, outcomes);
    });
    expect(onRuns).toEqual(onRows);
  });
});

describe("the validation of runs", () => {
  /** The sections of a page with two messages, as varints. */
  const VALID = { messages: [9, 40, 9, 4], table: [0, 2, 1, 0, 0], groups: [0] };

  function varints(values: readonly number[]): Uint8Array {
    const writer = new ByteWriter();
    for (const value of values) writer.varint(value);
    return writer.take();
  }

  function loadWith(driver: Driver, change: Partial<typeof VALID>): string {
    const { messages, table, groups } = { ...VALID, ...change };
    const store = storeOf(driver);
    const [key, bytes] = must(pagesOf(store)[0], "a page");
    const writer = new ByteWriter();
    writer.raw(bytes.subarray(0, PAGE_HEADER_BYTES));
    for (const section of [messages, table].map(varints)) {
      writer.u16(section.length);
      writer.raw(section);
    }
    writer.raw(varints(groups));
    const machine = restore(store.set(key, writer.take()));
    return typeof machine === "string" ? machine : (machine.checkInvariants() ?? "loaded");
  }

  test.each<[Partial<typeof VALID>, string]>([
    [{ messages: [9, 2 ** 24 - 2, 9, 1] }, "loaded"],
    [{ messages: [9, 2 ** 24 - 2, 9, 2] }, "malformed"],
    [{ messages: [9, 2 ** 32, 9, 0] }, "malformed"],
    [{ messages: [9, 40, 9] }, "malformed"],
    [{ messages: [9, 40, 9, 4, 9] }, "malformed"],
    [{ messages: [9, 40], table: [0, 1, 1, 0, 0] }, "malformed"],
    [{ table: [] }, "malformed"],
    [{ table: [0, 2, 1, 0] }, "malformed"],
    [{ table: [1, 2, 1, 0, 0] }, "malformed"],
    [{ table: [0, 0, 0, 0, 0, 0, 2, 1, 0, 0] }, "malformed"],
    [{ table: [0, 2, 2 ** 40, 0, 0] }, "malformed"],
    [{ table: [0, 2, 1, 2 ** 16, 0] }, "malformed"],
    [{ table: [0, 2, 1, 0, 2 ** 40 - 1] }, "loaded"],
    [{ table: [0, 2, 1, 0, 2 ** 40] }, "malformed"],
    [
      { table: [0, 1, 1, 0, 0, 0, 1, 2, 0, 0] },
      "a run refers to a log entry that has not been applied",
    ],
    [{ table: [0, 1, 1, 0, 0, 0, 1, 1, 1, 0] }, "a run was enqueued in the future"],
    [{ groups: [] }, "malformed"],
    [{ groups: [2] }, "malformed"],
    [{ groups: [1, 0, 2 ** 24] }, "malformed"],
    [{ groups: [1, 0, 1] }, "missing group"],
  ])("loading a page with %j reports: %s", (change, result) => {
    const driver = withQueue();
    driver.run([send(1, 2)]);
    expect(loadWith(driver, change)).toContain(result);
  });

  test("a FIFO message without a group is rejected", () => {
    expect(loadWith(withFifoMessages(), { groups: [1, 1, 2] })).toBe("loaded");
    expect(loadWith(withFifoMessages(), { groups: [1, 1, 0] })).toContain("missing group");
    expect(loadWith(withFifoMessages(), { groups: [0] })).toContain("malformed");
  });
});

test("a purge that frees deduplication keys reads no row of a backlog", () => {
  const driver = withQueue(LEVEL_MAX);
  const messages = Array.from({ length: 1_000 }, () => ({ size: 1 }));
  for (let i = 0; i < 100; i++) driver.run([{ op: "send", queue: 1, messages }]);
  // The last four bytes mark a request id as a deduplication key.
  driver.run([{ op: "send", queue: 1, id: "twelve byteskey!", messages: [{ size: 1 }] }]);
  const loaded = resumed(driver);
  using reads = vi.spyOn(Page.prototype, "sourceQueue");
  for (const each of [driver, loaded]) each.run([{ op: "purge", queue: 1 }]);
  expect(reads.mock.calls.length).toBe(0);
  expect(loaded.machine.stateHash()).toEqual(driver.machine.stateHash());
});
