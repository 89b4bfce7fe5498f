/** Tests follow-up messages at the hard limits of the state machine, which are lowered so that it can reach them. */

import { expect, test, vi } from "vitest";
import { Level5Driver } from "./job-driver.ts";

vi.mock("../src/format/limits.ts", async (importOriginal) => ({
  ...(await importOriginal<object>()),
  SLOTS_MAX: 1,
  OUTBOX_FOLLOW_UPS_MAX: 2,
}));

test("follow-up messages for a local queue without a free slot wait in order, up to the limit of the outbox", () => {
  const driver = new Level5Driver({}, {});
  driver.send({}, {}, {}, {}, {});
  const followUp = (slot: string): unknown => {
    const messages = [{ target: 2, slot }];
    const outcome = driver.job({ op: "complete", queue: 1, lease: driver.leaseOne(), messages });
    return outcome["result"] ?? outcome["reason"];
  };
  expect([followUp("a"), followUp("b")]).toEqual(["completed", "limit-reached"]);
  driver.run([{ op: "raise", level: 6 }]);
  expect(followUp("b")).toBe("completed");
  driver.run([{ op: "purge", queue: 2 }]);
  expect([followUp("b"), followUp("b")]).toEqual(["completed", "limit-reached"]);
  expect([...driver.machine.transfers.messages({ source: 1, target: 2 })]).toHaveLength(2);
  expect(driver.depth(2)).toEqual([0, 0, 0]);
});
