/** Tests the choice of lanes when there are too many for one pass. */
import { expect, test } from "vitest";
import { LANES_PER_PASS, LaneRotation } from "./lane-rotation.ts";

const lanesOf = (length: number): number[] => Array.from({ length }, (_, at) => at);

test("up to the limit, every pass has all lanes in their order", () => {
  const [rotation, lanes] = [new LaneRotation(), lanesOf(LANES_PER_PASS)];
  expect([rotation.next(lanes), rotation.next(lanes)]).toEqual([lanes, lanes]);
});

test.each([1, 2, 3, 4])("all lanes have a turn if one pass in %i can ship", (period) => {
  const [rotation, lanes] = [new LaneRotation(), lanesOf(2.5 * LANES_PER_PASS)];
  const passes = Array.from({ length: 16 * period }, () => rotation.next(lanes));
  const shipping = passes.filter((_, at) => at % period === 0);
  for (const pass of shipping)
    expect([new Set(pass).size, pass.at(-1)]).toEqual([LANES_PER_PASS, lanes.at(-1)]);
  expect(new Set(shipping.flat()).size).toBe(lanes.length);
});
