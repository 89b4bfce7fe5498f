/** Tests the choice of the earlier releases that one run tests. */
import { expect, test } from "vitest";
import { chooseReleases } from "./releases.ts";

test("every commit tests the oldest and the newest release, and the others take turns", () => {
  const chosen = ["09", "0a", "0b", "0c"].map((commit) => chooseReleases([1, 2, 3, 4, 5], commit));
  expect(chosen).toEqual([
    [1, 2, 5],
    [1, 3, 5],
    [1, 4, 5],
    [1, 2, 5],
  ]);
});

test.for([[1], [1, 2], [1, 2, 3]])("up to three releases are all tested: %#", (releases) => {
  expect(chooseReleases(releases, "ff")).toEqual(releases);
});
