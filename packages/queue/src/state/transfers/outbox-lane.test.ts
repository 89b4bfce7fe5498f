/** Tests the reordering of an outbox lane. */
import { expect, it } from "vitest";
import { OutboxLane } from "./outbox-lane.ts";

it.each([
  { positions: [], expected: [10, 11, 12, 13, 14] },
  { positions: [0, 1], expected: [10, 11, 12, 13, 14] },
  { positions: [1, 3], expected: [11, 13, 10, 12, 14] },
  { positions: [0, 3, 4], expected: [10, 13, 14, 11, 12] },
])("moving $positions to the front keeps the order of the others", ({ positions, expected }) => {
  const lane = new OutboxLane(1, 2);
  for (let sequence = 9; sequence <= 14; sequence++) lane.push(sequence);
  lane.remove(9);
  lane.moveToFront(positions);
  expect(Array.from({ length: lane.length }, (_, at) => lane.at(at))).toEqual(expected);
});
