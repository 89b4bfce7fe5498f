/** Tests that draining a backlog does not raise its metered memory, whatever the order of delivery. */
import { Prng } from "@kqueuey/base";
import { expect, test } from "vitest";
import { advance, backlog, metered, ORDERS, SETBACKS, work } from "./drain-orders.ts";
import { resumed } from "./driver.ts";

/** About 80 pages. The pool leaves up to 16 of them alone, which `SLACK_BYTES` allows for. */
const JOBS = 40_000;
const SLACK_BYTES = 16 * 16_000;
/** What a job may add while it is in flight or waits for its retry, if it is the only such job of its page. */
const SETBACK_BYTES_MAX = 2_000;

const setbacks = Object.entries(SETBACKS);
const cases = [
  ...Object.entries(ORDERS).map(([name, order]) => ({
    name,
    order,
    setback: "fails",
    act: SETBACKS.fails,
  })),
  ...setbacks
    .filter(([setback]) => setback !== "fails")
    .map(([setback, act]) => ({
      name: "turns between tenants",
      order: ORDERS["turns between tenants"],
      setback,
      act,
    })),
];

test.each(cases)(
  "memory does not rise in the order of $name, if one job in 200 $setback",
  ({ order, act }) => {
    const random = new Prng(1);
    const driver = backlog(order, JOBS);
    const before = metered(driver);
    advance(driver, 300_000);
    let setbackCount = 0;
    const hasSetback = (): boolean => random.chance(1, 200) && ++setbackCount > 0;
    for (let received = 0; received < JOBS / 2;) {
      const count = work(driver, random.between(1, 200), hasSetback, act);
      // A job that waits for its retry blocks its FIFO group.
      if (count === 0) break;
      received += count;
      const allowance = SLACK_BYTES + setbackCount * SETBACK_BYTES_MAX;
      expect(metered(driver)).toBeLessThan(before + allowance);
    }
    expect(setbackCount).toBeGreaterThan(50);
    expect(metered(driver)).toBeLessThan(before);
    // A restart or a snapshot in the middle of the drain needs no more memory either.
    const restored = resumed(driver);
    expect(restored.machine.stateHash()).toBe(driver.machine.stateHash());
    expect(metered(restored)).toBeLessThan(1.05 * metered(driver));
  },
);

test("one job in flight in every page adds less than a kilobyte to each", () => {
  const driver = backlog(ORDERS["turns between tenants"], JOBS);
  const before = metered(driver);
  expect(work(driver, 80, () => true, SETBACKS["stays in flight"])).toBe(80);
  expect(metered(driver) - before).toBeLessThan(SLACK_BYTES + 80 * 1_000);
});
