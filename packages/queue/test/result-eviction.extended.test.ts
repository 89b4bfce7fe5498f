/** Tests which results are evicted when the queues of a Raft group have filled the memory for results. */

import { expect, test } from "vitest";
import { RESULT_BYTES_MAX, RESULTS_BYTES_MAX } from "../src/format/limits.ts";
import { queueId } from "../src/index.ts";
import { HOUR } from "./fixtures.ts";
import { type JobDriver, Level5Driver } from "./job-driver.ts";

const result = "r".repeat(RESULT_BYTES_MAX - 256);
const CAPACITY = RESULTS_BYTES_MAX / RESULT_BYTES_MAX;

function complete(driver: JobDriver, queue: number, count: number): void {
  for (let done = 0; done < count; done++) {
    driver.job({ op: "sendJobs", queue, messages: [{ keepResultMs: HOUR }] });
    driver.job({ op: "complete", queue, lease: driver.leaseOne(queue), result });
  }
}

test("from feature level 6, the queue with the most results makes room for those of another queue", () => {
  const driver = new Level5Driver({}, {});
  const { jobs } = driver.machine;
  const statuses = (queue: number): unknown[] =>
    [1, 2, 3, 4].map((number) => jobs.result(queueId(queue), driver.idOf(number, queue))?.status);
  complete(driver, 2, CAPACITY);
  expect(driver.machine.earlyEvictions.result).toBe(0);
  complete(driver, 1, 2);
  driver.run([{ op: "raise", level: 6 }]);
  complete(driver, 1, 2);
  expect(statuses(1)).toEqual(["unknown", "done", "done", "done"]);
  expect(statuses(2)).toEqual(["unknown", "unknown", "done", "done"]);
  expect(driver.machine.earlyEvictions.result).toBe(3);
  // From level 7, each queue has the size limit to itself.
  driver.run([{ op: "raise", level: 7 }]);
  complete(driver, 1, 2);
  expect(driver.machine.earlyEvictions.result).toBe(3);
  complete(driver, 2, 4);
  expect(driver.machine.earlyEvictions.result).toBe(5);
});
