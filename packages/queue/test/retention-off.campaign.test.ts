/** Tests the longest retention period, which never ends from feature level 10. */
import { groupId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { MANAGED_QUEUE_ID, RETENTION_OFF_MS } from "../src/index.ts";
import { driverAtLevel, resumed } from "./driver.ts";
import { JobDriver } from "./job-driver.ts";

class Level9Driver extends JobDriver {
  protected static override readonly level: number = 9;
}

test("a queue without retention keeps a message for ten years, across checkpoints", () => {
  const driver = new JobDriver({ retentionMs: RETENTION_OFF_MS });
  driver.send({});
  for (let i = 0; i < 5; i++) {
    driver.advance(RETENTION_OFF_MS + 2_000);
    expect(driver.machine.nextDue()).toBeGreaterThan(driver.timeMs);
    driver.replace(resumed(driver).machine);
  }
  expect(driver.take()).toEqual([1]);
});

test.each([
  { level: 9, left: 0 },
  { level: 10, left: 1 },
])("a message from level 9 outlives two years only at level 10: $level", ({ level, left }) => {
  const driver = new Level9Driver({ retentionMs: RETENTION_OFF_MS });
  driver.send({});
  driver.run([{ op: "raise", level }]);
  driver.advance(RETENTION_OFF_MS + 2_000);
  expect(driver.depth()).toEqual([left, 0, 0]);
});

test("level 10 also turns off the retention of a managed queue that is still being created", () => {
  const driver = driverAtLevel(9);
  const deadLetter = { queueId: MANAGED_QUEUE_ID, group: groupId(0), maximumReceives: 3 };
  const attributes = { retentionMs: RETENTION_OFF_MS, deadLetter };
  driver.run([{ op: "reserve", name: "q", attributes }]);
  const retentionMs = () => driver.machine.findQueue("q.dead")?.creation?.attributes.retentionMs;
  expect(retentionMs()).toBe(14 * 86_400_000);
  driver.run([{ op: "raise", level: 10 }]);
  expect(retentionMs()).toBe(RETENTION_OFF_MS);
});

test("a retention period that is set later applies to the stored messages", () => {
  const driver = new JobDriver({ retentionMs: RETENTION_OFF_MS });
  driver.send({});
  driver.advance(RETENTION_OFF_MS + 2_000);
  driver.run([{ op: "set", queue: 1, attributes: { retentionMs: 60_000 } }]);
  driver.advance(1_000);
  expect(driver.depth()).toEqual([0, 0, 0]);
});
