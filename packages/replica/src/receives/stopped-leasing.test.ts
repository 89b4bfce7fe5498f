/** Tests the condition under which a mover may copy the messages of a paused queue. */
import { expect, test } from "vitest";
import { QUEUE, ReceiveHarness } from "../../test/receive-harness.ts";

test("a paused queue has stopped leasing only when its earlier receives have been applied", () => {
  const bench = new ReceiveHarness();
  expect(bench.receives.hasStoppedLeasing(QUEUE)).toBe(false);
  bench.receive([]);
  bench.paused.set([QUEUE]);
  expect(bench.receives.hasStoppedLeasing(QUEUE)).toBe(false);
  bench.commit();
  expect([bench.receives.hasStoppedLeasing(QUEUE), bench.inFlight]).toEqual([true, 1]);
});
