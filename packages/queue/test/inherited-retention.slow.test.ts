/** Tests how a managed dead-letter queue inherits the retention of its owner, and the mark that spares its letters. */
import { groupId } from "@kqueuey/base";
import { afterEach, expect, test, vi } from "vitest";
import { TEXTS_MAX } from "../src/format/limits.ts";
import {
  DEFAULT_ATTRIBUTES,
  hasOwnRetention,
  RETENTION_OFF_MS as OFF,
  queueId,
} from "../src/index.ts";
import { Page } from "../src/state/pages/page.ts";
import { PageList } from "../src/state/pages/page-list.ts";
import { checkpoint, Driver, driverAtLevel, entryOf, restore, resumed } from "./driver.ts";
import { send } from "./fixtures.ts";
import { syncQueue } from "./group-commands.ts";

const DAY = 86_400_000;
const OWNER = 1;
const MANAGED = 2;

afterEach(() => {
  vi.restoreAllMocks();
});

test("a managed queue follows its owner, with at least 14 days", () => {
  const driver = withPair(OFF);
  const inherited = [4 * DAY, 30 * DAY, 20 * DAY, OFF].map((ms) => {
    set(driver, OWNER, ms);
    return periodOf(driver);
  });
  expect(inherited).toEqual([14 * DAY, 30 * DAY, 20 * DAY, OFF]);
  expect(follows(driver)).toBe(true);
});

test("a managed queue that is created with an outdated period gets that of its owner", () => {
  expect(periodOf(withPair(30 * DAY, 14 * DAY))).toBe(30 * DAY);
});

test("a shorter inherited period deletes only later letters, also after a checkpoint", () => {
  const driver = marked(3);
  driver.run([send(MANAGED, 2)]);
  for (const each of [resumed(driver), driver]) {
    expect(leftAfter(each, 13 * DAY)).toBe(5);
    expect(leftAfter(each, 2 * DAY)).toBe(3);
    expect(leftAfter(each, 800 * DAY)).toBe(3);
  }
});

test("several changes of the owner spare every letter that was stored under a longer period", () => {
  const driver = marked(1);
  set(driver, OWNER, 30 * DAY);
  driver.run([send(MANAGED, 2)]);
  set(driver, OWNER, 20 * DAY);
  driver.run([send(MANAGED, 4)]);
  set(driver, OWNER, 25 * DAY);
  expect(leftAfter(driver, 24 * DAY)).toBe(7);
  expect(leftAfter(driver, 2 * DAY)).toBe(3);
});

test.each([
  { days: 14, left: 3 },
  { days: 7, left: 0 },
  { days: 30, left: 0 },
])(
  "setting $days days on a queue that has inherited 14 leaves $left old letters",
  ({ days, left }) => {
    const driver = marked(3);
    expect(leftAfter(driver, 40 * DAY)).toBe(3);
    set(driver, MANAGED, days * DAY);
    set(driver, OWNER, OFF);
    expect([periodOf(driver), follows(driver)]).toEqual([days * DAY, false]);
    expect(leftAfter(driver, 1_000)).toBe(left);
  },
);

test("the mark survives the restore of a backup, which advances the sequence numbers", () => {
  const driver = resumed(marked(3));
  driver.machine.markRestored("1-0");
  driver.run([send(MANAGED, 2)]);
  expect(leftAfter(driver, 15 * DAY)).toBe(3);
});

test("a spared letter that is dead-lettered again starts a new period", () => {
  const driver = marked(1);
  const deadLetter = { queueId: queueId(3), group: groupId(0), maximumReceives: 1 };
  driver.run([
    { op: "create", queue: 3, attributes: { retentionMs: 20 * DAY } },
    { op: "set", queue: MANAGED, attributes: { deadLetter } },
  ]);
  driver.run([{ op: "receive", queue: MANAGED, limit: 1, visibilityMs: 1_000 }], 40 * DAY);
  expect(leftAfter(driver, 2_000)).toBe(0);
  leftAfter(driver, DAY);
  expect(driver.machine.available(queueId(3))).toBe(1);
});

test("letters below the mark cause no scan in any later second, but keep their age and their timer", () => {
  const driver = marked(5_000);
  driver.run([send(MANAGED, 1)], 10 * DAY);
  for (const each of [resumed(driver), driver]) {
    for (const [days, left] of [
      [15, 5_001],
      [25, 5_000],
    ] as const) {
      expect(leftAfter(each, days * DAY - each.timeMs)).toBe(left);
      const spies = [vi.spyOn(PageList.prototype, "at"), vi.spyOn(Page.prototype, "state")];
      for (let i = 0; i < 100; i++) each.run([], each.timeMs + 1_000);
      expect(spies.map(({ mock }) => mock.calls.length)).toEqual([0, 0]);
      vi.restoreAllMocks();
      expect(each.machine.nextDue()).toBeGreaterThan(each.timeMs + DAY);
      expect(each.machine.oldestSecond(queueId(MANAGED))).toBe(0);
    }
  }
});

