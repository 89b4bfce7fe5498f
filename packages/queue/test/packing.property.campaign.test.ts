/**
 * Tests that packing (shrinking the arrays of a page that has few live messages) has no effect on outcomes, state or
 * checkpoints.
 */
import { groupId } from "@kqueuey/base";
import fc from "fast-check";
import { expect, it } from "vitest";
import { Driver, observableState, resumed } from "./driver.ts";
import { histories, runs, Scenario } from "./scenario.ts";

/** Packs a page as soon as it is closed and again as it empties, and keeps its optional planes sparse. */
const EAGERLY = { sparsePositions: 1, reviewsEagerly: true };
const NEVER = { sparsePositions: 1_024 };

it("a machine that packs pages eagerly behaves like one that never packs", () => {
  let packed = 0;
  fc.assert(
    fc.property(histories(60), fc.nat(40), (history, cut) => {
      const scenario = new Scenario();
      const never = new Driver(groupId(0), NEVER);
      const drivers = [never, new Driver(groupId(0), EAGERLY)];
      for (const each of drivers) each.run(scenario.begin(), scenario.timeMs);
      for (const [i, entry] of history.entries()) {
        // From here on, also run a machine that is restored from the packed one's checkpoint.
        if (i === cut) drivers.push(...drivers.slice(1).map(resumed));
        const commands = scenario.read(entry);
        const [expected, ...others] = drivers.map((driver) => {
          const outcomes = driver.run(commands, scenario.timeMs, scenario.wallMs(entry));
          if (driver === never) scenario.learn(outcomes);
          return observableState(driver, outcomes);
        });
        for (const other of others) expect(other).toEqual(expected);
        const [whole = 0, less = 0] = drivers.map(({ machine }) => machine.memory().planeBytes);
        if (less < whole) packed += 1;
      }
    }),
    { numRuns: runs(60) },
  );
  expect(packed).toBeGreaterThan(100);
});
