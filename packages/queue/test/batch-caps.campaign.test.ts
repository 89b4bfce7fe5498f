/** Tests the batch cap, which a worker gives to the messages of a failed batch. */

import { expect, it } from "vitest";
import { DEAD_LETTER_NOW } from "../src/index.ts";
import { type Driver, resumed } from "./driver.ts";
import { deadLettersTo, JobDriver } from "./job-driver.ts";

function split(driver: JobDriver, batchCap: number): void {
  const [number, token] = driver.leaseOne();
  driver.job({
    op: "releaseJobs",
    queue: 1,
    lease: [number, token, 0],
    isPostponed: true,
    batchCap,
  });
}

function receive(driver: Driver, queue = 1) {
  return driver.run([{ op: "receive", queue, limit: 10 }])[0];
}

it.each([{}, { keepResultMs: 1_000 }])(
  "only the returned message reports its latest cap, also after a restart, with the options %j",
  (options) => {
    const driver = new JobDriver({});
    driver.send(options);
    split(driver, 500);
    split(driver, 250);
    driver.send(options);
    for (const each of [resumed(driver), driver])
      expect(receive(each)).toMatchObject({ batchCaps: [250, 0], receiveCounts: [1, 1] });
  },
);

it("a dead letter has no batch cap", () => {
  const driver = new JobDriver(deadLettersTo(2, 1), {});
  driver.send({});
  split(driver, 1);
  const [number, token] = driver.leaseOne();
  driver.job({ op: "releaseJobs", queue: 1, lease: [number, token, DEAD_LETTER_NOW] });
  const grant = receive(driver, 2);
  expect([grant?.["count"], grant?.["batchCaps"]]).toEqual([1, undefined]);
});