test("the expiry of a later letter reads only the page that contains the mark", () => {
  const driver = marked(5_000);
  driver.run([send(MANAGED, 1)]);
  const spy = vi.spyOn(PageList.prototype, "at");
  driver.run([], 15 * DAY);
  expect(spy.mock.calls.length).toBeLessThan(10);
  expect(driver.machine.available(queueId(MANAGED))).toBe(5_000);
});

test.each([
  { origin: "inherited", left: 3 },
  { origin: "confirmed", left: 3 },
  { origin: "chosen", left: 0 },
])(
  "a partition that receives only the newest version, $origin, keeps $left letters",
  ({ origin, left }) => {
    const driver = new Driver(groupId(1));
    const sync = (version: number, retentionMs: number, extra = new Map<string, string>()) => {
      const attributes = { ...DEFAULT_ATTRIBUTES, retentionMs };
      driver.apply(entryOf(syncQueue(MANAGED, version, { attributes, extra }), driver.timeMs));
    };
    sync(1, OFF);
    driver.run([send(MANAGED, 3)]);
    sync(5, 14 * DAY, new Map([["kqueuey.retention", origin]]));
    const store = new Map<number, Uint8Array>();
    checkpoint(driver.machine, store, { mode: "full" });
    const loaded = restore(store, groupId(1));
    if (typeof loaded === "string") throw new Error(loaded);
    driver.replace(loaded);
    expect(leftAfter(driver, 15 * DAY)).toBe(left);
  },
);

test("a managed queue without room for the attribute keeps its longer period", () => {
  const driver = withPair(OFF);
  const extra = new Map(Array.from({ length: TEXTS_MAX }, (_, at) => [`${at}`, "x"]));
  driver.run([{ op: "set", queue: MANAGED, attributes: {}, extra }]);
  set(driver, OWNER, 4 * DAY);
  expect(periodOf(resumed(driver))).toBe(OFF);
});

test.each([
  { owner: OFF, before: OFF, after: OFF, isFollowing: true },
  { owner: 4 * DAY, before: 14 * DAY, after: 14 * DAY, isFollowing: true },
  { owner: 30 * DAY, before: 30 * DAY, after: 30 * DAY, isFollowing: true },
  { owner: 30 * DAY, before: 14 * DAY, after: 30 * DAY, isFollowing: true },
  { owner: OFF, before: 14 * DAY, after: 14 * DAY, isFollowing: false },
  { owner: 4 * DAY, before: OFF, after: OFF, isFollowing: false },
  { owner: 4 * DAY, before: 7 * DAY, after: 7 * DAY, isFollowing: false },
])("at level 11, a period of $before under an owner with $owner follows: $isFollowing", (row) => {
  const driver = withPair(DAY, DAY, driverAtLevel(10));
  set(driver, MANAGED, row.before);
  set(driver, OWNER, row.owner);
  expect([periodOf(driver), follows(driver)]).toEqual([row.before, true]);
  driver.run([{ op: "raise", level: 11 }]);
  expect([periodOf(driver), follows(driver)]).toEqual([row.after, row.isFollowing]);
});

function withPair(ownerMs: number, managedMs = ownerMs, driver = new Driver()): Driver {
  driver.run([
    { op: "reserve", name: "q" },
    { op: "create", queue: OWNER, name: "q", attributes: { retentionMs: ownerMs } },
    { op: "reserve", name: "q.dead" },
    { op: "create", queue: MANAGED, name: "q.dead", attributes: { retentionMs: managedMs } },
  ]);
  return driver;
}

/** Returns a managed queue that had no retention when it stored its letters, and has inherited 14 days since. */
function marked(letters: number): Driver {
  const driver = withPair(OFF);
  for (let left = letters; left > 0; left -= 500) driver.run([send(MANAGED, Math.min(left, 500))]);
  set(driver, OWNER, 4 * DAY);
  return driver;
}

function set(driver: Driver, queue: number, retentionMs: number): void {
  const outcomes = driver.run([{ op: "set", queue, attributes: { retentionMs } }]);
  expect(outcomes).toMatchObject([{ kind: "done" }]);
}

function periodOf({ machine }: Driver): number | undefined {
  return machine.attributes(queueId(MANAGED))?.retentionMs;
}

function follows({ machine }: Driver): boolean {
  return !hasOwnRetention(machine.describe(queueId(MANAGED))?.extra ?? new Map());
}

function leftAfter(driver: Driver, ms: number): number {
  driver.run([], driver.timeMs + ms);
  expect(driver.machine.checkInvariants()).toBeUndefined();
  return driver.machine.available(queueId(MANAGED));
}
