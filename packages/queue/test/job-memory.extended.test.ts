/** Tests the estimates of job memory, and what a capped queue drops. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { ByteWriter, groupId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { encodeLimitMemory, queueId, sequence } from "../src/index.ts";
import { Driver, entryOf, resumed } from "./driver.ts";
import { HOUR } from "./fixtures.ts";
import {
  deadLettersTo,
  encodeJobCommand,
  JobDriver,
  perSecond,
  type TestJob,
} from "./job-driver.ts";
import { ParentDriver } from "./parent-driver.ts";

setFlagsFromString("--expose-gc");
const collect: unknown = runInNewContext("gc");
const COUNT = 30_000;

function heapBytes(): number {
  if (typeof collect === "function") collect();
  return process.memoryUsage().heapUsed;
}

/** Returns the real heap and the estimated job state per message. */
function measure(jobOf: (i: number) => TestJob): { heap: number; estimate: number } {
  const driver = new Driver();
  driver.run([{ op: "create", queue: 1, attributes: {} }]);
  const entries = Array.from({ length: COUNT / 1_000 }, (_, batch) => {
    const messages = Array.from({ length: 1_000 }, (_message, i) => jobOf(batch * 1_000 + i));
    return entryOf(encodeJobCommand({ op: "sendJobs", queue: 1, messages }), driver.timeMs);
  });
  const before = heapBytes();
  for (const entry of entries) driver.apply(entry);
  const heap = (heapBytes() - before) / COUNT;
  return { heap, estimate: (driver.machine.jobs.memory()[0]?.bytes ?? 0) / COUNT };
}

function cap(driver: JobDriver, queue: number, isCapped = true): void {
  const writer = new ByteWriter();
  encodeLimitMemory(writer, queueId(queue), { isCapped, evictBytes: 0 });
  driver.apply(entryOf(writer.take(), driver.timeMs));
  driver.replace(resumed(driver).machine);
}

test("the estimate for messages in slots is close to the real heap", () => {
  const { heap, estimate } = measure((i) => ({ slot: `document-${i}`, ttlMs: HOUR }));
  expect(heap).toBeLessThan(1.2 * estimate);
});

test("the estimate for children is close to the real heap", () => {
  const parent = { group: groupId(1), queueId: queueId(2), sequence: sequence(3) };
  const { heap, estimate } = measure((index) => ({ place: { index, ...parent } }));
  expect(heap).toBeLessThan(1.2 * estimate);
});

test("the estimate for claims is close to the real heap", () => {
  const driver = new ParentDriver({});
  driver.send({ children: 1 });
  const before = heapBytes();
  // The map of the claims has just doubled its capacity at this count.
  driver.claimMany(2 ** 15 + 1);
  const heap = heapBytes() - before;
  expect(heap).toBeLessThan(1.2 * driver.jobBytes());
});

test("messages with different times to live have no records of their own", () => {
  const { heap, estimate } = measure((i) => ({ ttlMs: HOUR + i }));
  expect(estimate).toBeLessThan(20);
  expect(heap).toBeLessThan(64);
});

test("a message keeps a failure reason that differs from that of its last recorded attempt", () => {
  const driver = new JobDriver({});
  driver.send({});
  driver.job({ op: "releaseJobs", queue: 1, lease: driver.leaseOne(), failure: "recorded" });
  cap(driver, 1);
  driver.job({ op: "releaseJobs", queue: 1, lease: driver.leaseOne(), failure: "not recorded" });
  expect(driver.result(1)?.failure).toBe("not recorded");
  cap(driver, 1, false);
  driver.job({ op: "releaseJobs", queue: 1, lease: driver.leaseOne(), failure: "last reason" });
  // An expired lease adds an attempt, but does not change the reason.
  driver.leaseOne(1, 1_000);
  driver.advance(1_000);
  expect(driver.result(1)?.failure).toBe("last reason");
});

test("a capped queue delivers and releases without growing, and counts what it drops", () => {
  const driver = new JobDriver({ jobs: { groupLimit: perSecond(1) } });
  driver.send({ group: "a" });
  cap(driver, 1);
  const before = driver.machine.jobs.memory();
  const [number, token] = driver.leaseOne();
  driver.job({ op: "extendJobs", queue: 1, lease: [number, token, 500], progress: "half" });
  driver.job({ op: "releaseJobs", queue: 1, lease: [number, token], failure: "boom" });
  expect(driver.machine.jobs.memory()).toEqual(before);
  const dropped = { attempt: 1, failure: 1, progress: 1, bucket: 1 };
  expect(driver.machine.earlyEvictions).toMatchObject(dropped);
  cap(driver, 1, false);
  driver.job({ op: "releaseJobs", queue: 1, lease: driver.leaseOne(), failure: "again" });
  expect(driver.result(1)?.failure).toBe("again");
});

test("a capped dead-letter queue takes a message without its attempts", () => {
  const driver = new JobDriver(deadLettersTo(2, 1), {});
  driver.send({});
  cap(driver, 2);
  driver.job({ op: "releaseJobs", queue: 1, lease: driver.leaseOne(), failure: "boom" });
  expect(driver.depth(2)).toEqual([1, 0, 0]);
  expect(driver.machine.jobs.memory()).toMatchObject([{ queueId: 2, bytes: 0 }]);
  expect(driver.machine.earlyEvictions).toMatchObject({ attempt: 1, failure: 1 });
});
