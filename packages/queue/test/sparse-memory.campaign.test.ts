/** Tests the memory of pages that keep one message of a drained backlog. */
import { expect, test, vi } from "vitest";
import { PagePool } from "../src/state/pages/page-pool.ts";
import { Driver, entryOf, resumed } from "./driver.ts";
import { HOUR, leasesOf, send } from "./fixtures.ts";
import { encodeJobCommand, type TestJob } from "./job-driver.ts";

const PAGES = 10;
const POSITIONS = 512;

/** Returns a queue in which each page has one delayed message left. */
function withSurvivors(job: TestJob, historyMs: number): Driver {
  const driver = new Driver();
  driver.run([{ op: "create", queue: 1, attributes: { jobs: { historyMs } } }]);
  const messages = Array.from({ length: POSITIONS }, (_, at) =>
    at === 0 ? { delayMs: 24 * HOUR } : job,
  );
  const entry = entryOf(encodeJobCommand({ op: "sendJobs", queue: 1, messages }), 0);
  for (let page = 0; page < PAGES; page++) {
    driver.apply(entry);
    for (let batch = 0; batch < 16; batch++)
      driver.run([
        { op: "tombstone", queue: 1, leases: leasesOf(driver, 1, POSITIONS / 16, HOUR) },
      ]);
  }
  do driver.run([], 2 * HOUR);
  while (driver.machine.pending());
  expect(driver.machine.checkInvariants()).toBeUndefined();
  expect(resumed(driver).machine.stateHash()).toBe(driver.machine.stateHash());
  return driver;
}

test.each([
  ["had a time to live", { ttlMs: HOUR }, 0],
  ["were recorded in the history", {}, 60_000],
])("the last message of a page keeps no memory of the others that %s", (_, job, historyMs) => {
  const closed = vi.spyOn(PagePool.prototype, "onClosed");
  const { machine } = withSurvivors(job, historyMs);
  const pages = closed.mock.calls.map(([page]) => page);
  closed.mockRestore();
  expect(pages.length).toBeGreaterThanOrEqual(PAGES);
  for (const { jobs, receivers = [] } of pages) {
    expect(jobs).toBeUndefined();
    expect(receivers.filter((receiver) => receiver !== undefined)).toEqual([]);
  }
  // The last page is not packed until the queue starts another.
  expect(machine.meter.update().totals.backlog).toBeLessThan(PAGES * 2_100 + POSITIONS * 60);
});

test("the store's memory is divided among the queues, also if no entry follows a change", () => {
  const driver = new Driver();
  for (const queue of [1, 2])
    driver.run([{ op: "create", queue, attributes: {} }, send(queue, 10 * queue)]);
  const { meter } = driver.machine;
  const before = [...meter.update().holders.values()].map(({ backlog }) => backlog);
  meter.setStorageBytes(12_000, 30);
  const after = [...meter.update().holders.values()].map(({ backlog }) => backlog);
  expect(after.map((bytes, at) => bytes - (before[at] ?? 0))).toEqual([4_000, 8_000]);
});

test("a paced sweep measures every queue within the requested number of updates", () => {
  const driver = new Driver();
  for (const queue of [1, 2, 3, 4])
    driver.run([{ op: "create", queue, attributes: {} }, send(queue, 10)]);
  const { meter } = driver.machine;
  const before = meter.update().totals.backlog;
  meter.setStorageBytes(4_000, 40);
  expect([1, 2].map(() => meter.update(2).totals.backlog - before)).toEqual([2_000, 4_000]);
});
