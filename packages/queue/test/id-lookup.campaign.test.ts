/** Tests lookups by message id in queues whose sequence numbers have jumped, as they do in every restore. */

import { expect, test } from "vitest";
import { queueId } from "../src/index.ts";
import { resumed } from "./driver.ts";
import { HOUR } from "./fixtures.ts";
import { JobDriver, type TestJob } from "./job-driver.ts";

const QUEUE = queueId(1);
const KEPT = { keepResultMs: 24 * HOUR };
const DELAYED = { delayMs: 48 * HOUR };

/** Each restore moves the counters into another block, because the clock passes one in six hours. */
function restore(driver: JobDriver): void {
  driver.machine.markRestored("backup");
  driver.advance(7 * HOUR);
}

function send(driver: JobDriver, job: TestJob): number {
  const sequence = driver.machine.nextSequence(QUEUE) ?? 0;
  driver.send(job);
  return sequence;
}

function run(driver: JobDriver, job: TestJob): number {
  const sequence = send(driver, job);
  driver.job({ op: "complete", queue: 1, lease: driver.leaseOne() });
  return sequence;
}

/** Counts the reads of an unknown id. The search of one block compares it with about 64 candidates. */
function costOfUnknownId(driver: JobDriver): number {
  let reads = 0;
  const id = new Proxy(driver.idOf(1, 99), {
    get(bytes, key): unknown {
      if (key === "0") reads += 1;
      return key === Symbol.iterator ? () => bytes.values() : Reflect.get(bytes, key);
    },
  });
  expect(driver.machine.jobs.result(QUEUE, id)?.status).toBe("unknown");
  return reads;
}

test("the cost of an unknown id depends neither on restores nor on the results that have expired", () => {
  const driver = new JobDriver({});
  for (let restores = 0; restores < 10; restores++) {
    restore(driver);
    run(driver, { keepResultMs: HOUR });
  }
  expect(costOfUnknownId(driver)).toBeLessThan(3 * 64);
});

test("messages, replacements and results from before several restores are found, also after a restart", () => {
  const driver = new JobDriver({});
  const first = run(driver, KEPT);
  restore(driver);
  const delayed = send(driver, DELAYED);
  send(driver, { ...DELAYED, slot: "s" });
  restore(driver);
  const replacement = send(driver, { ...DELAYED, slot: "s" });
  restore(driver);
  const done = run(driver, KEPT);
  driver.machine.markRestored("backup");
  driver.advance(0);
  const removed = run(driver, {});
  expect(driver.machine.explain(QUEUE, driver.idOf(removed))?.fate).toBe("removed");
  for (const { machine } of [driver, resumed(driver)]) {
    const results = [first, delayed, replacement, done].map((sequence) =>
      machine.jobs.result(QUEUE, driver.idOf(sequence)),
    );
    expect(results).toMatchObject([
      { status: "done", sequence: first },
      { status: "waiting", sequence: delayed },
      { status: "waiting", sequence: replacement },
      { status: "done", sequence: done },
    ]);
  }
});
