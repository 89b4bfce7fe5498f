/** Tests that a correction of an earlier release's tests changes only the places that it names. */
import { expect, test } from "vitest";
import { withCorrectedResults } from "./corrected-results.ts";

const SOURCES = new Map(Object.entries({ "a.ts": "old old", "b.ts": "old" }));

test("a correction changes only its own file", () => {
  const corrected = withCorrectedResults(SOURCES, { "a.ts": [[2, "old", "new"]] });
  expect([...corrected.values()]).toEqual(["new new", "old"]);
});

test.for([
  { path: "a.ts", count: 1, error: "a.ts has 2 instead of 1 of: old" },
  { path: "b.ts", count: 2, error: "b.ts has 1 instead of 2 of: old" },
  { path: "c.ts", count: 1, error: "c.ts has corrections, but is not tested" },
])("a correction is rejected if $error", ({ path, count, error }) => {
  expect(() => withCorrectedResults(SOURCES, { [path]: [[count, "old", "new"]] })).toThrow(error);
});
