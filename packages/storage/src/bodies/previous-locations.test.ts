/** Tests how long `PreviousLocations` keeps an entry's old location. */
import { expect, test } from "vitest";
import type { EntryPlace } from "./entry-map.ts";
import { FormerPlaces } from "./previous-locations.ts";

function placeIn(segment: number): EntryPlace {
  return { segment, position: 0, length: 100, kind: 1, crc: 7 };
}

test("an entry's first previous location is kept until a later checkpoint is durable", () => {
  const former = new FormerPlaces<EntryPlace>();
  const segments = (): unknown => [...former.all()].map(([index, { segment }]) => [index, segment]);
  former.note(1, placeIn(1));
  former.begin();
  former.note(1, placeIn(2));
  former.note(5, placeIn(1));
  expect(segments()).toEqual([
    [1, 1],
    [5, 1],
  ]);
  // The first checkpoint failed on a full disk, and another one starts.
  former.begin();
  former.note(1, placeIn(3));
  expect(segments()).toEqual([
    [1, 1],
    [5, 1],
  ]);
  former.published();
  expect(segments()).toEqual([[1, 3]]);
  former.note(6, placeIn(3));
  former.forget(1);
  expect(segments()).toEqual([[6, 3]]);
  former.begin();
  former.published();
  expect(segments()).toEqual([]);
});
