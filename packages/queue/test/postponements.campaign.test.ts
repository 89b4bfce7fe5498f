/** Tests the count of postponements that the explanation of a message reports. */

import { expect, it } from "vitest";
import { DEAD_LETTER_NOW, POSTPONEMENTS_COUNTED_MAX, queueId } from "../src/index.ts";
import { resumed } from "./driver.ts";
import { deadLettersTo, JobDriver, Level5Driver } from "./job-driver.ts";

function release(driver: JobDriver, ms: number, isPostponed: boolean): void {
  const [number, token] = driver.leaseOne();
  driver.job({ op: "releaseJobs", queue: 1, lease: [number, token, ms], isPostponed });
}

/** Returns the state of a message and the count of its postponements. */
function explain(driver: JobDriver, number = 1, queue = 1): readonly unknown[] {
  const view = driver.machine.explain(queueId(queue), driver.idOf(number));
  return [view?.message?.state, view?.postponements];
}

it("only postponements are counted, and the count survives a checkpoint, a reschedule and a delivery", () => {
  const driver = new JobDriver({});
  driver.send({});
  release(driver, 0, false);
  expect(explain(driver)).toEqual(["ready", undefined]);
  release(driver, 0, true);
  release(driver, 60_000, true);
  driver.replace(resumed(driver).machine);
  expect(explain(driver)).toEqual(["delayed", 2]);
  const change = {
    action: "reschedule",
    message: 1,
    delayMs: 5_000,
    retainsFromDue: true,
  } as const;
  driver.job({ op: "changeMessage", queue: 1, ...change });
  driver.advance(5_000);
  expect(explain(driver)).toEqual(["ready", 2]);
  driver.leaseOne();
  expect(explain(driver)).toEqual(["in-flight", 2]);
});

it("the count of postponements stops at its maximum, and does not change the retention period", () => {
  const driver = new JobDriver({ retentionMs: 60_000 });
  driver.send({});
  for (let count = 0; count <= POSTPONEMENTS_COUNTED_MAX; count++) release(driver, 0, true);
  driver.advance(59_000);
  expect(explain(driver)).toEqual(["ready", POSTPONEMENTS_COUNTED_MAX]);
  driver.advance(3_000);
  expect(driver.depth()).toEqual([0, 0, 0]);
});

it("neither a replacement in a slot nor a dead letter inherits the count of postponements", () => {
  const driver = new JobDriver(deadLettersTo(2, 5), {});
  driver.send({ slot: "s" });
  release(driver, 0, true);
  driver.send({ slot: "s" });
  expect(explain(driver, 2)).toEqual(["ready", undefined]);
  release(driver, 0, true);
  expect(explain(driver, 2)).toEqual(["ready", 1]);
  release(driver, DEAD_LETTER_NOW, false);
  expect(explain(driver, 2, 2)).toEqual(["ready", undefined]);
});

it("feature level 6 counts no postponements, because release 0.6.0 would misread the count", () => {
  const driver = new Level5Driver({});
  driver.run([{ op: "raise", level: 6 }]);
  driver.send({});
  release(driver, 60_000, true);
  expect(explain(driver)).toEqual(["delayed", undefined]);
});
