/** Checks that the global seed of the property tests is in effect. */
import fc from "fast-check";
import { expect, test } from "vitest";

test("a property without its own seed gets the same cases every time", () => {
  expect(fc.sample(fc.integer(), 20)).toEqual(fc.sample(fc.integer(), 20));
});
