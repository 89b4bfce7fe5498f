/** Test support: fills a queue and drains it in one of the orders that spread deliveries over all pages. */
import type { QueueAttributeChanges } from "../src/index.ts";
import type { TestLease } from "./commands.ts";
import { Driver, entryOf } from "./driver.ts";
import { HOUR, leasesIn } from "./fixtures.ts";
import {
  atOnce,
  encodeJobCommand,
  FIFO_QUEUE,
  type JobCommand,
  type TestJob,
} from "./job-driver.ts";

/** A way of filling a queue that determines its order of delivery. */
export interface DeliveryOrder {
  readonly attributes?: QueueAttributeChanges;
  readonly jobOf: (index: number) => TestJob;
}

const tenantOf = (index: number): TestJob => ({ group: `tenant-${Math.floor(index / 500)}` });
/** A number from 0 to 511 that is different for each message of a page. */
const scattered = (index: number): number => (index * 197) % 512;

export const ORDERS = {
  "the log": { jobOf: () => ({}) },
  "turns between tenants": { jobOf: tenantOf },
  "turns with history": { attributes: { jobs: { historyMs: 1 } }, jobOf: tenantOf },
  "turns with a group limit": { attributes: { jobs: { groupLimit: atOnce(1) } }, jobOf: tenantOf },
  "turns between FIFO groups": {
    attributes: FIFO_QUEUE,
    jobOf: (index) => ({ deduplicationId: `${index}`, ...tenantOf(index) }),
  },
  priorities: { jobOf: (index) => (scattered(index) < 8 ? { priority: "high" } : {}) },
  "due times": { jobOf: (index) => ({ delayMs: 600_000 + scattered(index), ...tenantOf(index) }) },
} as const satisfies Record<string, DeliveryOrder>;

/** What can happen to a job instead of its acknowledgement. Each leaves the job in its page until the drain ends. */
export const SETBACKS = {
  "stays in flight": () => undefined,
  "is released with a delay": (lease) => ({ op: "releaseJobs", queue: 1, lease }),
  fails: (lease) => ({ op: "releaseJobs", queue: 1, lease, failure: "boom" }),
  "is postponed": (lease) => ({ op: "releaseJobs", queue: 1, lease, isPostponed: true }),
} as const satisfies Record<string, (lease: TestLease) => JobCommand | undefined>;

/** Returns a machine whose queue 1 has `count` jobs, at a time when the deduplication ids have expired. */
export function backlog({ attributes = {}, jobOf }: DeliveryOrder, count: number): Driver {
  const driver = new Driver();
  driver.run([{ op: "create", queue: 1, attributes }], 1_000);
  const op = attributes.fifo === undefined ? "sendJobs" : "sendFifoJobs";
  for (let sent = 0; sent < count; sent += 1_000) {
    const messages = Array.from({ length: 1_000 }, (_, at) => jobOf(sent + at));
    driver.apply(entryOf(encodeJobCommand({ op, queue: 1, messages }), driver.timeMs));
  }
  advance(driver, 400_000);
  return driver;
}

/** Advances the time, and applies entries until all timers that are due have run. */
export function advance(driver: Driver, ms: number): void {
  driver.run([], driver.timeMs + ms);
  while (driver.machine.pending()) driver.run([]);
}

/** Receives up to `limit` jobs as a worker, and acknowledges those that have no setback. Returns their number. */
export function work(
  driver: Driver,
  limit: number,
  hasSetback: () => boolean,
  setback: (lease: TestLease) => JobCommand | undefined,
): number {
  const receive = { queue: 1, limit, visibilityMs: HOUR, claimsLastAttempts: true };
  const leases = leasesIn(driver.run([{ op: "receive", ...receive }])[0]);
  const finished = leases.filter(([sequence, token]) => {
    if (!hasSetback()) return true;
    const command = setback([sequence, token, HOUR]);
    if (command !== undefined) driver.apply(entryOf(encodeJobCommand(command), driver.timeMs));
    return false;
  });
  if (finished.length > 0) driver.run([{ op: "tombstone", queue: 1, leases: finished }]);
  return leases.length;
}

/** Returns the metered memory of the backlog. */
export function metered({ machine }: Driver): number {
  return machine.meter.update().totals.backlog;
}
