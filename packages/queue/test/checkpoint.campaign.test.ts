/** Tests the contents of checkpoints, and the adjustments to a machine after a backup is restored. */
import { describe, expect, it } from "vitest";
import { type QueueMachine, queueId } from "../src/index.ts";
import type { TestCommand, TestLease } from "./commands.ts";
import {
  checkpoint,
  Driver,
  restore,
  restored,
  resumed,
  type UnitStore,
  WALL_AHEAD_MS,
} from "./driver.ts";
import { ALL, EMPTY, FULL, filled, HOUR, leasesOf, populatedDriver, send } from "./fixtures.ts";
import { arriving, deliver, itemsOf, recall } from "./transfer-commands.ts";

describe("checkpoints", () => {
  it("no checkpoint unit exceeds 64 KiB", () => {
    const driver = filled(3_000);
    for (let i = 0; i < 3; i++)
      driver.run([{ op: "receive", queue: 1, limit: 1_000, id: `r${i}` }]);
    for (let i = 0; i < 2_000; i++) driver.run([{ op: "purge", queue: 1, id: `request ${i}` }]);
    const store: UnitStore = new Map();
    checkpoint(driver.machine, store, { mode: "full" });
    for (const bytes of store.values()) expect(bytes.length).toBeLessThanOrEqual(65_536);
    expect(store.size).toBeGreaterThan(2);
  });

  it("an incremental checkpoint contains only the units that changed", () => {
    const driver = filled(50_000);
    const store: UnitStore = new Map();
    checkpoint(driver.machine, store, { mode: "full" });
    driver.run([{ op: "receive", queue: 1, limit: 1 }]);
    driver.machine.beginCheckpoint("changed");
    const part = driver.machine.nextCheckpointUnits(1_000_000);
    driver.machine.endCheckpoint(true);
    // The header, the queue and one page.
    expect([part.removed.length, part.done, part.units.length]).toEqual([0, true, 3]);
  });

  it("commands that change nothing add no unit to an incremental checkpoint", () => {
    const driver = new Driver();
    const accept = deliver(1, arriving(2));
    const create: TestCommand = { op: "create", queue: 1, attributes: {} };
    const confirm: TestCommand = { op: "confirm", queue: 1 };
    const reserve: TestCommand = { op: "reserve", name: "orders" };
    driver.run([create, { ...create, queue: 2 }, accept, reserve, confirm], 1_000);
    const store: UnitStore = new Map();
    checkpoint(driver.machine, store, { mode: "full" });
    const noOps: readonly TestCommand[] = [
      ...[accept, create, reserve, confirm],
      { op: "receive", queue: 1, limit: 1 },
      recall(itemsOf(1, 9, 1)),
      { op: "cancelMove", queue: 1, task: 1 },
      { op: "set", queue: 1, attributes: {}, expected: new Map([["Policy", "all"]]) },
    ];
    const written = noOps.map((command) => {
      driver.run([command]);
      const changes: UnitStore = new Map();
      checkpoint(driver.machine, changes, { mode: "changed" });
      return [command.op, ...changes.keys()];
    });
    // Every checkpoint contains the header, whose key is 0.
    expect(written).toEqual(noOps.map(({ op }) => [op, 0]));
  });

  it("a checkpoint loads when a day-old page is the last one again because all later pages were freed", () => {
    const driver = new Driver();
    const day = 24 * HOUR;
    driver.run([{ op: "create", queue: 1, attributes: {} }, send(1, 1, { delayMs: 2 * day })]);
    driver.run([send(1, 16)], day);
    driver.run([{ op: "tombstone", queue: 1, leases: leasesOf(driver, 1, 16, HOUR) }]);
    const both = [driver, resumed(driver)];
    const sent = both.map((each) => each.run([send(1, 1)])[0]?.["firstSequence"]);
    expect(sent).toEqual([18, 18]);
    for (const each of both) each.run([], 2 * day);
    expect(both.map(({ machine }) => machine.available(queueId(1)))).toEqual([2, 2]);
    expect(both[1]?.machine.stateHash()).toBe(driver.machine.stateHash());
  });

  it("loading invalid units returns an error message", () => {
    expect(restore(new Map())).toMatch(/header/);
    expect(restore(new Map([[7, new Uint8Array(4)]]))).toMatch(/malformed/);
    expect(restore(new Map([[-1, new Uint8Array(4)]]))).toMatch(/key/);
  });

  it("a header with an out-of-range applied index is rejected at load time", () => {
    const driver = filled(1);
    const store: UnitStore = new Map();
    checkpoint(driver.machine, store, { mode: "full" });
    const header = store.get(0)?.slice();
    // The index follows one byte of version and two of group. Setting its sixth byte adds 2^40.
    header?.set([1], 3 + 5);
    store.set(0, header ?? new Uint8Array(0));
    expect(restore(store)).toMatch(/header/);
  });
});

