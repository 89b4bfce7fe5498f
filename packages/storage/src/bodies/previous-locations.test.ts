/** Tests how long `PreviousLocations` keeps an entry's old location. */
import { expect, test } from "vitest";
import type { EntryLocation } from "./entry-map.ts";
import { PreviousLocations } from "./previous-locations.ts";

function locationIn(segment: number): EntryLocation {
  return { segment, position: 0, length: 100, kind: 1, crc: 7 };
}

test("an entry's first previous location is kept until a later checkpoint is durable", () => {
  const previous = new PreviousLocations<EntryLocation>();
  const segments = (): unknown =>
    [...previous.all()].map(([index, { segment }]) => [index, segment]);
  previous.note(1, locationIn(1));
  previous.begin();
  previous.note(1, locationIn(2));
  previous.note(5, locationIn(1));
  expect(segments()).toEqual([
    [1, 1],
    [5, 1],
  ]);
  // The first checkpoint failed on a full disk, and another one starts.
  previous.begin();
  previous.note(1, locationIn(3));
  expect(segments()).toEqual([
    [1, 1],
    [5, 1],
  ]);
  previous.published();
  expect(segments()).toEqual([[1, 3]]);
  previous.note(6, locationIn(3));
  previous.forget(1);
  expect(segments()).toEqual([[6, 3]]);
  previous.begin();
  previous.published();
  expect(segments()).toEqual([]);
});
