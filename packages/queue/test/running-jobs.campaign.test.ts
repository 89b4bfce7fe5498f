/** Tests the rules of feature level 8 for leases, and that entries of level 7 are replayed without them. */

import { expect, test } from "vitest";
import { type QueueAttributeChanges, SETTLED } from "../src/index.ts";
import { resumed } from "./driver.ts";
import { atOnce, FIFO_QUEUE, JobDriver, perSecond, type TestJob } from "./job-driver.ts";

class Level7Driver extends JobDriver {
  protected static override readonly level: number = 7;
}

const PURGE = { op: "purge", queue: 1 } as const;
const LIMITED = { jobs: { limit: atOnce(1) } };

function send(driver: JobDriver, { fifo }: QueueAttributeChanges, job: TestJob, key: string): void {
  if (fifo === undefined) driver.send(job);
  else driver.job({ op: "sendFifoJobs", queue: 1, messages: [{ deduplicationId: key, ...job }] });
}

test.each<[string, QueueAttributeChanges, TestJob]>([
  ["its slot", {}, { slot: "s", ttlMs: 60_000, priority: "high" }],
  ["its share of the queue's limit", LIMITED, {}],
  ["its share of its group's limit", { jobs: { groupLimit: atOnce(1) } }, { group: "g" }],
  [
    "its group in a limited FIFO queue",
    { ...FIFO_QUEUE, jobs: { limit: atOnce(5) } },
    { group: "g" },
  ],
])("a purge cancels a running job, which keeps %s until its lease ends", (_name, queue, job) => {
  const driver = new JobDriver(queue);
  send(driver, queue, { keepResultMs: 60_000, ...job }, "running");
  const [sequence, token] = driver.leaseOne();
  send(driver, queue, job, "waiting");
  driver.run([PURGE, PURGE]);
  expect(driver.depth()).toEqual([0, 1, 0]);
  send(driver, queue, job, "later");
  expect(driver.take()).toEqual([]);
  driver.replace(resumed(driver).machine);
  const extended = driver.run([{ op: "extend", queue: 1, leases: [[sequence, token, 1_000]] }]);
  expect(extended).toMatchObject([{ results: [SETTLED.cancelled] }]);
  driver.advance(1_000);
  expect(driver.result(sequence)).toMatchObject({ status: "cancelled" });
  expect(driver.take()).toEqual([3]);
});

test.each<[string, typeof JobDriver, QueueAttributeChanges]>([
  ["in a FIFO queue without limits", JobDriver, FIFO_QUEUE],
  ["under a rate limit", JobDriver, { jobs: { limit: perSecond(5) } }],
  ["under a concurrency limit at level 7", Level7Driver, LIMITED],
])("a purge removes a leased message %s", (_name, Driver, queue) => {
  const driver = new Driver(queue);
  send(driver, queue, { group: "g" }, "running");
  driver.leaseOne();
  driver.run([PURGE]);
  expect(driver.depth()).toEqual([0, 0, 0]);
});

test.each([
  [8, 2, JobDriver],
  [7, 64, Level7Driver],
])(
  "at level %i, a revival after an interrupted backoff leads to attempt %i",
  (_level, attempt, Driver) => {
    const retry = { initialMs: 60_000, maxMs: 60_000, factorPercent: 100, jitterPercent: 0 };
    const driver = new Driver({ jobs: { retry } });
    driver.send({});
    const [sequence, token] = driver.leaseOne(1, 1_000);
    driver.advance(2_000);
    const extensions = [0, 2_000, 0].map((ms) => [sequence, token, ms] as const);
    const [, grant] = driver.run([
      { op: "extend", queue: 1, leases: extensions, revives: true },
      { op: "receive", queue: 1, limit: 1 },
    ]);
    expect(grant).toMatchObject({ receiveCounts: [attempt] });
  },
);
