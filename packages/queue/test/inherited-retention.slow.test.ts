/** Tests how a managed dead-letter queue inherits the retention of its owner, and the marks that spare its letters. */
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
import { RETENTION_MARKS_MAX } from "../src/state/retention-marks.ts";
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

test("letters expire after their earlier period when the owner goes from 30 days to 7", () => {
  const driver = withPair(30 * DAY);
  const stored = storeDaily(driver, (day) => (day < 40 ? 30 : 7));
  // The letters of day 39 are the last that get 30 days.
  expect([39, 54, 69, 70, 97].map((day) => stored[day])).toEqual([620, 620, 320, 300, 300]);
  expect(leftAfter(driver, 15 * DAY)).toBe(0);
});

test.each([0, 5])(
  "letters expire while the owner alternates between 30 and 20 days, beside %i without retention",
  (permanent) => {
    const driver = withPair(OFF);
    if (permanent > 0) driver.run([send(MANAGED, permanent)]);
    const stored = storeDaily(driver, (day) => (day % 14 < 7 ? 30 : 20));
    expect([Math.max(...stored), stored[97]]).toEqual([620 + permanent, 620 + permanent]);
    expect(leftAfter(driver, 31 * DAY)).toBe(permanent);
  },
);

test("after several changes of the owner, each letter has its longest period, also after a checkpoint", () => {
  const driver = marked(1);
  for (const [days, letters] of [
    [30, 2],
    [20, 4],
    [16, 8],
  ] as const) {
    set(driver, OWNER, days * DAY);
    driver.run([send(MANAGED, letters)]);
  }
  set(driver, OWNER, 18 * DAY);
  for (const each of [resumed(driver), driver])
    expect(leftOnDays(each, [18, 19, 20, 21, 30, 31, 800])).toEqual([15, 7, 7, 3, 3, 1, 1]);
});

test("a longer inherited period also applies to the letters that have a shorter mark", () => {
  const driver = marked(3, 20 * DAY);
  set(driver, OWNER, 30 * DAY);
  set(driver, OWNER, 4 * DAY);
  expect(leftOnDays(driver, [30, 31])).toEqual([3, 0]);
});

test("a change of the owner drops the marks that have no letter left", () => {
  const driver = marked(3);
  driver.run([{ op: "purge", queue: MANAGED }]);
  for (let days = 100; days > 50; days--) set(driver, OWNER, days * DAY);
  driver.run([send(MANAGED, 2)]);
  set(driver, OWNER, 4 * DAY);
  expect(leftOnDays(resumed(driver), [51, 52])).toEqual([2, 0]);
});

test.each([
  { steps: RETENTION_MARKS_MAX - 1, extended: 0 },
  { steps: RETENTION_MARKS_MAX + 2, extended: 3 },
])("$steps further shortenings add $extended letters to the last mark", ({ steps, extended }) => {
  const driver = marked(1);
  for (let step = 1; step <= steps; step++) {
    set(driver, OWNER, (100 - step) * DAY);
    driver.run([send(MANAGED, 1)]);
  }
  set(driver, OWNER, 4 * DAY);
  const lastDays = 100 - (RETENTION_MARKS_MAX - 1);
  expect(leftOnDays(resumed(driver), [lastDays, lastDays + 1, 100])).toEqual([
    RETENTION_MARKS_MAX + extended,
    RETENTION_MARKS_MAX - 1,
    1,
  ]);
});

test("the expiry of many marked letters continues in the next entries", () => {
  const driver = marked(2_500, 30 * DAY);
  driver.run([send(MANAGED, 100)]);
  expect(leftOnDays(driver, [31, 31, 31])).toEqual([1_576, 552, 0]);
});

test("a retry of a marked letter may fall after the current period, but not after its own", () => {
  const driver = marked(2, 30 * DAY);
  const deadLetter = { queueId: queueId(3), group: groupId(0), maximumReceives: 9 };
  const retry = { initialMs: 3_600_000, maxMs: 3_600_000, factorPercent: 100, jitterPercent: 0 };
  driver.run([
    { op: "create", queue: 3, attributes: { retentionMs: OFF } },
    { op: "set", queue: MANAGED, attributes: { deadLetter, jobs: { retry } } },
  ]);
  const moved = [20 * DAY, 30 * DAY - 60_000].map((timeMs) => {
    driver.run([{ op: "receive", queue: MANAGED, limit: 1, visibilityMs: 1_000 }], timeMs);
    leftAfter(driver, 2_000);
    return driver.machine.available(queueId(3));
  });
  expect(moved).toEqual([0, 1]);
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

test.each([
  { earlierMs: OFF, left: [3, 3] },
  { earlierMs: 30 * DAY, left: [3, 0] },
])("a mark of $earlierMs ms survives a restore, which advances the sequence numbers", (row) => {
  const driver = resumed(marked(3, row.earlierMs));
  driver.machine.markRestored("1-0");
  driver.run([send(MANAGED, 2)]);
  expect(leftOnDays(driver, [15, 31])).toEqual(row.left);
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

test.each([OFF, 30 * DAY])("letters with a mark of %i ms cause no scan in an idle second", (ms) => {
  const driver = marked(5_000, ms);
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

/** Returns a managed queue that has stored its letters under `earlierMs`, and has inherited 14 days since. */
function marked(letters: number, earlierMs = OFF): Driver {
  const driver = withPair(earlierMs);
  for (let left = letters; left > 0; left -= 500) driver.run([send(MANAGED, Math.min(left, 500))]);
  set(driver, OWNER, 4 * DAY);
  return driver;
}

/** Stores 20 letters on each of 98 days, under the owner's period of that day. Returns the depth of each day. */
function storeDaily(driver: Driver, ownerDaysOn: (day: number) => number): number[] {
  return Array.from({ length: 98 }, (_, day) => {
    driver.run([], day * DAY);
    set(driver, OWNER, ownerDaysOn(day) * DAY);
    driver.run([send(MANAGED, 20)]);
    return leftAfter(driver, 0);
  });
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

function leftOnDays(driver: Driver, days: readonly number[]): number[] {
  return days.map((day) => leftAfter(driver, day * DAY - driver.timeMs));
}

function leftAfter(driver: Driver, ms: number): number {
  driver.run([], driver.timeMs + ms);
  expect(driver.machine.checkInvariants()).toBeUndefined();
  return driver.machine.available(queueId(MANAGED));
}
