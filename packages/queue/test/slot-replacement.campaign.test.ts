/** Tests that a replacement in a slot inherits only the position of the message that it replaces. */
import { expect, test } from "vitest";
import { queueId } from "../src/index.ts";
import { JobDriver } from "./job-driver.ts";

/** Sends message 1 to a slot, message 2 after 20 s, and message 3 to the slot after another 20 s. */
function afterReplacement(): JobDriver {
  const driver = new JobDriver({ retentionMs: 60_000 });
  driver.send({ slot: "s", keepResultMs: 600_000 });
  driver.advance(20_000);
  driver.send({});
  driver.advance(20_000);
  expect(driver.send({ slot: "s" })).toMatchObject({ firstSequence: 3 });
  return driver;
}

test("a replacement keeps the position, and ends the replaced message as cancelled", () => {
  const driver = afterReplacement();
  expect(driver.machine.jobs.drainEnded()).toEqual([{ queueId: 1, sequence: 1 }]);
  expect(driver.take(1)).toEqual([1]);
  expect(driver.result(1)?.status).toBe("cancelled");
  expect(driver.result(3)).toMatchObject({ status: "running", keepsResult: false });
});

test("a replacement has its own retention period, and does not hide the age of older messages", () => {
  const driver = afterReplacement();
  expect(driver.machine.oldestSecond(queueId(1))).toBe(21);
  driver.advance(55_000);
  expect([driver.depth(), driver.result(3)?.status]).toEqual([[1, 0, 0], "waiting"]);
  driver.advance(10_000);
  expect(driver.depth()).toEqual([0, 0, 0]);
});

test("a cancellation that arrives after its message was replaced leaves the replacement alone", () => {
  const driver = afterReplacement();
  const cancel = (sequence: number): unknown =>
    driver.job({
      op: "changeMessage",
      queue: 1,
      action: "cancel",
      message: 1,
      origin: { queue: 1, sequence },
    })["result"];
  expect([cancel(1), cancel(3)]).toEqual(["gone", "cancelled"]);
});