describe("a machine after a backup is restored", () => {
  function changed(change: (machine: QueueMachine) => void): Driver {
    const driver = populatedDriver();
    const store: UnitStore = new Map();
    checkpoint(driver.machine, store, { mode: "full" });
    change(driver.machine);
    const hash = driver.machine.stateHash();
    // The change must be included in the next incremental checkpoint.
    checkpoint(driver.machine, store, { mode: "changed" });
    const machine = restored(store);
    expect(machine.stateHash()).toBe(hash);
    driver.replace(machine);
    return driver;
  }

  /** Restores a machine, applies its first entry at `wallMs`, and returns the first token and sequence number. */
  function firstNumbers(driver: Driver, wallMs: number): readonly [number, number] {
    driver.machine.markRestored("backup");
    driver.run([], driver.timeMs, wallMs);
    const [sent] = driver.run([send(EMPTY, 1)], driver.timeMs, wallMs);
    const [[, token = 0] = []] = leasesOf(driver, FULL, 1, HOUR);
    expect(driver.machine.checkInvariants()).toBeUndefined();
    expect(resumed(driver).machine.stateHash()).toBe(driver.machine.stateHash());
    return [token, Number(sent?.["firstSequence"])];
  }

  it("the statistics count messages after a restore, and after a restart of the restored cluster", () => {
    const countsOf = ({ machine }: Driver): number[] =>
      machine
        .loads({ after: 0, max: 1 })
        .flatMap((load) => [load.taken, load.granted, load.removed]);
    const driver = filled(10);
    driver.run([{ op: "tombstone", queue: 1, leases: leasesOf(driver, 1, 3, HOUR) }]);
    expect(countsOf(resumed(driver))).toEqual([10, 3, 3]);
    driver.machine.markRestored("backup");
    driver.run([], driver.timeMs, Date.UTC(2027, 0));
    expect(countsOf(driver)).toEqual([10, 3, 3]);
    driver.run([send(1, 2)]);
    leasesOf(driver, 1, 1, HOUR);
    expect(countsOf(driver)).toEqual([12, 4, 3]);
    const restarted = resumed(driver);
    expect(countsOf(restarted)).toEqual([9, 1, 0]);
    restarted.run([{ op: "tombstone", queue: 1, leases: leasesOf(restarted, 1, 2, HOUR) }]);
    expect(countsOf(restarted)).toEqual([9, 3, 2]);
  });

  it("a later restore of the same backup starts at higher tokens and sequence numbers", () => {
    const first = firstNumbers(populatedDriver(), WALL_AHEAD_MS + HOUR);
    const second = firstNumbers(populatedDriver(), WALL_AHEAD_MS + HOUR + 1_000);
    expect(Math.min(...first)).toBeGreaterThan(2 ** 42);
    expect(second).toEqual(first.map((number) => number + 200_000));
  });

  it.each([
    ["1970", 1],
    ["2100", Date.UTC(2100, 0)],
  ])("the counters skip a fixed gap if the clock shows %s", (_, wallMs) => {
    expect(firstNumbers(populatedDriver(), wallMs)).toEqual([2 ** 40 + 1, 2 ** 33 + 2]);
  });

  it("the counters keep increasing after a restore whose clock was years ahead", () => {
    const driver = populatedDriver();
    const [token, sequence] = firstNumbers(driver, Date.UTC(2050, 0));
    const [nextToken, nextSequence] = firstNumbers(driver, WALL_AHEAD_MS);
    expect(nextToken).toBeGreaterThan(token + 2 ** 40);
    expect(nextSequence).toBeGreaterThan(sequence + 2 ** 33);
  });

  it("the lineage names the backup, and the time of the first entry once that is applied", () => {
    expect(populatedDriver().machine.lineage).toBe("");
    const driver = changed((machine) => machine.markRestored("one"));
    expect(driver.machine.lineage).toBe("one");
    driver.run([], driver.timeMs, 7);
    driver.run([], driver.timeMs, 8);
    expect(resumed(driver).machine.lineage).toBe("one/7");
    driver.machine.markRestored("two");
    expect(driver.machine.lineage).toBe("two");
    driver.run([], driver.timeMs, 9);
    expect(resumed(driver).machine.lineage).toBe("two/9");
  });

  it("a restore keeps all messages of a shrunken page that became the last page when later pages were freed", () => {
    const driver = new Driver();
    const day = 24 * HOUR;
    const waiting = { delayMs: 2 * day };
    driver.run([{ op: "create", queue: 1, attributes: {} }, send(1, 32, waiting)]);
    driver.run([send(1, 3, waiting)]);
    // The second page is too old for these messages, so they get a new page, which is freed with them.
    driver.run([send(1, 64)], day);
    driver.run([{ op: "tombstone", queue: 1, leases: leasesOf(driver, 1, 64, HOUR) }]);
    driver.machine.markRestored("backup");
    driver.run([]);
    expect(driver.machine.checkInvariants()).toBeUndefined();
    driver.run([], 2 * day);
    const sequences = leasesOf(driver, 1, 100, HOUR).map(([sequence]) => sequence);
    expect(sequences).toEqual(Array.from({ length: 35 }, (_, i) => i + 1));
  });

  it("a receipt for a queue created after the backup has no effect on a new queue", () => {
    const driver = new Driver();
    const copy = resumed(driver);
    copy.machine.markRestored("backup");
    /** Creates a queue with one in-flight message. */
    const make = (on: Driver): { queue: number; leases: TestLease[] } => {
      const queue = Number(on.run([{ op: "reserve", name: "orders" }])[0]?.["queueId"]);
      on.run([{ op: "create", queue, attributes: {} }, send(queue, 1)]);
      return { queue, leases: leasesOf(on, queue, 1, HOUR) };
    };
    const lost = make(driver);
    const created = make(copy);
    copy.run([{ op: "tombstone", ...lost }]);
    expect(copy.machine.describe(queueId(created.queue))?.inFlight).toBe(1);
  });

  it("endLeases ignores purged messages that have not been swept yet", () => {
    const driver = new Driver();
    driver.run([{ op: "create", queue: 1, attributes: {} }], 1_000);
    for (let i = 0; i < 5; i++) driver.run([send(1, 1_000)]);
    leasesOf(driver, 1, 10, HOUR);
    driver.run([{ op: "purge", queue: 1 }]);
    const { machine } = driver;
    machine.endLeases();
    expect([machine.available(queueId(1)), machine.sweep(10)]).toEqual([0, false]);
    expect(machine.checkInvariants()).toBeUndefined();
  });

  it("endLeases leaves no message in flight", () => {
    const { machine } = changed((each) => each.endLeases());
    expect(ALL.map((id) => machine.describe(id)?.inFlight)).toEqual(ALL.map(() => 0));
  });

  it("after endLeases, nextDue is the end of the first remaining delay", () => {
    const driver = new Driver();
    const day = 24 * HOUR;
    driver.run([{ op: "create", queue: 1, attributes: {} }, send(1, 2)], day);
    driver.run([send(1, 1, { delayMs: HOUR }), { op: "receive", queue: 1, limit: 1 }]);
    const { machine } = resumed(driver);
    machine.endLeases();
    expect(machine.nextDue()).toBe(day + HOUR);
  });
});
