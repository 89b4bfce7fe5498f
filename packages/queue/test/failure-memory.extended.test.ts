/** Compares the metered memory of jobs that have failed ten times with the real heap. */
import { createHash } from "node:crypto";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { ByteWriter } from "@kqueuey/base";
import { expect, test } from "vitest";
import { encodeReleaseJobs, fencingToken, queueId, sequence } from "../src/index.ts";
import { checkpoint, Driver, entryOf, restored, type UnitStore } from "./driver.ts";
import { HOUR, leasesOf } from "./fixtures.ts";
import { deadLettersTo, encodeJobCommand } from "./job-driver.ts";

setFlagsFromString("--expose-gc");
const collect: unknown = runInNewContext("gc");

function heapBytes(): number {
  if (typeof collect === "function") collect();
  return process.memoryUsage().heapUsed;
}

type Reason = (job: number, attempt: number) => string;

function hashOf(job: number, attempt: number): string {
  return createHash("sha512").update(`${job} ${attempt}`).digest("hex");
}

/** Returns an error of an HTTP API that has been truncated to the greatest length, and has its own request id. */
function apiError(job: number, attempt: number): string {
  const id = hashOf(job, attempt).slice(0, 14);
  const detail = `No such customer: ${hashOf(job, -1)}; a similar object exists in test mode only`;
  return `${`Request ${id} failed with status code 422: {"message":"${detail}"}`.slice(0, 253)}…`;
}

/** Sends jobs to queue 1, and fails each of them ten times. After the last failure, a job waits for an hour. */
function failTenTimes(driver: Driver, count: number, reasonOf: Reason): void {
  const messages = Array.from({ length: 512 }, () => ({}));
  for (let sent = 0; sent < count; sent += messages.length) {
    driver.apply(entryOf(encodeJobCommand({ op: "sendJobs", queue: 1, messages }), driver.timeMs));
    for (let attempt = 1; attempt <= 10; attempt++) {
      const leases = leasesOf(driver, 1, messages.length, 30_000).map(([job, token]) => ({
        sequence: sequence(job),
        token: fencingToken(token),
        ms: attempt === 10 ? HOUR : 0,
        usesRetryPolicy: false,
        holdGroupMs: 0,
        failure: reasonOf(job, attempt),
      }));
      const writer = new ByteWriter();
      encodeReleaseJobs(writer, { requestId: { kind: "none" }, queueId: queueId(1), leases });
      driver.apply(entryOf(writer.take(), driver.timeMs));
    }
  }
}

test.each<[string, number, number, Reason]>([
  ["a dead letter with an API error", 10, 750, apiError],
  ["a waiting job with an API error", 25, 750, apiError],
  ["a dead letter with unrelated errors", 10, 1_650, hashOf],
])("%s has a true estimate, also after a restart", (_name, attempts, bytesMax, reasonOf) => {
  const count = 4_096;
  const driver = new Driver();
  driver.run([
    { op: "create", queue: 2, attributes: {} },
    { op: "create", queue: 1, attributes: deadLettersTo(2, attempts) },
  ]);
  // The first round compiles the code, which is on the heap too.
  failTenTimes(driver, 1_024, reasonOf);
  const before = { heap: heapBytes(), estimate: driver.machine.meter.update().totals.heap };
  failTenTimes(driver, count, reasonOf);
  const { totals } = driver.machine.meter.update();
  expect(heapBytes() - before.heap).toBeLessThan(1.2 * (totals.heap - before.estimate));
  expect(totals.backlog / (count + 1_024)).toBeLessThan(bytesMax);

  const store: UnitStore = new Map();
  checkpoint(driver.machine, store, { mode: "full" });
  const beforeLoad = heapBytes();
  const loaded = restored(store);
  expect(heapBytes() - beforeLoad).toBeLessThan(1.2 * loaded.meter.update().totals.heap);
  expect(loaded.meter.totals.backlog / totals.backlog).toBeCloseTo(1, 1);
  expect([loaded.stateHash(), store.size > 0]).toEqual([driver.machine.stateHash(), true]);
});
